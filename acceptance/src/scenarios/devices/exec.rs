//! Tests `homelabctl device exec`.

use anyhow::{Result, ensure};
use serde_json::json;

use super::fleet::{Fleet, NO_RESYNC, TIMEOUT, password};
use crate::process::wait_until;
use crate::scenario::Context;

pub(super) fn run(context: &Context) -> Result<()> {
    let mut fleet = Fleet::up(context, "dev-exec")?;
    let touch = "homelabctl device exec pi -- touch /run/refused";
    fleet.shell(touch)?.failed()?.says("device pi is offline")?;
    fleet.start_agent(NO_RESYNC)?;
    wait_for_answer(&fleet, touch, "it doesn't allow commands")?;
    fleet.kill_agent()?;
    fleet.start_agent_with(json!({ "allow_exec": true }))?;
    wait_for_answer(&fleet, "homelabctl device exec pi -- echo ready", "ready\n")?;
    let as_device = format!(
        "HOMELAB_NATS_USER=device-pi HOMELAB_NATS_PASSWORD={} {touch}",
        password("pi")
    );
    fleet
        .shell(&as_device)?
        .failed()?
        .says("the user device-pi may not run commands")?;

    let streams = r#"homelabctl device exec pi -- sh -c 'printf "%s\377" "$0"; echo err >&2; exit 3' 'a b;$x' >out 2>err || echo "code $?"
                     printf 'a b;$x\377' | cmp - out; echo err | cmp - err"#;
    fleet.shell(streams)?.succeeded()?.says("code 3")?;
    fleet
        .shell("homelabctl device exec pi -- missing || echo \"code $?\"")?
        .says_all(&["missing: No such file", "code 127"])?;
    let flood = r#"homelabctl device exec pi -- sh -c 'head -c 9000000 /dev/zero | tr "\0" "\377" | tee /dev/stderr' 2>err | wc -c; grep -a cut err"#;
    fleet.shell(flood)?.says_all(&[
        "65536",
        "stdout was cut after 64 KiB",
        "stderr was cut after 64 KiB",
    ])?;

    let slow = "homelabctl device exec pi --timeout 3s -- sh -c 'echo begun; sleep 777 & sleep 777' || echo \"code $?\"";
    fleet
        .shell(slow)?
        .says_all(&["begun", "has killed the command after 3s", "code 124"])?;
    wait_until("the command's processes are gone", TIMEOUT, || {
        Ok(!fleet
            .device
            .shell("cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' '")?
            .contains("sleep 777"))
    })?;

    let gate = fleet.device.folder().join("gate").display().to_string();
    let busy = format!(
        "homelabctl device exec pi --timeout 2m -- sh -c 'touch {gate}; while [ -e {gate} ]; do sleep 0.1; done' &
         until [ -e {gate} ]; do sleep 0.1; done; {touch} || true; rm {gate}; wait"
    );
    fleet.shell(&busy)?.says("another command is running")?;
    let late = json!({ "command": ["touch", "/run/refused"], "timeout": 1000, "expires": 1 });
    let answer = fleet
        .admin()?
        .request("homelab.exec.pi", &late.to_string())?
        .json();
    ensure!(answer.to_string().contains("too late"), "{answer}");
    expect_no_right_from_a_reply_subject(&fleet)?;
    fleet.device.shell("test ! -e /run/refused").map(drop)
}

fn expect_no_right_from_a_reply_subject(fleet: &Fleet) -> Result<()> {
    let mut shed = fleet.nats()?.connect("device-shed", &password("shed"))?;
    shed.subscribe("homelab.ping.shed")?;
    shed.publish("homelab.ping.shed", "homelab.exec.pi", "")?;
    shed.receive()?;
    let answer = shed.request("homelab.exec.pi", "");
    ensure!(
        answer.is_err_and(|error| error.to_string().contains("Permissions Violation")),
        "device shed may send commands to device pi"
    );
    Ok(())
}

fn wait_for_answer(fleet: &Fleet, command: &str, part: &str) -> Result<()> {
    wait_until(&format!("the device answers {part}"), TIMEOUT, || {
        Ok(fleet.shell(command)?.output.contains(part))
    })
}
