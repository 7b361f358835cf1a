//! Tests what reaches the guest of a virtual machine, and what the checks learn from it.

use anyhow::{Result, ensure};

use crate::lab::{Incus, Lab, NETWORK, POOL};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};

const SECRET: &str = "only-for-the-guest";

const VOLUME: &str = "volumes = { data = { path = \"/data\" } }\n";

fn machine(image: &str, devices: &str, health: &str, more: &str) -> String {
    format!(
        r##"resource "homelab_app" "box" {{
  name     = "box"
  replicas = 1
  image    = {{ alias = "{image}" }}
  workload = {{
    kind              = "vm"
    stop_grace_period = "10s"
    config            = {{ "limits.memory" = "384MiB", "cloud-init.user-data" = "#cloud-config" }}
    devices           = {{ {devices} }}
  }}
  health = {{ min_healthy_time = "2s", interval = "2s", {health} }}
  {more}
}}
"##
    )
}

pub(super) fn with_agent(context: &Context) -> Result<()> {
    let site = Site::empty(context, Lab::up_with_guests("guest", 1, &["vm1", "blank"])?)?;
    site.incus(&format!(
        "storage volume create {POOL} raw --type=block size=8MiB"
    ))?;
    let devices = format!(
        r#"eth0 = {{ type = "nic", network = "{NETWORK}" }}, raw = {{ type = "disk", pool = "{POOL}", source = "raw" }}"#
    );
    let more =
        format!("{VOLUME}root_disk = {{ keep = false }}\nsecrets_wo = {{ TOKEN = \"{SECRET}\" }}");
    let apply = |is_strict: bool, image: &str, health: &str| {
        let provider = site.block().replace(
            crate::scenarios::NOT_STRICT,
            &format!("  strict = {is_strict}\n"),
        );
        site.workspace
            .main(&(provider + &quick_agent() + &machine(image, &devices, health, &more)))?;
        site.workspace.apply()
    };
    let health = r#"check = { exec = { command = ["true"] } }, on_failure = "restart""#;
    apply(true, "vm1", health)?
        .succeeded()?
        .says("get no environment variables")?
        .says_not("shows no mount")?
        .says_not("don't reach")?;
    let strings = site.incus("exec box-g0 -- strings /sys/firmware/dmi/tables/DMI")?;
    ensure!(
        strings.contains(&format!("io.systemd.credential:TOKEN={SECRET}")),
        "the guest has no credential"
    );
    let arguments =
        std::fs::read_to_string(format!("/proc/{}/cmdline", site.observer.pid("box-g0")?))?;
    ensure!(
        arguments.contains("smbios") && !arguments.contains(SECRET),
        "QEMU has the secret as an argument"
    );

    restarts_after_panic(&site)?;

    let health = r#"healthy_deadline = "20s""#;
    apply(true, "blank", health)?
        .failed()?
        .says("may not have booted")?;
    let kept = site.observer.only_workload("box")?;
    ensure!(kept.name == "box-g0" && kept.is_running(), "{kept:?}");
    apply(false, "blank", health)?
        .succeeded()?
        .says_all(&["has no health check", "may not have booted"])
        .map(drop)
}

fn restarts_after_panic(site: &Site) -> Result<()> {
    site.wait_until_settled()?;
    let started_at =
        || Ok::<_, anyhow::Error>(site.observer.instance("box-g0")?["last_used_at"].take());
    let first_start = started_at()?;
    let panic = serde_json::json!({ "command": ["sh", "-c", "sync; sleep 1; echo c >/proc/sysrq-trigger"] });
    site.observer
        .request("POST", "/1.0/instances/box-g0/exec", Some(&panic))?;
    let panicked = std::time::Instant::now();
    site.until("the agent restarts the machine", || {
        Ok(started_at()? != first_start)
    })?;
    eprintln!(
        "the restart came {:.0?} after the panic",
        panicked.elapsed()
    );
    site.wait_until_settled()
}

pub(super) fn without_agent(context: &Context) -> Result<()> {
    let mut site = Site::empty(context, Lab::up_with_guests("appliance", 1, &["box1"])?)?;
    let _server = site.lab.bridge_to_lan()?;
    site.workspace.inside(site.lab.operator()?);
    let card = format!(
        r#"eth0 = {{ type = "nic", nictype = "bridged", parent = "{}" }}"#,
        Lab::LAN_BRIDGE
    );
    let declare = |address: &str| {
        let health = format!(r#"check = {{ http = {{ port = 80 }} }}, address = "{address}""#);
        site.deploy(&(quick_agent() + &machine("box1", &card, &health, VOLUME)))
    };
    declare(Lab::LAN_GUEST)?.says_all(&["shows no mount at /data", "cloud-init:config"])?;
    site.wait_until_settled()?;
    let log = site.ctl("logs box")?;
    ensure!(
        log.contains("box1 has booted") && !log.contains("\x1b[2J"),
        "{log:?}"
    );

    // The agent follows a new address, and the machine stays.
    let member = site.lab.first().address();
    declare(member)?;
    site.reports(&format!("http://{member}:80/"))?;
    ensure!(site.observer.only_workload("box")?.name == "box-g0");
    Ok(())
}

pub(super) fn without_qemu(context: &Context) -> Result<()> {
    let site = Site::empty(context, Lab::up_with("no-qemu", 2, Incus::V7)?)?;
    site.lab.give_guests(&["blank"])?;
    site.declare(&machine("blank", "", "", ""))?
        .apply_fails_with("No member can run virtual machines")?;
    ensure!(site.observer.workloads("box")?.is_empty());
    Ok(())
}
