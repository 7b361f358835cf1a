//! Tests that the sites of the module `proxy` survive a broken Caddyfile, wherever the apply is killed.

use anyhow::{Context as _, Result, ensure};

use super::site::Site;
use crate::proxy::{Trap, TrapTiming};
use crate::scenario::Context;
use crate::tofu::repository;

/// A site without endpoints answers with this status.
const SERVES: &str = "503";

fn host(number: usize) -> String {
    format!("site{number}.home.arpa")
}

/// Declares the sites up to the number `last`, with a copy of the module whose template ends in `suffix`.
fn declare(site: &Site, last: usize, suffix: &str) -> Result<()> {
    let module = repository().join("modules/proxy");
    site.sh(&format!(
        "cp -rT {module:?} proxy && echo '{suffix}' >>proxy/Caddyfile.tftpl"
    ))?;
    let sites = Vec::from_iter((1..=last).map(|number| format!("{:?} = []", host(number))));
    site.declare(&format!(
        "module \"proxy\" {{\n  source = \"./proxy\"\n  sites = {{ {} }}\n}}\n",
        sites.join(", ")
    ))
    .map(drop)
}

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::one_server(context, "reload-kills")?;
    let api = context.proxy("reload-kills", &site.lab)?;
    let member = site.lab.first().address().to_owned();
    site.workspace.set("HOMELAB_ENDPOINTS", &api.endpoint());
    site.workspace.set("PROXY", &member);
    for nth in 1.. {
        let expect_old_sites =
            || (1..=nth).try_for_each(|number| site.expect_status(&host(number), "", SERVES));
        declare(&site, nth, "")?;
        site.workspace.apply()?.succeeded()?;
        expect_old_sites()?;

        declare(&site, nth + 1, "broken.home.arpa {\nnonsense\n}")?;
        api.arm(Trap::kill_at_write(nth, TrapTiming::After));
        let apply = site.workspace.apply()?.failed()?;
        let killed_at = api.disarm();
        expect_old_sites().with_context(|| format!("after {killed_at:?}"))?;
        site.restart_by_force("proxy-g0")?;
        expect_old_sites().with_context(|| format!("after {killed_at:?} and a restart"))?;
        if killed_at.is_none() {
            ensure!(nth > 8, "the reload has had only {nth} writes");
            apply.says("unrecognized directive: nonsense")?;
            break;
        }
    }
    ensure!(
        site.run_of("proxy")?.0 == "proxy-g0",
        "the proxy has a new generation"
    );
    Ok(())
}
