//! Checks that the simulator behaves like a real cluster, by sending both the same requests. Tests that run on the
//! simulator are only meaningful if these checks pass.

use std::fmt::Write as _;
use std::sync::Arc;
use std::thread;

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::{Value, json};

use crate::alike::{ComparedServer, exchanges};
use crate::lab::{Incus, Lab, POOL, VERSION_1};
use crate::listener::EventListener;
use crate::observer::Observer;
use crate::scenario::{Context, Scenario, Tier};
use crate::simulator::Simulator;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "the_simulator_answers_as_incus_does",
        proves: "Every kind of request that apps need, and every refusal of it, has the same answer from the simulator \
                 as from a real cluster, field by field.",
        group: "simulator",
        needs: &[],
        seconds: 20,
        tier: Tier::Test,
        run: alike,
    },
    Scenario {
        name: "the_simulator_loses_the_updates_that_incus_loses",
        proves: "Of parallel creations of a profile exactly one succeeds, and parallel patches lose updates, at the \
                 simulator as at a real cluster.",
        group: "simulator",
        needs: &[],
        seconds: 10,
        tier: Tier::Test,
        run: races,
    },
    Scenario {
        name: "the_simulator_sends_the_events_of_incus",
        proves: "The simulator and a real cluster send the same lifecycle events for an instance, in the same order.",
        group: "simulator",
        needs: &[],
        seconds: 10,
        tier: Tier::Test,
        run: events,
    },
];

/// Returns a cluster with Incus 6.0, the release that the simulator imitates.
fn cluster(context: &Context) -> Result<Arc<Lab>> {
    match Incus::chosen()? {
        Incus::V6 => context.cluster(),
        Incus::V7 | Incus::Os | Incus::Vms => Lab::up_with("alike", 3, Incus::V6).map(Arc::new),
    }
}

fn alike(context: &Context) -> Result<()> {
    // The exchanges list forwards and other objects of the whole cluster, which other scenarios change.
    let lab = Lab::up_with("exchanges", 3, Incus::V6)?;
    let simulator = Simulator::start(context, "alike", &["--members", "3"])?;
    let (mut real, mut simulated) = (
        ComparedServer::new(lab.observer())?,
        ComparedServer::new(simulator.observer())?,
    );
    let mut wrong = String::new();
    for exchange in exchanges()? {
        let asking = || format!("{} ({})", exchange.request, exchange.about);
        let one = real.ask(&exchange).with_context(asking)?;
        let other = simulated.ask(&exchange).with_context(asking)?;
        let mut found = exchange.differences(&one, &other);
        for (side, answer) in [("Incus", &one), ("the simulator", &other)] {
            let missing = exchange.missing(answer);
            found.extend(missing.map(|at| format!("{side}: {at}")));
        }
        if !found.is_empty() {
            let _ = writeln!(wrong, "{}\n  {}", asking(), found.join("\n  "));
        }
    }
    ensure!(wrong.is_empty(), "the two differ:\n{wrong}");
    Ok(())
}

/// The number of concurrent writers: enough that one overwrites another's update. In our runs, even 12 always sufficed.
const WRITERS: usize = 20;

fn races(context: &Context) -> Result<()> {
    let lab = cluster(context)?;
    let simulator = Simulator::start(context, "races", &["--latency", "20ms"])?;
    for (side, observer) in [
        ("Incus", lab.observer()),
        ("the simulator", simulator.observer()),
    ] {
        race(&observer).with_context(|| format!("at {side}"))?;
    }
    Ok(())
}

