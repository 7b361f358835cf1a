//! Measures the time and the allocations of the rollout decisions for ten thousand workloads (`make bench`). For
//! comparison, it also measures cloning the observation and the rollout record.
#![expect(
    clippy::print_stdout,
    clippy::disallowed_macros,
    clippy::disallowed_methods,
    reason = "the benchmark measures time and prints its results"
)]

use std::alloc::System;
use std::hint::black_box;
use std::time::Duration;

use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use domain_fleet::observation::{ListedInstance, of_app};
use domain_workloads::rollout::{Inputs, Next, decide, to_probe};

#[path = "../tests/growth/world.rs"]
mod world;

use world::{App, NOW, Stage};

#[global_allocator]
static MEMORY: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The kernel counts CPU time in steps of several milliseconds, so a measurement must span many steps.
const MIN_MEASURE_TIME: Duration = Duration::from_millis(300);

/// The number of runs between two reads of the CPU clock. Reading it after each run would distort the measurement.
const RUNS: u32 = 8;

fn main() {
    for (apps, replicas) in [(10, 999), (100, 100)] {
        for stage in [Stage::Converged, Stage::Middle] {
            let apps: Vec<App> = (0..apps)
                .map(|number| App::new(number, replicas, stage))
                .collect();
            print_decide_cost(&apps, stage);
            if stage == Stage::Converged {
                print_observe_cost(&apps);
            }
        }
    }
    let [few, many] = [99, 990].map(|replicas| {
        let app = App::new(0, replicas, Stage::Middle);
        per_workload(cost(|| drop(decided(&app))), std::slice::from_ref(&app))
    });
    println!(
        "  of one app, for each workload: 990 replicas over 99 take {:.2} of the time (a square: 10)",
        many / few
    );
}

fn decided(app: &App) -> domain_workloads::rollout::Decision {
    decide(&Inputs::new(
        &app.spec,
        &app.observation,
        &app.rollout_record,
        NOW,
    ))
}

/// Prints the cost of one decision for each app.
fn print_decide_cost(apps: &[App], stage: Stage) {
    let every = |act: &dyn Fn(&App)| cost(|| apps.iter().for_each(act));
    let decide = every(&|app| drop(black_box(decided(app))));
    let probe = every(&|app| {
        black_box(to_probe(&Inputs::new(
            &app.spec,
            &app.observation,
            &app.rollout_record,
            NOW,
        )));
    });
    let walk = every(&|app| {
        drop(black_box((
            app.observation.clone(),
            app.rollout_record.clone(),
        )))
    });
    let observe = every(&|app| {
        let name = &app.spec.name;
        drop(black_box(of_app(
            name,
            &app.seen,
            &app.members,
            &app.rollout_record,
        )));
    });
    let ends = apps.iter().map(|app| decided(app).next);
    let converged = ends.filter(|next| *next == Next::Converged).count();
    assert_eq!(converged == apps.len(), stage == Stage::Converged);
    println!(
        "  {:>3} apps of {:>3}, {}: {:.2} µs and {:.1} allocations for each workload, {:.2} of a copy of what is seen and \
         recorded ({:.1} allocations); choosing whom to probe {:.2}, observing {:.2} of it",
        apps.len(),
        apps[0].replicas,
        match stage {
            Stage::Converged => "converged",
            Stage::Middle => "half-way  ",
        },
        per_workload(decide, apps),
        allocations(decide, apps),
        decide.time.as_secs_f64() / walk.time.as_secs_f64(),
        allocations(walk, apps),
        probe.time.as_secs_f64() / walk.time.as_secs_f64(),
        observe.time.as_secs_f64() / walk.time.as_secs_f64(),
    );
}

/// Prints the cost of a refresh, in which each app picks its workloads from the list of all instances.
fn print_observe_cost(apps: &[App]) {
    let all: Vec<ListedInstance> = apps.iter().flat_map(|app| app.seen.clone()).collect();
    let read = cost(|| {
        for app in apps {
            let name = &app.spec.name;
            drop(black_box(of_app(
                name,
                &all,
                &app.members,
                &app.rollout_record,
            )));
        }
    });
    let copy = cost(|| drop(black_box(all.clone())));
    println!(
        "  {:>3} apps of {:>3} find theirs among all: {:.2} of a copy of the list",
        apps.len(),
        apps[0].replicas,
        read.time.as_secs_f64() / copy.time.as_secs_f64(),
    );
}

#[derive(Clone, Copy)]
struct Cost {
    time: Duration,
    allocations: usize,
}

/// Returns the mean time of many runs, and the allocations of one run.
fn cost(mut work: impl FnMut()) -> Cost {
    let memory = Region::new(MEMORY);
    work();
    let allocations = memory.change().allocations;
    let before = cpu_time();
    let (mut runs, mut time) = (0, Duration::ZERO);
    // Without a CPU clock, `time` stays zero, so `runs` needs a limit too.
    while time < MIN_MEASURE_TIME && runs < 10_000 {
        (0..RUNS).for_each(|_| work());
        runs += RUNS;
        time = cpu_time().saturating_sub(before);
    }
    Cost {
        time: time / runs,
        allocations,
    }
}

/// Returns this thread's CPU time. Unlike wall time, it doesn't depend on the machine's load.
fn cpu_time() -> Duration {
    let told = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    let nanoseconds = told.split(' ').next().and_then(|text| text.parse().ok());
    Duration::from_nanos(nanoseconds.unwrap_or(0))
}

fn workloads(apps: &[App]) -> f64 {
    f64::from(apps.iter().map(|app| app.replicas).sum::<u32>())
}

/// Returns the time per workload in microseconds.
fn per_workload(cost: Cost, apps: &[App]) -> f64 {
    cost.time.as_secs_f64() * 1e6 / workloads(apps)
}

fn allocations(cost: Cost, apps: &[App]) -> f64 {
    cost.allocations as f64 / workloads(apps)
}
