//! Follows the guide "Devices" block by block. The device is an emulated machine.

mod upgrades;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::lab::{Incus, Machines};
use crate::process::{self, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::docs::with_local_modules;
use crate::scenarios::real::site::Site;
use crate::scenarios::service::client::Client;
use crate::tofu::repository;
use crate::workspace::Run;

const PAGE: &str = "docs/guides/raspberry-pi.md";

const ADDRESS: &str = "10.99.0.50";

/// Nothing but a sync then writes Podman's files to the disk. The driver `vfs` is the rootless default of Debian 12.
const WITHOUT_WRITEBACK: &str = r#"set -e
podman system reset --force
printf '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containers/storage"\n' >/etc/containers/storage.conf
cd /proc/sys/vm; echo 0 >dirty_writeback_centisecs; echo 90 >dirty_ratio; echo 80 >dirty_background_ratio"#;

const REINSTALL: &str = "apt-get remove -y homelab-device && ! systemctl is-active homelab-device && \
    apt-get install -y ./homelab-device_*.deb && systemctl is-enabled homelab-device && systemctl is-active homelab-device";

/// The agent asks Podman every 30 seconds.
const IDLE: &str = r#"pid() { systemctl --user -M homelab-device@ show --value -p MainPID podman.service; }
sleep 40; first=$(pid); sleep 40; [ "$first" -gt 0 ] && [ "$first" = "$(pid)" ]"#;

const TIMEOUT: Duration = Duration::from_secs(900);

/// Returns the first code block of a page that contains `part`.
pub(in crate::scenarios) fn block<'a>(page: &'a str, part: &str) -> Result<&'a str> {
    let mut blocks = page
        .split("```")
        .skip(1)
        .step_by(2)
        .filter_map(|fenced| Some(fenced.split_once('\n')?.1));
    blocks
        .find(|code| code.contains(part))
        .with_context(|| format!("the guide has no block with {part}"))
}

pub(super) struct Guide {
    pub(super) site: Site,
    page: String,
    /// The shell functions and variables that each block starts with.
    prelude: String,
}

impl Guide {
    /// Follows the guide until the server runs, and the device is declared.
    pub(super) fn up(context: &Context, name: &str, incus: Incus) -> Result<Self> {
        let page = fs::read_to_string(repository().join(PAGE))?.replace("192.168.1.", "10.99.0.");
        let prelude = format!(
            "homelabctl() {{ {} \"$@\"; }}\n",
            context.programs.homelabctl()?.display()
        );
        let mut guide = Self {
            site: Site::up_with(&context.programs, name, 1, incus)?,
            page: with_local_modules(&page),
            prelude,
        };
        guide.follow("openssl req")?;
        let script = format!("{}env", block(&guide.page, "openssl rand")?);
        for line in guide.shell(&script)?.succeeded()?.output.lines() {
            if let Some((name, value)) = line
                .split_once('=')
                .filter(|(name, _)| name.starts_with("TF_VAR") || name.starts_with("GARAGE"))
            {
                guide.site.workspace.set(name, value);
            }
        }
        guide.prelude += block(&guide.page, "export HOMELAB_NATS_URL")?;
        guide
            .site
            .workspace
            .main(block(&guide.page, "module \"nats\"")?)?;
        guide
            .follow("tofu init")?
            .says("waits for devices that are offline")?;
        Ok(guide)
    }

    pub(super) fn shell(&self, script: &str) -> Result<Run> {
        self.site
            .workspace
            .shell(&format!("{}{script}", self.prelude))
    }

    fn follow(&self, part: &str) -> Result<Run> {
        self.shell(block(&self.page, part)?)?.succeeded()
    }

    fn wait_for_status(&self, part: &str) -> Result<()> {
        wait_until(part, TIMEOUT, || {
            Ok(self
                .shell("homelabctl device status || true")?
                .output
                .contains(part))
        })
    }

    /// Applies an upgrade of the device's agent.
    fn upgrade(&self, reference: &str) -> Result<Run> {
        let shown = block(&self.page, "agent = {")?;
        let example = shown
            .split('"')
            .nth(1)
            .context("the guide names no image")?;
        let resource = format!(
            "resource \"homelab_device\" \"garage\" {{\n{}}}\n",
            shown.replace(example, reference)
        );
        self.site.workspace.write("agent_override.tf", &resource)?;
        self.site.workspace.apply()
    }
}