fn race(observer: &Observer) -> Result<()> {
    const PROFILE: &str = "/1.0/profiles/raced";
    let create = json!({ "name": "raced", "config": {} });
    let statuses = at_once(|_| status(observer, "POST", "/1.0/profiles", &create))?;
    let made = statuses.iter().filter(|status| **status == 201).count();
    ensure!(
        made == 1,
        "{made} of {WRITERS} creations succeeded: {statuses:?}"
    );
    let patch = |writer| {
        let body = json!({ "config": { format!("user.{writer}"): "1" } });
        status(observer, "PATCH", PROFILE, &body)
    };
    let statuses = at_once(patch)?;
    let kept = observer.get(PROFILE)?["config"]
        .as_object()
        .map(|keys| keys.len());
    let written = statuses.iter().filter(|status| **status == 200).count();
    observer.request("DELETE", PROFILE, None)?;
    ensure!(
        kept.is_some_and(|kept| kept < written),
        "expected lost updates, but {kept:?} of {written} acknowledged patches were kept"
    );
    Ok(())
}

fn status(observer: &Observer, method: &str, path: &str, body: &Value) -> Result<u16> {
    let headers = [("Content-Type", "application/json")];
    let (status, _) = observer.exchange(method, path, &headers, body.to_string().as_bytes())?;
    Ok(status)
}

fn at_once(send: impl Fn(usize) -> Result<u16> + Sync) -> Result<Vec<u16>> {
    thread::scope(|scope| {
        let send = &send;
        let threads: Vec<_> = (0..WRITERS)
            .map(|writer| scope.spawn(move || send(writer)))
            .collect();
        let answers = threads.into_iter().map(|thread| thread.join());
        answers
            .map(|status| status.map_err(|_| anyhow!("a writer panicked"))?)
            .collect()
    })
}

fn events(context: &Context) -> Result<()> {
    let lab = cluster(context)?;
    let simulator = Simulator::start(context, "events", &["--latency", "20ms"])?;
    let real = life(&lab.observer()).context("at Incus")?;
    let simulated = life(&simulator.observer()).context("at the simulator")?;
    ensure!(
        real == simulated,
        "Incus sent {real:#?}, and the simulator {simulated:#?}"
    );
    Ok(())
}

/// Creates, uses and deletes an instance in a separate project. Returns the instance's lifecycle events.
fn life(observer: &Observer) -> Result<Vec<String>> {
    let features = ["images", "networks", "profiles", "storage.volumes"];
    let features = features.map(|one| (format!("features.{one}"), json!("false")));
    let config: serde_json::Map<String, Value> = features.into_iter().collect();
    let project = json!({ "name": "told", "config": config });
    observer.request("POST", "/1.0/projects", Some(&project))?;
    let path = "/1.0/events?type=lifecycle&project=told";
    let mut listener = EventListener::start(observer.socket(), path)?;
    let instance = json!({
        "name": "one", "source": { "type": "image", "alias": VERSION_1 }, "start": true,
        "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
    });
    let state = |action, force| json!({ "action": action, "force": force, "timeout": 30 });
    for (method, path, body) in [
        ("POST", "?target=m2&", Some(instance)),
        (
            "PATCH",
            "/one?",
            Some(json!({ "config": { "user.k": "v" } })),
        ),
        ("PUT", "/one/state?", Some(state("stop", false))),
        ("PUT", "/one/state?", Some(state("start", false))),
        ("PUT", "/one/state?", Some(state("freeze", false))),
        ("PUT", "/one/state?", Some(state("unfreeze", false))),
        ("PUT", "/one/state?", Some(state("stop", true))),
        ("POST", "/one?", Some(json!({ "name": "other" }))),
        ("DELETE", "/other?", None),
    ] {
        let path = format!("/1.0/instances{path}project=told");
        observer.request_and_wait(method, &path, body.as_ref())?;
    }
    observer.request("DELETE", "/1.0/projects/told", None)?;
    let mut told = Vec::new();
    loop {
        let event = listener.next_event()?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let metadata = &event["metadata"];
        let action = text(&metadata["action"]);
        told.push(format!(
            "{} {action} {} {} on {} in {}",
            text(&event["type"]),
            text(&metadata["source"]),
            text(&metadata["name"]),
            text(&event["location"]),
            text(&event["project"]),
        ));
        if action == "instance-deleted" {
            return Ok(told);
        }
    }
}
