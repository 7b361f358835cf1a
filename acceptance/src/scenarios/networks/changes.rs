//! Takes the household through upgrades, moves, changes of the members and a flush of their firewalls.

use std::time::Instant;

use anyhow::{Result, ensure};

use super::household::{FIRST, UPGRADED, hcl};
use super::site::{Site, eventually};
use super::{lan, table};
use crate::lab::{Incus, Lab};
use crate::pair::ClientCertificate;
use crate::scenario::Context;
use crate::scenarios::joins::site::CLIENT;

const SPARE: &str = "m4";

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up_with_spare_machine("net-table", 3, Incus::Os)?;
    lab.set_offline_threshold(30)?;
    Site::on(context, "net-table", lab)?.play(|site| {
        site.workspace
            .deploy(&hcl(FIRST, ""))?
            .says_not("br_netfilter")?;
        table::check(site, "the first apply");
        site.check(
            "a tunnel from a listed host",
            table::expect_tunnel_from_listed_host(site),
        );
        upgrade(site)?;
        site.check("a join and a removal", join_and_remove(site));
        flush(site)?;
        site.move_stack("house", "m2")?;
        table::check(site, "a move onto one member");
        site.workspace.expect_empty_plan().map(drop)
    })
}

fn upgrade(site: &Site) -> Result<()> {
    let before = lan::lasting_addresses(site)?;
    site.workspace
        .deploy(&hcl(UPGRADED, ""))?
        .says("3 changed")?;
    table::check(site, "an upgrade");
    lan::check(site, &before, "an upgrade");
    Ok(())
}

fn join_and_remove(site: &Site) -> Result<()> {
    let (spare, operator) = (site.lab.member(SPARE)?, ClientCertificate::new(2100)?);
    operator.add_to(&site.observer)?;
    // The provider joins only a machine that has the host name from its seed.
    spare.stop()?;
    spare.set_env("LAB_HOSTNAME", Some(SPARE));
    spare.start()?;
    spare.open_to(&operator)?;
    site.workspace.write("client.crt", &operator.certificate)?;
    site.workspace.write("client.key", &operator.key)?;
    let without = format!(
        "provider \"homelab\" {{\n  strict = false\n  endpoints = [{:?}]\n{CLIENT}}}\n{}",
        site.lab.first().https(),
        hcl(UPGRADED, "")
    );
    let client = site.app("flows")?.pid;
    site.workspace.deploy(&format!(
        r#"{without}
resource "homelab_cluster_member" "spare" {{
  name       = "{SPARE}"
  address    = "{}"
  role       = "join"
  storage    = {{ pool = "local", driver = "dir" }}
  on_destroy = {{ evacuate = true }}
}}
"#,
        spare.address()
    ))?;
    site.move_stack("names", SPARE)?;
    table::check(site, "a join");

    site.move_stack("names", "m2")?;
    site.workspace.deploy(&without)?.says("1 destroyed")?;
    table::check(site, "a removal");
    ensure!(
        site.app("flows")?.pid == client,
        "a change of the members has restarted flows"
    );
    table::expect_no_tunnel_from(site, &spare.network())
}

/// Removes all rules of the members with apps, as a restart of Debian's `nftables.service` does.
fn flush(site: &Site) -> Result<()> {
    let members = [site.app("broker")?.member, site.app("flows")?.member];
    for member in members {
        member.run(&["nft", "flush ruleset"], "")?;
    }
    let since = Instant::now();
    site.check("all is closed after a flush", table::expect_closed(site));
    eventually("the agents have loaded the rules of Incus", || {
        table::expect_table(site)
    })?;
    site.note(&format!(
        "all works {:.1?} after the flush",
        since.elapsed()
    ));
    site.wait_for_status("Everything is as declared")?;
    table::check(site, "a flush of nftables");
    Ok(())
}
