//! Measures the time to create 90 workloads on three members, as one app and as 90 apps. The baseline creates the
//! instances through the raw API, with OpenTofu's parallelism and an explicit member for each.

use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::json;

use super::ratio;
use crate::lab::{Incus, Lab, POOL, VERSION_1};
use crate::observer::Observer;
use crate::proxy::RecordedRequest;
use crate::scenario::Context;
use crate::scenarios::{App, provider};

/// The default number of workloads. The environment variable `WORKLOADS` overrides it.
const WORKLOADS: u32 = 90;
const MEMBERS: usize = 3;
/// The number of parallel requests, which is OpenTofu's default `-parallelism`.
const PARALLELISM: usize = 10;

struct Bench<'a> {
    context: &'a Context,
    lab: &'a Lab,
    workloads: u32,
}

pub(super) fn run(context: &Context) -> Result<()> {
    for (incus, name) in [(Incus::V7, "7.0"), (Incus::V6, "6.0")] {
        println!("Incus {name}");
        run_on(context, incus)?;
    }
    Ok(())
}

fn run_on(context: &Context, incus: Incus) -> Result<()> {
    let workloads = match std::env::var("WORKLOADS") {
        Ok(number) => number.parse().context("WORKLOADS must be a number")?,
        Err(_) => WORKLOADS,
    };
    let by_hand = on_a_new_lab(context, incus, workloads, |bench| {
        bench.time_raw_creates(workloads)
    })?;
    let app = |name: &str, replicas| quick(App::new(name, replicas, VERSION_1));
    let each = (0..workloads).map(|number| app(&format!("many-{number}"), 1));
    for (what, apps, aim) in [
        ("one app", app("many", workloads), "1.6"),
        ("an app each", each.collect(), "1.5"),
    ] {
        on_a_new_lab(context, incus, workloads, |bench| {
            bench.measure(what, &apps, by_hand, aim)
        })?;
    }
    Ok(())
}

