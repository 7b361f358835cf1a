//! Tests the section "Install between two applies" of the guide about members. Ctrl-C interrupts the second apply.

use anyhow::{Result, ensure};

use super::from_scratch::FROM_PLAN;
use super::guide;
use super::site::Site;
use crate::lab::{Incus, Member};
use crate::scenario::Context;

const BOTH: [&str; 2] = ["m1", "m2"];

pub(super) fn two_and_stopped(context: &Context) -> Result<()> {
    let site = Site::fresh(context, "steps", &[Incus::V6; 2])?;
    site.declare_fleet(FROM_PLAN, &BOTH)?;

    // The first apply must work while all machines are off.
    site.lab.members().iter().try_for_each(Member::power_off)?;
    let commands = guide::commands("Install between two applies")?;
    let [first, second] = commands.as_slice() else {
        anyhow::bail!("expected two commands in the guide: {commands:?}");
    };
    let typed: Vec<&str> = first.iter().map(String::as_str).skip(1).collect();
    let unattended = ["-no-color", "-input=false", "-auto-approve"];
    let run = site.workspace.run(&[&typed[..], &unattended].concat())?;
    run.succeeded()?.says_not("homelab_cluster_member")?;
    for name in BOTH {
        let state = |kind: &str| site.workspace.state_of(&format!("{kind}.node[\"{name}\"]"));
        ensure!(
            state("homelab_instance")?.is_some(),
            "{name} is not declared"
        );
        ensure!(
            state("homelab_cluster_member")?.is_none(),
            "the first apply should not create the member {name}"
        );
    }
    site.lab.members().iter().try_for_each(Member::start)?;

    ensure!(second.join(" ") == "tofu apply", "{second:?}");
    stopped(&site)?;
    site.apply_to_members(&BOTH)?;
    site.down()
}

/// Sends Ctrl-C while the second machine joins.
fn stopped(site: &Site) -> Result<()> {
    let joiner = site.lab.member("m2")?;
    let proxy = site.intercept(&[joiner])?;
    let apply = site.start_join(&proxy)?;
    apply.interrupt()?;
    let run = apply.wait()?.failed()?;
    run.says("Warning: Member m2 has joined, but is not complete yet")?
        .says("Apply again to complete it")?;
    drop(proxy);
    Ok(())
}
