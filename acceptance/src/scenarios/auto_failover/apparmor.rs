//! Tests the lease on an emulated Debian 13 with AppArmor. It joins two members of a lab, which do most of the work.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::checkpoint::holder;
use super::fleet::AFTER_AGENT;
use super::journal::{Journal, Offsets};
use crate::lab::{self, Incus, Lab, Machines, NETWORK, POOL, VERSION_1};
use crate::observer::Observer;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::agent;

/// The number of the emulated machine, and its name and address as a member.
const MACHINE: u8 = 3;
const MEMBER: &str = "m3";
const ADDRESS: &str = "10.99.0.13";

const TIMEOUT: Duration = Duration::from_secs(900);

/// Defines shell functions for the machine. They don't ask Incus, which is slow there.
const FUNCTIONS: &str = r#"
processes() { find /sys/fs/cgroup/lxc.payload.$1-* -name cgroup.procs -exec cat {} +; }
inside() { nsenter --net --target "$(processes db | sort -n | head -n 1)" "$@"; }
connect='exec 3<>/dev/tcp/$0/80'
answers() { timeout 5 bash -c "$connect" "$(inside ip -4 -o address show eth0 | sed -E 's|.* inet ([.0-9]+).*|\1|;q')"; }
"#;

/// Pauses the agent for longer than a lease. Prints whether the app answers inside its container, and its member.
const PAUSE: &str = r#"
agent=$(processes agent)
kill -STOP $agent
sleep 18
inside bash -c "$connect" 127.0.0.1 && echo runs
answers && echo open || echo closed
kill -CONT $agent
"#;

struct Site {
    machines: Machines,
    lab: Lab,
    journal: Journal,
}

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let site = Site::up()?;
    site.play(context).map_err(|error| {
        let script = "tail -n 100 /var/log/incus/agent-*/{console.log,snapshot_homelab-*[0-9]} 2>&1; nft list sets bridge; dmesg | grep DENIED; true";
        let logs = site.machines.shell(MACHINE, script).unwrap_or_default();
        site.journal.follow_agents(&site.lab, &mut Offsets::new());
        site.journal.save(MEMBER, &logs);
        anyhow::anyhow!("{error:#}\n{}", site.journal.tail())
    })
}

impl Site {
    fn up() -> Result<Site> {
        let machines = Machines::new("stock")?;
        machines.enable_apparmor()?;
        machines.control(&format!("start {MACHINE}"))?;
        let lab = Lab::up_bare("auto-vm", 2, Incus::V7)?;
        lab.cluster(2)?;
        let observer = lab.observer();
        lab.set_offline_threshold(120)?;
        machines.wait_for_boot(MACHINE)?;
        machines.join_lan(MACHINE, &lab, ADDRESS)?;

        let token = lab
            .first()
            .run(&["incus", "cluster", "add", MEMBER, "--quiet"], "")?;
        let cluster = json!({ "enabled": true, "server_address": format!("{ADDRESS}:8443"), "cluster_token": token.trim() });
        let preseed = json!({ "cluster": cluster });
        machines.shell(
            MACHINE,
            &format!("incus admin waitready && echo '{preseed}' | incus admin init --preseed"),
        )?;

        create(
            &observer,
            "storage-pools",
            &json!({ "name": POOL, "driver": "dir" }),
            &json!({}),
        )?;
        let addressing = json!({ "ipv4.address": "10.77.0.1/24", "ipv6.address": "none" });
        create(
            &observer,
            "networks",
            &json!({ "name": NETWORK, "type": "bridge" }),
            &addressing,
        )?;
        lab.connect_default_profile()?;
        lab::give_images(&observer, lab.directory())?;
        Ok(Site {
            machines,
            lab,
            journal: Journal::create("auto-vm")?,
        })
    }

    fn play(&self, context: &Context) -> Result<()> {
        self.journal.note("The machine has joined.");
        let mut workspace = context.workspace_on(&self.lab, "auto-vm", "homelab")?;
        workspace.enter(&self.lab);
        workspace.set_timeout(TIMEOUT);
        let db = App {
            more: format!(
                "placement = {{ member = {MEMBER:?}, allow_stop = true }}\nvolumes = {{ data = {{ path = \"/data\" }} }}\n\
                 standby = {{ every = \"5m\", failover = \"auto\" }}\n{AFTER_AGENT}\n"
            ),
            ..App::new("db", 1, VERSION_1)
        };
        let agents = agent("health = { min_healthy_time = \"2s\", healthy_deadline = \"10m\" }\n");
        workspace.deploy(&(agents + &db.exclusive_hcl().replace("\"30s\"", "\"5m\"")))?;
        self.journal.note("The apply has ended.");
        self.close_and_open()?;

        let boot = || {
            self.machines
                .shell(MACHINE, "cat /proc/sys/kernel/random/boot_id")
        };
        let first = boot()?;
        // The other members must not take over meanwhile.
        self.lab.set_offline_threshold(600)?;
        // The connection may end before the command does.
        let _ = self.machines.shell(MACHINE, "systemctl reboot");
        until("the machine has rebooted", || Ok(boot()? != first))?;
        self.journal.note("The machine has rebooted.");
        self.close_and_open().context("after the reboot")
    }

    fn close_and_open(&self) -> Result<()> {
        let is_open = "nft list set bridge homelab leased | grep -q elements && answers";
        until("db answers with a lease", || {
            holder(&self.lab.observer(), "app-db")?;
            self.shell(is_open).map(|_| true)
        })?;
        let profiles = self.shell("for app in agent db; do cat /proc/$(processes $app | sort -n | head -n 1)/attr/current; done")?;
        ensure!(
            profiles.matches("incus-").count() >= 2,
            "AppArmor doesn't confine both containers: {profiles}"
        );

        let printed = self.shell(PAUSE)?;
        ensure!(
            printed == "runs\nclosed\n",
            "while the agent was paused: {printed}"
        );
        until("db answers again", || self.shell(is_open).map(|_| true))?;
        self.journal.note("The lease has closed and opened.");
        Ok(())
    }

    fn shell(&self, script: &str) -> Result<String> {
        self.machines
            .shell(MACHINE, &format!("{FUNCTIONS}{script}"))
    }
}

/// Creates a pool or a network on all three members.
fn create(
    observer: &Observer,
    kind: &str,
    object: &serde_json::Value,
    config: &serde_json::Value,
) -> Result<()> {
    for member in ["m1", "m2", MEMBER] {
        observer.post(&format!("/1.0/{kind}?target={member}"), object)?;
    }
    let mut whole = object.clone();
    whole["config"] = config.clone();
    observer.post(&format!("/1.0/{kind}"), &whole)
}

/// Polls slowly, because each login costs the emulator seconds. Treats errors as false.
fn until(what: &str, holds: impl Fn() -> Result<bool>) -> Result<()> {
    wait_until(what, TIMEOUT, || {
        sleep(Duration::from_secs(5));
        Ok(holds().unwrap_or(false))
    })
}