/// Runs `measure` on a new lab. Measurements can't share a lab, because each created instance slows Incus down.
fn on_a_new_lab<T>(
    context: &Context,
    incus: Incus,
    workloads: u32,
    measure: impl FnOnce(&Bench<'_>) -> Result<T>,
) -> Result<T> {
    let lab = Lab::up_with("bench-many", MEMBERS, incus)?;
    let bench = Bench {
        context,
        lab: &lab,
        workloads,
    };
    // Warm-up: the first instance on each member has to wait for the image.
    let members = u32::try_from(MEMBERS)?;
    bench.time_raw_creates(members)?;
    bench.in_parallel(members, |observer, one| observer.delete(&raw(one)))?;
    let measured = measure(&bench)?;
    lab.down()?;
    Ok(measured)
}

impl Bench<'_> {
    /// Applies the HCL in `apps` once, and prints how its duration compares with the baseline `by_hand`.
    fn measure(&self, what: &str, apps: &str, by_hand: Duration, aim: &str) -> Result<()> {
        let name = format!("many-{:?}-{}", self.lab.first().incus(), apps.len());
        let (workspace, proxy) = (
            self.context.workspace(&name)?,
            self.context.proxy(&name, self.lab)?,
        );
        let block = provider(&[proxy.endpoint()], "bench-many");
        workspace.main(&format!("{block}{apps}"))?;
        let took = workspace.apply()?.succeeded()?.took;
        let seen = proxy.seen();
        let floor = workspace.expect_empty_plan()?.took;
        let (fewest, most) = self.spread()?;
        let rest = took.saturating_sub(floor);
        println!(
            "{} new, {what:<12} {:.1} s, of which an empty plan takes {:.1} s; the rest is {:.2} of {:.1} s for as many raw \
             creates, {PARALLELISM} at a time (aim: at most {aim}); {fewest} to {most} on a member\n                     {}",
            self.workloads,
            took.as_secs_f64(),
            floor.as_secs_f64(),
            ratio(rest, by_hand),
            by_hand.as_secs_f64(),
            describe_requests(&seen, self.workloads),
        );
        Ok(())
    }

    /// Checks that all workloads run. Returns the workload counts of the emptiest and the fullest member.
    fn spread(&self) -> Result<(usize, usize)> {
        let instances = self.lab.observer().instances("default")?;
        let running = instances.iter().filter(|one| one["status"] == "Running");
        ensure!(
            running.count() == self.workloads as usize,
            "not all workloads are running"
        );
        let on = |name: &str| {
            instances
                .iter()
                .filter(|one| one["location"] == name)
                .count()
        };
        let on: Vec<usize> = self
            .lab
            .members()
            .iter()
            .map(|one| on(one.name()))
            .collect();
        let (fewest, most) = (on.iter().min(), on.iter().max());
        Ok((*fewest.context("a member")?, *most.context("a member")?))
    }

    /// The time to create and start `number` instances, spread over the members.
    fn time_raw_creates(&self, number: u32) -> Result<Duration> {
        let members: Vec<&str> = self.lab.members().iter().map(|one| one.name()).collect();
        let since = Instant::now();
        self.in_parallel(number, |observer, one| {
            let member = members[one as usize % MEMBERS];
            let post = json!({
                "name": raw(one), "type": "container", "start": true, "source": { "type": "image", "alias": VERSION_1 },
                "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
            });
            let path = format!("/1.0/instances?target={member}");
            observer.post(&path, &post)
        })?;
        Ok(since.elapsed())
    }

    fn in_parallel(
        &self,
        number: u32,
        act: impl Fn(&Observer, u32) -> Result<()> + Sync,
    ) -> Result<()> {
        let next = AtomicU32::new(0);
        let hand = || -> Result<()> {
            let observer = self.lab.observer();
            loop {
                match next.fetch_add(1, Ordering::Relaxed) {
                    one if one < number => act(&observer, one)?,
                    _ => return Ok(()),
                }
            }
        };
        thread::scope(|scope| {
            let hands: Vec<_> = (0..PARALLELISM).map(|_| scope.spawn(hand)).collect();
            let mut ends = hands.into_iter().map(|hand| hand.join());
            ends.try_for_each(|end| end.map_err(|_| anyhow!("a worker thread panicked"))?)
        })
    }
}

/// Returns the app's HCL with `min_healthy_time = "0s"`, so that the measured time includes no trial.
fn quick(app: App) -> String {
    let app = App {
        min_healthy_time: "0s",
        ..app
    };
    // A slow machine needs minutes to start 90 containers.
    app.hcl().replace("\"30s\"", "\"5m\"")
}

fn raw(number: u32) -> String {
    format!("raw-{number}")
}

/// Describes how many requests of each kind were sent per workload. The raw API needs two: a create and a wait.
fn describe_requests(seen: &[RecordedRequest], workloads: u32) -> String {
    let kinds = [
        ("lists of instances", "GET", "/1.0/instances?"),
        ("lists of members", "GET", "/1.0/cluster/members"),
        ("lists of profiles", "GET", "/1.0/profiles?"),
        ("looks at an operation", "GET", "/1.0/operations"),
        ("looks at a workload", "GET", "/1.0/instances/"),
        ("creates", "POST", "/1.0/instances"),
        ("stamps", "PATCH", "/1.0/instances"),
        ("records written", "POST", "/1.0/profiles"),
        ("records deleted", "DELETE", "/1.0/profiles"),
    ];
    let each = |number: usize| number as f64 / f64::from(workloads);
    let of_kind = |(what, method, path): &(&str, &str, &str)| {
        let is_one =
            |seen: &&RecordedRequest| seen.method == *method && seen.target.starts_with(path);
        let number = seen.iter().filter(is_one).count();
        format!("{:.1} {what}", each(number))
    };
    let kinds: Vec<String> = kinds.iter().map(of_kind).collect();
    format!(
        "{:.1} requests for each (by hand 2): {}",
        each(seen.len()),
        kinds.join(", ")
    )
}
