//! Tests that the cost of a decision grows linearly with the number of workloads. It counts allocations, which are the
//! same on every machine. Keep this file to one test, because all tests of a binary share the allocator.

use std::alloc::System;
use std::hint::black_box;

use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use domain_fleet::observation::of_app;
use domain_workloads::rollout::{Inputs, decide, has_every_workload, to_probe};

#[path = "growth/world.rs"]
mod world;

use world::{App, NOW, Stage};

#[global_allocator]
static MEMORY: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

fn allocations(act: &dyn Fn(&App), app: &App) -> usize {
    let memory = Region::new(MEMORY);
    act(app);
    memory.change().allocations
}

/// Ten times the replicas need at most ten times the allocations, and only a handful per workload.
#[test]
fn a_workload_costs_as_much_in_a_large_app_as_in_a_small_one() {
    type Act = (&'static str, usize, fn(&App));
    let acts: [Act; 4] = [
        ("deciding", 12, |app| {
            drop(black_box(decide(&Inputs::new(
                &app.spec,
                &app.observation,
                &app.rollout_record,
                NOW,
            ))));
        }),
        ("choosing whom to probe", 4, |app| {
            black_box(to_probe(&Inputs::new(
                &app.spec,
                &app.observation,
                &app.rollout_record,
                NOW,
            )));
        }),
        ("checking for missing workloads", 2, |app| {
            black_box(has_every_workload(&app.spec, &app.observation));
        }),
        ("observing", 16, |app| {
            let (name, seen) = (&app.spec.name, &app.seen);
            drop(black_box(of_app(
                name,
                seen,
                &app.members,
                &app.rollout_record,
            )));
        }),
    ];
    for stage in [Stage::Converged, Stage::Middle] {
        let [small, large] = [99, 990].map(|replicas| App::new(0, replicas, stage));
        for (what, most, act) in &acts {
            let most = most * large.replicas as usize;
            let [few, many] = [&small, &large].map(|app| allocations(act, app));
            assert!(many <= 10 * few, "{what}: {few} allocations grew to {many}");
            assert!(
                many <= most,
                "{what}: {many} allocations, expected at most {most}"
            );
        }
    }
}
