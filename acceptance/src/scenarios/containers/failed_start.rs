//! Tests what a user learns about a job or an app that doesn't start.

use anyhow::{Result, ensure};

use super::process::{app, job, site};
use crate::lab::Incus;
use crate::scenario::Context;

const FAILING_HOOK: &str = r#"config = { "raw.lxc" = "lxc.hook.pre-start = /bin/false" }"#;
const CAUSE: &str = "Failed to run lxc.hook.pre-start";

pub(super) fn run(context: &Context) -> Result<()> {
    let (_registry, site) = site(context, "no-start", 1, Incus::V7)?;
    let shop = |deadline, workload| {
        let script = "echo the key is missing; seq 2000; exit 1";
        let more = format!(
            "depends_on = [homelab_job.migrate]\nhealth = {{ min_healthy_time = \"4s\", healthy_deadline = \"{deadline}\" }}"
        );
        app("shop", script, workload, &more)
    };
    site.declare(&(job("migrate", "true", FAILING_HOOK, "") + &shop("10s", "")))?
        .apply()?
        .failed()?
        .says_all(&["could not start", CAUSE])?
        .says_not("homelab_app.shop: Creating")?;

    // LXC has other words for a start under its init.
    let jobs = job("migrate", "true", "init = true", "") + &job("direct", "true", "", "");
    site.declare(&(jobs.clone() + &shop("2m", FAILING_HOOK)))?
        .apply()?
        .failed()?
        .says_all(&[
            "homelab_job.direct: Creation complete",
            "app shop failed",
            CAUSE,
        ])?
        .says_not("exit code 0")?;

    site.declare(&(jobs + &shop("10s", "")))?
        .apply()?
        .failed()?
        .says("homelabctl logs shop")?;
    let log = site.ctl("logs shop")?;
    ensure!(log.starts_with("the key is missing\n1\n"), "{log}");
    Ok(())
}
