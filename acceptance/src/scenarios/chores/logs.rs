//! Tests kept logs on three members, first without the agent and then with it.

use anyhow::{Context as _, Result};

use super::{Shell, order, puppet};
use crate::lab::{Incus, Lab};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up_with("kept-logs", 3, Incus::V7)?;
    let _mirror = lab.mirror()?;
    let mut site = Site::empty(context, lab)?;
    site.workspace.enter(&site.lab);
    site.deploy(&puppet("2.2.9", ""))?;
    let home = site
        .observer
        .workloads("talk")?
        .pop()
        .context("a workload")?
        .location;
    site.observer = site
        .lab
        .members()
        .iter()
        .find(|one| one.name() != home)
        .context("a member")?
        .observer();
    let shell = Shell::new(context, &site);

    shell.run(&order("seq 60000"))?;
    shell.wait_for("homelabctl logs talk --tail 1 | grep -x 60000")?;
    shell.run("{ echo hello 2.2.9; seq 60000; } >expected; for read in 1 2; do homelabctl logs talk | cmp - expected; done")?;
    shell.run(&order("printf panic; exit 3"))?;
    shell.wait_for("homelabctl status talk | grep 'with exit code 3'")?;
    shell
        .run("homelabctl start talk; homelabctl status talk")?
        .says_all(&["with exit code 3", "60000 panic", "Restarts: 1"])?
        .says_not("hello")?;

    let broken = puppet("2.2.10", "")
        .replace(
            "trap exit TERM;",
            r"printf '\\033[2Jbad\\007 config\\n'; exit 1;",
        )
        .replace("\"1m\"", "\"4s\"");
    site.declare(&broken)?
        .apply_fails_with("bad config")?
        .says_not("\u{1b}[2J")?;
    site.deploy(&(quick_agent() + &puppet("2.2.10", "")))?;
    shell
        .run("homelabctl logs talk 2>&1 | grep -v '^[0-9]*$'")?
        .says_all(&[
            "hello 2.2.9 panic",
            "ended with exit code 3",
            "restart of talk-g0",
            "2.2.9 to miniflux/miniflux:2.2.10",
            "rollback to miniflux/miniflux:2.2.9",
            " config",
            "hello 2.2.10",
        ])?;

    shell.wait_for("incus query /1.0/instances/talk-g2/logs | grep g2.times")?;
    shell.run(&order(
        "echo early; sleep 4; date -u +%FT%TZ; sleep 1; echo late",
    ))?;
    shell.wait_for("homelabctl logs talk --tail 1 | grep late")?;
    shell.expect(
        "homelabctl logs talk --since $(homelabctl logs talk -n 2 | head -1) | grep -x '[a-z]*'",
        "late",
    )?;

    let flood = order("seq 3000000; echo end");
    shell.run(&format!("homelabctl logs talk -f -n 0 >followed 2>marks & sleep 1; {flood}; until tail -1 followed | grep end; do sleep 1; done; kill $!; grep gap marks"))?;
    shell
        .run("bytes=$(homelabctl logs talk | wc -c); [ $bytes -gt 3000000 -a $bytes -lt 9000000 ]")?
        .says("the size limit has dropped")?;
    shell.run(&format!("incus cluster evacuate --force {home}"))?;
    shell.wait_for("homelabctl logs talk | grep 'hello 2.2.10'")?;
    site.deploy(&puppet("2.2.10", ""))?;
    shell.run(&format!("incus cluster remove {home}")).map(drop)
}
