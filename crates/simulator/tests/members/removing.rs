//! Tests of removing a member that still has instances or volumes, including when the provider is killed midway.

use std::time::Duration;

use domain_fleet::member::OnDestroy;
use domain_machines::member::removal::Refusal;
use domain_spec::app::key;
use reconcile::member::pass::RemovalOutcome;
use serde_json::json;
use tokio::time::sleep;

use crate::direct::{add_instance, add_volume, fields, get, names, volumes};
use crate::invariants::invariant_others_keep_what_they_have;
use crate::random::Random;
use crate::site::{Fault, Site, is_thorough};

/// Tests one removal of member `b`. The bits of `case` set the flags `evacuate` (bit 0) to `dead` (bit 7).
async fn remove(case: u8) {
    let [
        evacuate,
        force,
        movable,
        workload,
        pinned,
        volume,
        busy,
        dead,
    ] = std::array::from_fn(|bit| case >> bit & 1 == 1);
    let mut site = Site::new().await;
    site.settle().await;
    eprintln!("case {case:08b}");
    let (first, machine) = (site.testbed["a"].clone(), site.testbed["b"].clone());
    for (is_there, name, config) in [
        (movable, "web", json!({})),
        (pinned, "db", json!({ "cluster.evacuate": "stop" })),
        (
            workload,
            "agent-b-g0",
            json!({ key::APP: "agent", key::NODE: "b", "cluster.evacuate": "stop" }),
        ),
    ] {
        if is_there {
            add_instance(&machine, name, config).await;
        }
    }
    if volume {
        add_volume(&machine, "data");
    }
    machine.host().holds_logs = busy;
    machine.switch(!dead);

    let (applied, mut random) = (OnDestroy { evacuate, force }, Random::new(case.into()));
    for _ in 0..random.below(4) {
        site.remove(applied, Fault::draw(&mut random)).await;
        // Wait for a running evacuation, which Incus finishes even after the process is killed.
        let tasks = || {
            fields(
                &get(&first, "/operations?recursion=1")["running"],
                &["/class"],
            )
        };
        while tasks() != ["token"] {
            sleep(Duration::from_millis(100)).await;
        }
    }
    let end = site.remove(applied, Fault::None).await;

    invariant_others_keep_what_they_have(&first);
    let is_gone = first.control().members() == ["a", "c"];
    let is_harmless = !pinned && !volume && !busy && !dead && (!movable || evacuate);
    assert_eq!(is_gone, is_harmless || force, "{end:?}");
    assert_eq!(
        is_gone,
        matches!(end, Some(RemovalOutcome::Gone { .. })),
        "{end:?}"
    );
    let left = [names(&first, "instances"), volumes(&first)].concat();
    for (was_there, name) in [(movable, "web"), (pinned, "db"), (volume, "b data")] {
        assert!(
            force || !was_there || left.iter().any(|one| one == name),
            "{name} is lost"
        );
    }
}

/// Tests each obstacle to a removal alone, with each `on_destroy` setting. `make sim` also combines the obstacles.
#[tokio::test(start_paused = true)]
async fn a_removal_ends_and_loses_nothing_without_force() {
    for case in (0..=u8::MAX).filter(|case| is_thorough() || (case >> 2).count_ones() == 1) {
        remove(case).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_removed_machine_joins_again() {
    let mut site = Site::new().await;
    site.settle().await;
    site.testbed["b"].host().holds_logs = true;
    let end = site.remove(OnDestroy::default(), Fault::Twice).await;
    assert!(
        matches!(end, Some(RemovalOutcome::Refused(Refusal::Busy(_)))),
        "{end:?}"
    );

    // The operator restarts the daemon and destroys again.
    site.testbed["b"].host().holds_logs = false;
    site.memory.clear();
    let end = site.remove(OnDestroy::default(), Fault::Twice).await;
    assert!(
        matches!(&end, Some(RemovalOutcome::Gone { warnings }) if warnings.is_empty()),
        "{end:?}"
    );
    assert_eq!(site.testbed["a"].control().members(), ["a", "c"]);
    site.settle().await;
}
