//! Tests NFS and SMB shares against real servers, on an emulated Debian 13 with AppArmor and without mount helpers.

mod backups;

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::agent::site::{Site, agent};
use crate::lab::{Incus, Lab, Machines, Mirror};
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_app_uses_shares_and_waits_for_its_nas",
        proves: "User 1000 reads and writes over NFS and SMB. The app waits for a NAS that is off at a boot, and a NAS that hangs blocks nothing else.",
        group: "shares",
        needs: &[Need::Images, Need::X86],
        seconds: 1200,
        tier: Tier::Soak,
        run,
    },
    Scenario {
        name: "backups_go_to_a_share_and_fail_without_it",
        proves: "Backups, `files`, a restore and its test work with a repository on NFS and SMB. A NAS that is away, and a share that has lost its repository, fail the backup and get no new repository.",
        group: "shares",
        needs: &[Need::Images, Need::X86],
        seconds: 900,
        tier: Tier::Soak,
        run: backups::run,
    },
];

const PASSWORD: &str = r#"horse,battery "a,b" \,c\d '$(id)' #é=\"#;

const MOUNTS: &str = r#"
  mounts = {
    media = { path = "/my media", owner = "1000:1000", nfs = { server = "nas.lan", export = "/srv/nas/my media" } }
    inbox = { path = "/inbox", owner = "1000:1000", smb = { server = "10.97.0.2", share = "scans/in box", username = "scan", password_secret = "NAS", domain = "HOME" } }
    old   = { path = "/old", read_only = true, nfs = { server = "10.97.0.2", export = "/srv/nas/public", version = "3" } }
    guest = { path = "/guest", read_only = true, smb = { server = "nas.lan", share = "public", version = "3.0" } }
  }"#;

/// The agent discards a read of the cluster that takes longer.
const LONGEST_READ: Duration = Duration::from_secs(5);

/// Longer than a share waits that is not writable.
const NAS_REBOOT: Duration = Duration::from_secs(90);

struct Home {
    machines: Machines,
    site: Site,
}

/// Starts the machine with its NAS, and applies nothing.
fn up(context: &Context) -> Result<(Home, Mirror)> {
    let (machines, lab) = (
        Machines::new("stock")?,
        Lab::up_with("shares", 1, Incus::V7)?,
    );
    machines.enable_apparmor()?;
    machines.control("start 1")?;
    let mirror = lab.mirror()?;
    machines.wait_for_boot(1)?;
    machines.join_lan(1, &lab, "10.99.0.50")?;
    let nas = include_str!("shares/nas.sh");
    machines.shell(1, &format!(
        "set -e; cat >nas <<'END'\n{nas}END\ncat >password <<'END'\n{PASSWORD}\nEND\n\
         bash -c '! type mount.nfs mount.cifs 2>/dev/null | grep .'; chmod +x nas; /root/nas on; echo 10.97.0.2 nas.lan >>/etc/hosts
         incus storage create local dir; incus profile device add default root disk path=/ pool=local"
    ))?;
    let mut site = Site::empty(context, lab)?;
    site.observer = machines.observer(1)?;
    site.workspace.enter(&site.lab);
    site.workspace.set_timeout(Duration::from_secs(900));
    Ok((Home { machines, site }, mirror))
}

fn run(context: &Context) -> Result<()> {
    let (home, _mirror) = up(context)?;
    home.add_shares().context("adding the shares")?;
    home.boot_without_nas()
        .context("with the NAS off at a boot")?;
    home.lose_nas().context("with a NAS that hangs")
}

/// Returns the agent and the app. `secret` is the version and the value of the password.
fn declaration(secret: Option<(u32, &str)>) -> String {
    let shares = secret.map_or(String::new(), |(version, password)| {
        let password = serde_json::json!(password);
        format!("secrets_wo = {{ NAS = {password} }}\n  secrets_wo_version = {version}{MOUNTS}")
    });
    agent("  health = { min_healthy_time = \"2s\" }\n")
        + &format!(
            r#"
resource "homelab_app" "scans" {{
  name     = "scans"
  type     = "generic-exclusive"
  replicas = 1
  image    = {{ reference = "ghcr.io/miniflux/miniflux:2.2.9" }}
  health   = {{ min_healthy_time = "2s", healthy_deadline = "5m" }}
  volumes  = {{ data = {{ path = "/data" }} }}
  workload = {{ entrypoint = ["/bin/sh", "-c", "trap exit TERM; while :; do sleep 1000 & wait; done"], user = "1000:1000" }}
  {shares}
}}
"#
        )
}

impl Home {
    fn shell(&self, script: &str) -> Result<String> {
        self.machines.shell(1, script)
    }

