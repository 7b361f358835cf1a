//! Tests the settings of an OCI container on Incus 7.0.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::Path;

use anyhow::{Result, ensure};

use super::{expect_output, only_workload};
use crate::lab::{Incus, Lab};
use crate::process::{run, tool};
use crate::scenario::Context;
use crate::scenarios::endpoint;

const SECRET: &str = "first line of the key\nsecond line of the key\n";

/// An entry point that records its arguments and the signal that stops it.
const SCRIPT: &str = r#"#!/bin/sh
printf '[%s]' \"$@\" >/cache/arguments
trap 'echo USR1 >>/media/signals; exit' USR1
while :; do sleep 1 & wait; done
"#;

/// Returns the HCL of an app that uses every container setting. The test expects an image that runs as `nobody`, has a
/// file in `/etc/prometheus`, and has no `/data` folder.
fn app(media: &Path, image: &str, data: &str, (signal, grace): (&str, &str)) -> String {
    let script = SCRIPT.replace('\n', "\\n");
    format!(
        r#"
resource "homelab_app" "tool" {{
  name     = "tool"
  type     = "generic-exclusive"
  replicas = 1
  image    = {{ {image} }}
  health   = {{ check = {{ exec = {{ command = ["test", "-d", "conf d"] }} }}, min_healthy_time = "1s", healthy_deadline = "1m" }}
  workload = {{
    entrypoint        = ["/opt/tool/run"]
    command           = ["it's a $HOME", "", "say \"x\"; *"]
    working_dir       = "/data"
    stop_signal       = "{signal}"
    stop_grace_period = "{grace}"
    shm_size          = "128MiB"
    tmpfs             = {{ "/cache" = {{ size = "8MiB" }} }}
  }}
  volumes = {{
    data   = {{ path = "/data"{data} }}
    config = {{ path = "/etc/prometheus" }}
  }}
  mounts = {{ media = {{ source = {media:?}, path = "/media" }} }}
  files = {{
    "/opt/tool/run"          = {{ content = "{script}", mode = "0755" }}
    "/etc/image-tag"         = {{ content_base64 = "AP8K", mode = "0600", owner = "65534:7" }}
    "/data/conf d/tool.conf" = {{ content = "in a volume" }}
    "/run/secrets/key"       = {{ secret = "KEY" }}
  }}
  secrets_wo         = {{ KEY = {SECRET:?} }}
  secrets_wo_version = 1
  start_without      = ["/prometheus"]
}}
"#
    )
}

pub(super) fn new_owner(context: &Context) -> Result<()> {
    let lab = Lab::up_with("owner", 1, Incus::V7)?;
    lab.connect_default_profile()?;
    let _mirror = lab.mirror()?;
    let mut workspace = context.workspace("owner")?;
    workspace.enter(&lab);
    let image = r#"reference = "prom/prometheus:v2.53.3""#;
    for owner in ["", r#", owner = "65534:473""#] {
        workspace.main(&app(lab.directory(), image, owner, ("SIGUSR1", "1m")))?;
        workspace.apply()?.succeeded()?;
    }
    let observer = lab.observer();
    let workload = only_workload(&observer, "tool")?;
    expect_output(&observer, &workload, "stat -c %u:%g /data", "65534:473")
}

pub(super) fn settings(context: &Context) -> Result<()> {
    let lab = Lab::up_with("container", 1, Incus::V7)?;
    lab.connect_default_profile()?;
    let _mirror = lab.mirror()?;
    let (observer, media) = (lab.observer(), lab.directory().join("media"));
    fs::create_dir(&media)?;
    chown(&media, Some(65534), None)?;
    let mut workspace = context.workspace("container")?;
    workspace.enter(&lab);
    let reference = r#"reference = "prom/prometheus:v2.53.3""#;
    let consent = "start_without      = [\"/prometheus\"]";
    let hcl = app(&media, reference, "", ("SIGUSR1", "1m"));
    workspace.main(&hcl.replace(consent, ""))?;
    workspace.apply_fails_with(r#"loses the data in "/prometheus""#)?;
    workspace.deploy(&hcl)?;

    let first = only_workload(&observer, "tool")?;
    let process = "/proc/$(pidof run)";
    for (command, expected) in [
        ("cat /cache/arguments", r#"[it's a $HOME][][say "x"; *]"#),
        (
            &format!("stat -c %u {process}; readlink {process}/cwd"),
            "65534\n/data",
        ),
        (
            "df -m /dev/shm /cache | awk 'NR>1 {print $1, $2}'",
            "tmpfs 128\ntmpfs 8",
        ),
        (
            "stat -c '%a %u:%g' /etc/image-tag; od -An -tx1 /etc/image-tag",
            "600 65534:7\n 00 ff 0a",
        ),
        ("cat '/data/conf d/tool.conf'", "in a volume"),
        (
            "cat /run/secrets/key; env | grep -c KEY",
            &format!("{SECRET}0"),
        ),
        (
            "stat -c %u:%g /data; cat /etc/prometheus/prometheus.yml",
            "65534:65534\n{}",
        ),
    ] {
        expect_output(&observer, &first, command, expected)?;
    }
    let nic = &observer.get(&format!("/1.0/instances/{first}"))?["devices"]["eth0"];
    ensure!(
        nic["ipv6.address"] == "none",
        "the start waits for DHCPv6: {nic}"
    );

    let alias =
        r#"server = "https://docker.io", protocol = "oci", alias = "prom/prometheus:v2.53.3""#;
    workspace.main(&app(&media, alias, "", ("SIGUSR1", "1m")))?;
    workspace.apply()?.succeeded()?;
    ensure!(
        only_workload(&observer, "tool")? == first,
        "another spelling of the same image started a rollout"
    );

    // Declare SIGWINCH as the stop signal. The app's process ignores it, so the next rollout must kill the workload.
    expect_output(&observer, &first, "chown 65534:9 /data", "")?;
    workspace.main(&app(&media, alias, "", ("SIGWINCH", "1m")))?;
    workspace.apply()?.succeeded()?.says_not("was killed")?;
    let second = only_workload(&observer, "tool")?;
    expect_output(&observer, &second, "stat -c %u:%g /data", "65534:9")?;
    let signals = media.join("signals");
    ensure!(fs::read_to_string(&signals)? == "USR1\n" && fs::metadata(&signals)?.uid() == 65534);

    // Only this rollout has a short grace period. On a busy machine, even a process that exits at once needs more.
    workspace.main(&app(
        &media,
        alias,
        r#", owner = "65534:473""#,
        ("SIGUSR1", "2s"),
    ))?;
    let killed = format!("Workload {second} didn't stop within 2s and was killed");
    workspace.apply()?.succeeded()?.says(&killed)?;
    let third = only_workload(&observer, "tool")?;
    expect_output(
        &observer,
        &third,
        "stat -c %u:%g /data '/data/conf d'",
        "65534:473\n0:0",
    )?;
    let homelabctl = context.programs.homelabctl()?;
    let status = run(
        tool(&homelabctl.to_string_lossy(), &["status", "--endpoint"])
            .arg(endpoint(observer.socket())),
    )?;
    ensure!(
        status.contains(&killed),
        "the status lacks the kill: {status}"
    );
    workspace.expect_empty_plan()?.says_not("loses the data")?;
    ensure!(
        !workspace.state()?.to_string().contains("line of the key"),
        "the state has the secret"
    );
    Ok(())
}