pub(super) fn run(context: &Context) -> Result<()> {
    let machines = Machines::new("stock")?;
    machines.control("start 1")?;
    let mut guide = Guide::up(context, "dev-guide", Incus::V7)?;
    guide.site.workspace.set_timeout(TIMEOUT);
    let program = pack(context, &guide)?;
    machines.wait_for_boot(1)?;
    machines.join_lan(1, &guide.site.lab, ADDRESS)?;
    guide.prelude += &format!(
        "ssh() {{ shift; {} {} ssh 1 \"$@\"; }}\nscp() {{ while [ $# -gt 1 ]; do ssh - \"cat >$1\" <\"$1\"; shift; done; }}\n",
        repository().join("acceptance/vm").display(),
        machines.folder().display()
    );
    let followed = follow(&guide, &machines, &program);
    followed.with_context(|| {
        machines
            .shell(1, "journalctl -n 60 -u 'homelab-device*' -o cat")
            .unwrap_or_default()
    })
}

fn follow(guide: &Guide, machines: &Machines, program: &Path) -> Result<()> {
    guide
        .follow("device install")?
        .says("Device garage is installed")?;
    let plain = guide.shell(
        r#"echo "$GARAGE_PASSWORD" | ssh - grep -rlFf - /etc /var/lib/homelab-device /var/log"#,
    )?;
    ensure!(
        plain.output.is_empty(),
        "the password is in {}",
        plain.output
    );
    guide.wait_for_status("Device garage is online")?;
    guide
        .site
        .workspace
        .write("apps.tf", block(&guide.page, "\"homelab_device_app\"")?)?;
    guide.site.workspace.apply_to_empty_plan()?;
    let client = Client::new(&guide.site.lab, &format!("{ADDRESS}:8080"))?;
    let answers = || {
        Ok(client
            .get("/")
            .is_ok_and(|page| page.contains("The garage is closed")))
    };
    ensure!(answers()?, "the app answers {:?}", client.get("/"));
    guide.follow("device exec")?.says_all(&[
        "Device garage is online: web serving.",
        "docker.io/library/caddy",
    ])?;
    let owner = || machines.shell(1, "stat -c %U /proc/$(pidof caddy)");
    ensure!(
        owner()? == "homelab-device\n",
        "the app runs as {}",
        owner()?
    );

    machines
        .shell(1, REINSTALL)
        .context("the agent is off after `apt remove` and `apt install`")?;
    machines
        .shell(1, IDLE)
        .context("Podman's service doesn't stay between two checks")?;
    ensure!(answers()?, "the app has stopped with the package");

    let member = guide.site.lab.first();
    guide.site.lab.cut(member)?;
    machines.control("cut 1")?;
    machines.control("start 1")?;
    wait_until(
        "the app answers after a power cut, without a server",
        TIMEOUT,
        answers,
    )?;
    guide.site.lab.reconnect(member)?;
    guide.wait_for_status("Device garage is online")?;

    let app = || machines.shell(1, "pidof caddy");
    upgrades::run(guide, machines, program)?;
    wait_until("the app answers after the upgrades", TIMEOUT, answers)?;
    guide
        .site
        .workspace
        .run_targeted("destroy", "homelab_device_app.web")?
        .succeeded()?;
    ensure!(app().is_err(), "the app still runs");

    fs::remove_file(guide.site.workspace.folder().join("agent_override.tf"))?;
    guide
        .site
        .workspace
        .run_targeted("apply", "homelab_device.garage")?
        .succeeded()?;
    let as_root = block(&guide.page, "device install")?.replace("--allow-exec", "--rootful");
    guide
        .shell(&as_root)?
        .failed()?
        .says("would leave its containers behind")?;
    machines.shell(
        1,
        "apt-get purge -y homelab-device && ! systemctl is-active homelab-device",
    )?;
    machines.shell(1, WITHOUT_WRITEBACK)?;
    guide.shell(&as_root)?.succeeded()?;
    guide.wait_for_status("Device garage is online")?;
    guide.site.workspace.apply()?.succeeded()?;
    ensure!(
        answers()? && owner()? == "root\n",
        "the app doesn't run as root"
    );
    machines.control("cut 1")?;
    machines.control("start 1")?;
    wait_until(
        "a new app still has its files after a power cut",
        TIMEOUT,
        answers,
    )
}

/// Puts the Debian package into the workspace, and returns the agent's program.
fn pack(context: &Context, guide: &Guide) -> Result<PathBuf> {
    let folder = guide.site.workspace.folder();
    let [device, homelabctl] = ["device", "ctl"].map(|name| folder.join(name));
    for (from, to) in [
        (context.programs.device()?, &device),
        (context.programs.homelabctl()?, &homelabctl),
    ] {
        process::run(tool("strip", &["-o"]).arg(to).arg(from))?;
    }
    process::run(
        packaging("device-package")
            .args([&device, &homelabctl])
            .arg("amd64")
            .arg(folder),
    )?;
    Ok(device)
}

fn packaging(script: &str) -> std::process::Command {
    let mut command = tool(
        &repository()
            .join("packaging")
            .join(script)
            .to_string_lossy(),
        &[],
    );
    command.env("COMPRESSION", "1");
    command
}