    /// Runs a script as the app's user.
    fn in_app(&self, script: &str) -> Result<String> {
        self.shell(&format!(
            "incus exec \"$(incus list scans- status=running -c n -f csv)\" --user 1000 --group 1000 -- /bin/sh -ec '{script}'"
        ))
    }

    /// Writes a file to the volume and to both shares, and checks on the NAS that user 1000 owns it.
    fn write(&self, name: &str) -> Result<()> {
        self.in_app(&format!(
            r#"for folder in /data /inbox "/my media"; do echo {name} >"$folder/{name}"; grep {name} "$folder/{name}"; done"#
        ))?;
        let owners = self.shell(&format!(
            "cd /srv/nas; stat -c %u:%g 'my media/{name}' 'scans/in box/{name}'"
        ))?;
        ensure!(
            owners == "1000:1000\n1000:1000\n",
            "the owners are {owners}"
        );
        Ok(())
    }

    fn add_shares(&self) -> Result<()> {
        let site = &self.site;
        site.deploy(&declaration(None))?;
        self.in_app("umask 077; echo kept >/data/before")?;

        let failed = site
            .declare(&declaration(Some((1, "not,the password"))))?
            .apply_fails_with("denies access")?;
        ensure!(
            failed.output.contains("share inbox") && !failed.output.contains("not,the"),
            "{}",
            failed.output
        );
        site.declare(&declaration(Some((2, PASSWORD))))?
            .apply_fails_with("root:1000:1")?;
        self.in_app("echo again >>/data/before")?;
        self.shell("echo root:1000:1 >>/etc/subuid; echo root:1000:1 >>/etc/subgid")?;
        site.workspace.apply_to_empty_plan()?;

        self.write("first")?;
        let read = self.in_app(
            "cat /data/before /old/readme /guest/readme; stat -c %u /data/before /inbox/first
             touch /old/x 2>/dev/null || touch /guest/x 2>/dev/null || echo read-only; env | grep -c NAS || true",
        )?;
        ensure!(
            read == "kept\nagain\nhello\nhello\n1000\n1000\nread-only\n0\n",
            "the app reads {read}"
        );
        let profile =
            self.shell("cat /proc/$(incus list scans- status=running -c p -f csv)/attr/current")?;
        ensure!(profile.contains("incus-"), "AppArmor says {profile}");
        let leaks = self.shell(
            "grep -rl battery /var/log/incus; dmesg | grep battery; find /run/homelab-shares -maxdepth 2 -type f",
        )?;
        let state = site.workspace.state()?.to_string();
        ensure!(
            leaks.is_empty() && !state.contains("battery"),
            "the password is in the state, or in {leaks}"
        );
        Ok(())
    }

    fn boot_without_nas(&self) -> Result<()> {
        self.shell("sync")?;
        self.machines.control("cut 1")?;
        self.machines.control("start 1")?;
        self.machines.wait_for_boot(1)?;
        std::fs::remove_file(self.site.observer.socket())?;
        self.machines.observer(1)?;
        self.shell("incus admin waitready")?;
        self.site.reports(
            "the share guest (//nas.lan/public) can't be mounted: nas.lan doesn't answer",
        )?;
        self.shell("/root/nas on")?;
        self.site.wait_until_settled()?;
        self.write("booted")
    }

    fn lose_nas(&self) -> Result<()> {
        self.shell("/root/nas cut")?;
        self.in_app(r#"(echo kept >"/my media/late" &) >/dev/null 2>&1 </dev/null"#)?;
        std::thread::sleep(NAS_REBOOT);
        self.shell("/root/nas mend")?;
        self.site.until("the write has outlasted the outage", || {
            Ok(self.in_app(r#"cat "/my media/late""#)?.trim() == "kept")
        })?;

        // The kernel can't end this process before it has given up on its data.
        self.in_app(
            r#"(while :; do echo more; sleep 1; done >"/my media/open" 2>/dev/null </dev/null &)"#,
        )?;
        self.shell("/root/nas cut")?;
        let without_app = agent("  health = { min_healthy_time = \"2s\" }\n");
        let mut apply = self.site.declare(&without_app)?.start_apply()?;
        let cut_at = Instant::now();
        while cut_at.elapsed() < NAS_REBOOT && !apply.has_ended()? {
            let began = Instant::now();
            self.site.observer.list("/1.0/instances?recursion=1")?;
            let time = began.elapsed();
            ensure!(time < LONGEST_READ, "the list of instances takes {time:?}");
            std::thread::sleep(Duration::from_secs(2));
        }
        self.shell("/root/nas mend")?;
        apply.wait()?.succeeded()?;
        self.site.until("the member has no mount left", || {
            Ok(self.shell("ls /run/homelab-shares")?.is_empty())
        })
    }
}
