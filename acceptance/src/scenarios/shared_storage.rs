//! Tests the recovery on a real `lvmcluster` pool with sanlock, in two emulated machines.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::agent::site::agent;
use super::{App, endpoint};
use crate::lab::{Machines, VERSION_1};
use crate::observer::Observer;
use crate::process::{combined_output, tool, wait_until};
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_dead_lease_leads_to_recovery_and_a_pulled_cable_does_not",
        proves: "On lvmcluster with sanlock, an app stays on a member that has only lost its LAN. After a power cut it \
             restarts on the other member with its data, without a person.",
        group: "shared-storage",
        needs: &[Need::Incus7],
        seconds: 1500,
        tier: Tier::Soak,
        run: |context| run(context, false),
    },
    Scenario {
        name: "a_stack_on_lvmcluster_restarts_with_its_data",
        proves: "After a power cut, the two apps of a stack restart on the other member with their shared volume, without a person.",
        group: "shared-storage",
        needs: &[Need::Incus7],
        seconds: 1500,
        tier: Tier::Soak,
        run: |context| run(context, true),
    },
];

const TIMEOUT: Duration = Duration::from_secs(600);
/// sanlock declares a lease dead 140 seconds after its last renewal.
const LEASE_TIME: Duration = Duration::from_secs(180);

/// The emulated machines are too slow for both an app and a stack.
fn run(context: &Context, is_stack: bool) -> Result<()> {
    context.programs.agent()?;
    let homelabctl = context.programs.homelabctl()?;
    let machines = Machines::new("stock")?;
    let observer = form_cluster(&machines)?;
    let ctl = |command: &str| -> Result<String> {
        Ok(combined_output(
            &tool(
                &homelabctl.to_string_lossy(),
                &[command, "--endpoint", &endpoint(observer.socket())],
            )
            .output()?,
        ))
    };
    let until = |what: &str, holds: &dyn Fn() -> Result<bool>| {
        let look = || {
            thread::sleep(Duration::from_secs(5));
            Ok(holds().unwrap_or(false))
        };
        let log = || {
            machines
                .shell(1, "incus console agent-m1-g0 --show-log")
                .unwrap_or_default()
        };
        wait_until(what, TIMEOUT, look)
            .with_context(|| format!("{}\n{}", ctl("status").unwrap_or_default(), log()))
    };

    let mut workspace = context.workspace("shared-storage")?;
    workspace.inside(&machines.namespace());
    let db = App {
        more: "placement = { member = \"m2\" }\nvolumes = { data = { path = \"/data\", class = \"replicated\" } }\n\
               depends_on = [homelab_app.agent]\n".to_owned(),
        ..App::new("db", 1, VERSION_1)
    };
    let provider = format!(
        "provider \"homelab\" {{\n  strict = false\nendpoints = [{:?}]\nshared_pool = \"shared\"\n}}\n",
        endpoint(observer.socket())
    );
    let (hcl, apps) = if is_stack {
        (stack(), &["db", "reader"][..])
    } else {
        (db.exclusive_hcl(), &["db"][..])
    };
    workspace.main(&(provider + &agent("") + &hcl.replace("\"30s\"", "\"5m\"")))?;
    workspace.set_timeout(2 * TIMEOUT);
    workspace.apply()?.succeeded()?;
    machines.shell(
        1,
        "incus exec db-g0 -- sh -c 'echo kept >/data/row && sync'",
    )?;
    until("the lease of m2 is recorded", &|| {
        Ok(observer
            .get("/1.0/profiles/lease.m2?project=homelab")?
            .to_string()
            .contains("generation"))
    })?;

    if !is_stack {
        machines.control("link 2 down")?;
        until("status asks for the confirmation", &|| {
            Ok(ctl("status")?.contains("fence-confirm"))
        })?;
        thread::sleep(LEASE_TIME);
        let instances = observer.instances("default")?;
        let has_stayed = instances
            .iter()
            .any(|one| one["name"] == "db-g0" && one["location"] == "m2");
        let history = ctl("history")?;
        ensure!(
            has_stayed && !history.contains("confirmed"),
            "{instances:#?}\n{history}"
        );
        machines.control("link 2 up")?;
        until("m2 is back", &|| {
            Ok(ctl("status")?.contains("Everything is as declared"))
        })?;
    }

    machines.control("cut 2")?;
    let cut_at = Instant::now();
    for app in apps {
        until(&format!("{app} runs on m1"), &|| {
            let workload = observer.only_workload(app)?;
            Ok(workload.location == "m1" && workload.is_running())
        })?;
        eprintln!(
            "{app} runs on m1 {:.0?} after the power cut",
            cut_at.elapsed()
        );
        // A stateless app may have a new generation.
        let name = observer.only_workload(app)?.name;
        let row = machines.shell(1, &format!("incus exec {name} -- cat /data/row"))?;
        ensure!(row.trim() == "kept", "the data of {app} is lost");
    }
    let history = ctl("history")?;
    ensure!(history.contains("sanlock"), "{history}");
    Ok(())
}

/// Declares a stack on m2, whose two apps share its volume.
fn stack() -> String {
    let app = |name| {
        App {
        more: "stack = homelab_stack.notes.name\nvolumes = { data = { path = \"/data\", from_stack = \"data\" } }\n".to_owned(),
        ..App::new(name, 1, VERSION_1)
    }
    };
    "resource \"homelab_stack\" \"notes\" {\nname = \"notes\"\nmember = \"m2\"\n\
     volumes = { data = { class = \"replicated\" } }\ndepends_on = [homelab_app.agent]\n}\n"
        .to_owned()
        + &app("db").exclusive_hcl()
        + &app("reader")
            .hcl()
            .replace("from_stack", "read_only = true, from_stack")
            .replace(
                "stack = homelab",
                "depends_on = [homelab_app.db]\nstack = homelab",
            )
}

/// Forms a cluster of two with a local and a shared pool.
fn form_cluster(machines: &Machines) -> Result<Observer> {
    machines.control("start 1")?;
    machines.control("start 2")?;
    for machine in [1, 2] {
        machines.wait_for_boot(machine)?;
        let lvm = format!("global {{ use_lvmlockd = 1 }}\\nlocal {{ host_id = {machine} }}\\n");
        machines.shell(machine, &format!("printf '{lvm}' >/etc/lvm/lvmlocal.conf && systemctl start wdmd sanlock lvmlockd && systemctl start --no-block incus"))?;
    }
    let observer = machines.form_cluster()?;
    machines.shell(
        1,
        "set -e; for member in m1 m2; do
           incus network create incusbr0 --target $member
           incus storage create local dir --target $member
           incus storage create shared lvmcluster source=/dev/vdb --target $member
         done
         incus network create incusbr0 ipv4.address=10.77.0.1/24 ipv6.address=none
         incus profile device add default eth0 nic network=incusbr0
         incus storage create local dir
         incus storage create shared lvmcluster volume.size=256MiB
         incus profile device add default root disk path=/ pool=local",
    )?;

    Ok(observer)
}
