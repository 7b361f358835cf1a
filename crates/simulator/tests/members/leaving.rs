//! Tests that a cancelled or overtaken removal does not remove the member.

use std::time::Duration;

use domain::member::spec::{MemberSpec, OnDestroy};
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::error::Error;
use reconcile::member::pass::{self, RemovalOutcome};
use reconcile::member::{Attempts, Changes, Tombstone};
use tokio_util::sync::CancellationToken;

use crate::fleet::{Fleet, OWNER};
use crate::hand::{add_entry, entries};

async fn remove(
    fleet: &Fleet,
    spec: &MemberSpec,
    stop: &CancellationToken,
) -> Result<RemovalOutcome, Error> {
    let (changes, mut attempts) = (Changes::new(), Attempts::default());
    let mut grave = Tombstone::new(spec, Some(OWNER.to_owned()));
    let applied = OnDestroy::default();
    let cluster = fleet.cluster();
    let ends = Deadline::new(stop.clone(), Duration::from_secs(60));
    pass::remove(
        &Context::new(&cluster, &ends),
        spec,
        &mut grave,
        applied,
        &changes,
        &mut attempts,
    )
    .await
}

/// If `tofu destroy` is cancelled, members whose removal has not started stay unchanged.
#[tokio::test(start_paused = true)]
async fn a_removal_that_is_stopped_before_its_first_step_leaves_no_tombstone() {
    let fleet = Fleet::founded(&["a", "b"]).await;
    let joiner = fleet.joiner("b");
    assert_eq!(fleet.told(&joiner).await, "joined");
    let (before, writes) = (entries(&fleet["a"]), fleet.writes());
    let stop = CancellationToken::new();
    stop.cancel();
    let stopped = remove(&fleet, &joiner, &stop).await;
    assert!(
        matches!(stopped, Err(Error::MemberStopped { .. })),
        "{stopped:?}"
    );
    assert_eq!(entries(&fleet["a"]), before);
    assert_eq!(fleet.writes(), writes);
}

/// Another apply has published a newer revision of the member, so the member stays.
#[tokio::test(start_paused = true)]
async fn a_removal_that_was_overtaken_takes_no_further_step() {
    let fleet = Fleet::founded(&["a", "b"]).await;
    let joiner = fleet.joiner("b");
    assert_eq!(fleet.told(&joiner).await, "joined");
    let before = fleet.writes().len();
    fleet.after("a: PATCH /1.0?target=b", "a", |machine| {
        add_entry(machine, "member.b.r3")
    });
    let overtaken = remove(&fleet, &joiner, &CancellationToken::new()).await;
    assert!(
        matches!(overtaken, Err(Error::Overtaken { .. })),
        "{overtaken:?}"
    );
    assert_eq!(fleet.writes()[before..], ["a: PATCH /1.0?target=b"]);
}
