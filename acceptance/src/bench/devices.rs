//! Measures an idle device, and times an apply of one app for 100 and for 1,000 simulated devices.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::{median, ratio};
use crate::lab::NatsClient;
use crate::process::read_number;
use crate::scenario::Context;
use crate::scenarios::devices::fleet::{Fleet, PI, image};

const DEFAULT_RESYNC: Duration = Duration::from_secs(60);
const IDLE_MINUTES: u32 = 3;

pub(super) fn run(context: &Context) -> Result<()> {
    idle(context)?;
    let (few, many) = (publish(context, 100)?, publish(context, 1000)?);
    println!(
        "an app for 1,000 devices  {:.2} s, {:.1} times the {:.2} s for 100 (aim: at most 12)",
        many.as_secs_f64(),
        ratio(many, few),
        few.as_secs_f64()
    );
    Ok(())
}

fn idle(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "bench-idle", DEFAULT_RESYNC)?;
    let pid = fleet.agent_pid()?;
    let measure = || -> Result<(u64, u64)> {
        let nanoseconds = read_number(&format!("/proc/{pid}/schedstat"), "")?;
        Ok((fleet.nats()?.messages_from("device-pi")?, nanoseconds))
    };
    // The window begins and ends between two snapshots.
    thread::sleep(DEFAULT_RESYNC / 4);
    let (before, window) = (measure()?, Duration::from_secs(60) * IDLE_MINUTES);
    thread::sleep(window);
    let after = measure()?;
    println!(
        "an idle device with one app  {:.1} requests a minute, {:.3} % of a core, {:.1} MiB at most (aims: 2, 1 %, 20 MiB)",
        (after.0 - before.0) as f64 / f64::from(IDLE_MINUTES),
        100.0 * ratio(Duration::from_nanos(after.1 - before.1), window),
        read_number(&format!("/proc/{pid}/status"), "VmHWM:")? as f64 / 1024.0
    );
    println!(
        "Podman's starts for it  about {:.2} % of a core",
        100.0 * ratio(podman_start(&fleet)?, DEFAULT_RESYNC / 2)
    );
    Ok(())
}

/// Returns the processor time of a Podman that starts and lists the containers. Under systemd, an idle Podman exits, so
/// each pass starts it again. The lab has no systemd.
fn podman_start(fleet: &Fleet) -> Result<Duration> {
    const RUNS: u32 = 20;
    // These two fields are the user and system time of the shell's children, in hundredths of a second.
    let ticks = fleet.device.shell(&format!(
        "for _ in $(seq {RUNS}); do podman ps --all >/dev/null; done; awk '{{ print $16 + $17 }}' /proc/$$/stat"
    ))?;
    Ok(Duration::from_millis(10) * ticks.parse()? / RUNS)
}

/// Returns the median time of an apply that changes the app, and waits for all devices.
fn publish(context: &Context, count: usize) -> Result<Duration> {
    let fleet = Fleet::up(context, &format!("bench-{count}"))?;
    let mut admin = fleet.admin()?;
    let record = json!({ "owner": "bench", "declaration": {}, "settings": { "labels": { "kind": "simulated" } } }).to_string();
    for number in 0..count {
        admin.request(&format!("$KV.homelab_fleet.device.d{number}"), &record)?;
    }
    // The thread ends with the server.
    thread::spawn(move || simulate(admin));
    let mut times = Vec::new();
    for tag in ["v1", "v2", "v3", "v1", "v2"] {
        fleet.workspace.main(&format!(
            "{PI}resource \"homelab_device_app\" \"web\" {{\n  name = \"web\"\n  placement = {{ labels = {{ kind = \"simulated\" }} }}\n  \
             containers = {{ web = {{ image = {{ reference = {:?} }} }} }}\n}}\n",
            image(tag)
        ))?;
        let since = Instant::now();
        fleet.workspace.apply()?.succeeded()?;
        times.push(since.elapsed());
    }
    let app = fleet.workspace.attributes("homelab_device_app.web")?;
    let serving = app["devices"]
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(_, device)| device["phase"] == "serving")
        .count();
    ensure!(serving == count, "only {serving} of {count} devices serve");
    Ok(median(times))
}

/// Plays all devices on one connection. Each answers pings, reads its document after a change, and reports success.
fn simulate(mut client: NatsClient) -> Result<()> {
    client.subscribe("homelab.*.*")?;
    client.subscribe("simulated.read.*")?;
    loop {
        let message = client.receive()?;
        match Vec::from_iter(message.subject.split('.'))[..] {
            [_, _, "pi"] => client.publish(message.reply.as_deref().unwrap_or("nobody"), "", "")?,
            [_, "ping", _] => client.publish(
                message.reply.as_deref().context("a reply subject")?,
                "",
                r#"{"now": 0}"#,
            )?,
            [_, "changed", device] => {
                let get =
                    format!("$JS.API.DIRECT.GET.KV_homelab_desired.$KV.homelab_desired.{device}");
                client.publish(&get, &format!("simulated.read.{device}"), "")?;
            }
            [_, "read", device] => {
                let header = |name| message.header(name).context(name);
                let stored_at = header("Nats-Time-Stamp")?
                    .parse::<jiff::Timestamp>()?
                    .as_millisecond();
                let revision = json!({ "sequence": header("Nats-Sequence")?.parse::<Value>()?, "stored_at": stored_at });
                let web = json!({ "revision": message.json()["apps"]["web"]["revision"], "phase": "serving" });
                let status = json!({ "revision": revision, "apps": { "web": web } });
                client.publish(
                    &format!("$KV.homelab_status.{device}"),
                    "",
                    &status.to_string(),
                )?;
            }
            _ => {}
        }
    }
}
