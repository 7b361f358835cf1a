//! Tests workloads of release 0.2.0, whose init kills the program one second into a stop.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::process::{QUICK, SLOW_SAVER, app, site};
use super::{expect_output, only_workload};
use crate::lab::Incus;
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::tofu::earlier;

fn expect_log(site: &Site, app: &str, expected: &str) -> Result<()> {
    let workload = only_workload(&site.observer, app)?;
    expect_output(&site.observer, &workload, "echo $(cat /data/log)", expected)
}

pub(super) fn in_a_rollout(context: &Context) -> Result<()> {
    let earlier = Context::new(earlier::programs(earlier::THIRD, &context.programs)?);
    let (_registry, mut site) = site(&earlier, "changeover", 1, Incus::V7)?;
    let fleet = |change| app("db", SLOW_SAVER, change, QUICK) + &app("lost", SLOW_SAVER, "", QUICK);
    site.deploy(&fleet(""))?;
    site.switch_to(context)?;
    site.workspace
        .expect_empty_plan()?
        .says("App db may get only one second")?
        .says_not("process 1")?;

    site.incus("delete --force lost-g0")?;
    site.deploy(&fleet("environment = { RELEASE = 2 }"))?
        .says("This rollout makes the program of app db process 1")?
        .says_not("app lost process 1")?
        .says_not("was killed")?;
    expect_log(&site, "db", "child stop saved first")?;
    site.workspace
        .expect_empty_plan()?
        .says_not("only one second")?;

    // Incus itself stops them, as at a shutdown of the member.
    site.incus("stop db-g1 lost-g1")?;
    site.workspace.apply()?.succeeded()?;
    expect_log(&site, "db", "child stop saved first stop saved first")?;
    expect_log(&site, "lost", "child child stop saved child")
}

pub(super) fn in_a_move_and_a_reboot(context: &Context) -> Result<()> {
    let earlier = Context::new(earlier::programs(earlier::THIRD, &context.programs)?);
    let (_registry, mut site) = site(&earlier, "old-init", 3, Incus::Os)?;
    let on = |name, member| {
        let more = format!("{QUICK}\nplacement = {{ member = {member:?}, allow_stop = true }}");
        app(name, SLOW_SAVER, "", &more)
    };
    site.deploy(&(on("db", "m3") + &on("moved", "m3")))?;
    site.switch_to(context)?;
    site.deploy(&(on("db", "m3") + &on("moved", "m2") + &quick_agent()))?
        .says_not("process 1")?;
    expect_log(&site, "moved", "child stop saved child")?;

    site.wait_until_settled()?;
    let m3 = site.lab.member("m3")?;
    thread::scope(|scope| {
        let command = scope.spawn(|| site.ctl("reboot m3 --yes"));
        site.until("m3 is to reboot", || {
            Ok(m3.wants_reboot() || command.is_finished())
        })?;
        m3.reboot(Duration::from_secs(3))?;
        command.join().ok().context("the command panicked")?
    })?;
    // The first stop gives the workload its guard.
    expect_log(&site, "db", "child stop saved child stop saved child").with_context(|| site.logs())
}
