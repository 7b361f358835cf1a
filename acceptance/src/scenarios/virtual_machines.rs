//! Tests real virtual machines as workloads, in software emulation.

mod connections;
mod guests;
pub(crate) mod migration;

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::agent::site::{Site, quick_agent};
use crate::lab::{Lab, NETWORK};
use crate::process::{run, tool, wait_until};
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_appliance_restarts_after_a_kernel_panic",
        proves: "A virtual machine without incus-agent passes its HTTP check. After a kernel panic, the agent restarts it \
             with its root disk. The agent closes it to a LAN host with a route, also after that restart.",
        group: "vms",
        needs: &[Need::Incus7, Need::X86],
        seconds: 150,
        tier: Tier::Scenarios,
        run: restarts_after_panic,
    },
    Scenario {
        name: "a_live_migration_keeps_open_connections",
        proves: "Open connections to a service address survive `homelabctl move`, `incus move` and an evacuation, also \
                 if the guest sends first. Only the new member keeps a forward.",
        group: "vms",
        needs: &[Need::Incus7, Need::X86],
        seconds: 240,
        tier: Tier::Scenarios,
        run: migration::keeps_connections,
    },
    Scenario {
        name: "a_blank_disk_replaces_no_machine_in_strict_mode",
        proves: "A machine with incus-agent mounts its volume, gets its secret as a credential, and restarts after a \
                 kernel panic. A blank disk then fails in strict mode, and gets warnings without it.",
        group: "vms",
        needs: &[Need::Incus7, Need::X86],
        seconds: 420,
        tier: Tier::Scenarios,
        run: guests::with_agent,
    },
    Scenario {
        name: "an_appliance_on_the_lan_is_checked_at_its_address",
        proves: "An appliance whose address Incus doesn't know passes a check with `health.address`. The apply names \
                 its unmounted volume and the missing disk for cloud-init. Its log doesn't clear the screen.",
        group: "vms",
        needs: &[Need::Incus7, Need::X86],
        seconds: 120,
        tier: Tier::Scenarios,
        run: guests::without_agent,
    },
    Scenario {
        name: "a_cluster_without_qemu_refuses_a_virtual_machine",
        proves: "The apply refuses a virtual machine that no member can run, and creates nothing.",
        group: "vms",
        needs: &[Need::Incus7, Need::X86],
        seconds: 30,
        tier: Tier::Scenarios,
        run: guests::without_qemu,
    },
];

const ADDRESS: &str = "10.77.0.50";
const WORKLOAD: &str = "box-g0";

/// Incus itself forgets the address of a silent guest after about six minutes.
const RESTART_TIMEOUT: Duration = Duration::from_secs(180);

fn appliance() -> String {
    format!(
        r#"resource "homelab_app" "box" {{
  name     = "box"
  type     = "generic-exclusive"
  replicas = 1
  image    = {{ alias = "box1" }}
  workload = {{
    kind    = "vm"
    config  = {{ "limits.memory" = "384MiB" }}
    devices = {{ eth0 = {{ type = "nic", network = "{NETWORK}", "ipv4.address" = "{ADDRESS}" }} }}
  }}
  health = {{
    check            = {{ http = {{ port = 80, path = "/version" }} }}
    interval         = "2s"
    min_healthy_time = "10s"
    healthy_deadline = "5m"
    on_failure       = "restart"
  }}
}}
"#
    )
}

/// Asks the guest's web server from its member.
fn get(lab: &Lab, path: &str) -> Result<String> {
    get_from(lab.first().namespace(), path)
}

fn get_from(netns: &str, path: &str) -> Result<String> {
    let url = format!("http://{ADDRESS}{path}");
    let mut command = tool("ip", &["netns", "exec", netns, "busybox", "timeout", "5"]);
    run(command.args(["busybox", "wget", "-Y", "off", "-qO-", &url]))
}

fn restarts_after_panic(context: &Context) -> Result<()> {
    let lab = Lab::up_with_guests("panic", 1, &["box1"])?;
    lab.enable_nat()?;
    lab.route_operator_to_bridge()?;
    let site = Site::empty(context, lab)?;
    let lan = site.lab.operator()?;
    let is_closed = || Ok(get_from(lan, "/version").is_err());
    site.deploy(&appliance())?;
    get_from(lan, "/version").context("without an agent, the machine is open")?;
    site.deploy(&(quick_agent() + &appliance()))?;
    site.wait_until_settled()?;
    site.until("the agent has closed the machine", is_closed)?;

    let started_at =
        || Ok::<_, anyhow::Error>(site.observer.instance(WORKLOAD)?["last_used_at"].take());
    get(&site.lab, "/cgi-bin/note?/note=kept")?;
    let first_start = started_at()?;

    let panicked = Instant::now();
    let answer = get(&site.lab, "/cgi-bin/note?/proc/sysrq-trigger=c");
    ensure!(answer.is_err(), "the guest has survived: {answer:?}");
    wait_until("the agent restarts the machine", RESTART_TIMEOUT, || {
        Ok(started_at()? != first_start)
    })
    .with_context(|| site.logs())?;
    eprintln!(
        "the restart came {:.0?} after the panic",
        panicked.elapsed()
    );

    site.until("the machine answers with its note", || {
        Ok(get(&site.lab, "/cgi-bin/note?/note").is_ok_and(|note| note.trim() == "kept"))
    })?;
    site.until("the agent has closed it again", is_closed)?;
    site.wait_until_settled()
}
