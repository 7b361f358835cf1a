//! Blocks the tunnels' port on one member, and reads what `status` and `doctor` say.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;

use super::household::{HOME, ON_NETWORK, client};
use super::site::{Site, sh_in};
use crate::lab::{Incus, Lab, NETWORK};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;

const BLOCK: &str = "table inet blocked {
    chain input { type filter hook input priority 0; udp dport 8473 drop; }
}";

/// The kernel cleans its table of neighbours every 15 s.
const CLEANING_TIME: Duration = Duration::from_secs(45);

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up_with("net-block", 3, Incus::Os)?;
    lab.set_offline_threshold(30)?;
    Site::on(context, "net-block", lab)?.play(|site| {
        crowd_neighbours(site)?;
        let network = "resource \"homelab_private_network\" \"home\" { name = \"home\" }\n";
        let apps = client("near", "m2", ON_NETWORK) + &client("far", HOME, ON_NETWORK);
        site.workspace.deploy(&(quick_agent() + network + &apps))?;
        site.note("the apps run");
        sleep(CLEANING_TIME);
        block_tunnel(site)
    })
}

/// With more than 128 neighbours, the kernel deletes those that don't answer. The members' heartbeats must outlast that.
fn crowd_neighbours(site: &Site) -> Result<()> {
    let script = format!(
        "seq -f 'neighbour add 10.78.0.%g dev {NETWORK} lladdr 02:00:00:00:00:01' 150 | ip -batch -"
    );
    for member in site.lab.members() {
        sh_in(&member.network(), &script)?;
    }
    Ok(())
}

fn block_tunnel(site: &Site) -> Result<()> {
    let member = site.lab.member(HOME)?;
    let problem =
        format!("Members m2 and {HOME} can't exchange the packets of the private network home");
    let doctor = || site.workspace.shell("$CTL doctor");
    doctor()?.says_not("can't exchange")?;
    member.run(&["nft", "-f", "-"], BLOCK)?;
    site.note("the port is blocked");
    let reports = [doctor(), site.wait_for_status(&problem)];
    member.run(&["nft", "delete table inet blocked"], "")?;
    site.note("the port is open again");
    for report in reports {
        report?.says_all(&[&problem, "8473"])?;
    }
    site.wait_for_status("Everything is as declared").map(drop)
}
