//! Tests that a member stays in the cluster if its removal is cancelled, or if another apply changes the member.

use std::time::Duration;

use domain_fleet::member::{MemberSpec, OnDestroy};
use domain_machines::member::removal::Refusal;
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::image::{Image, ImageReference};
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::error::{Error, StepError, StoreError};
use reconcile::member::pass::{self, RemovalOutcome};
use reconcile::member::{self, Attempts, Call, Changes, MemberError, Tombstone};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::direct::{add_entry, ask, entries};
use crate::testbed::{OWNER, Testbed};

async fn remove(
    testbed: &Testbed,
    spec: &MemberSpec,
    stop: &CancellationToken,
) -> Result<RemovalOutcome, Error> {
    let (changes, mut attempts) = (Changes::new(), Attempts::default());
    let mut grave = Tombstone::new(spec, Some(OWNER.to_owned()));
    let applied = OnDestroy::default();
    let cluster = testbed.cluster();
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
    let (testbed, joiner) = Testbed::with_joined_member().await;
    let (before, writes) = (entries(&testbed["a"]), testbed.writes());
    let stop = CancellationToken::new();
    stop.cancel();
    let stopped = remove(&testbed, &joiner, &stop).await;
    assert!(
        matches!(stopped, Err(Error::Member(StepError::MemberStopped { .. }))),
        "{stopped:?}"
    );
    assert_eq!(entries(&testbed["a"]), before);
    assert_eq!(testbed.writes(), writes);
}

/// A removal stops if another apply publishes a newer revision of the member in the meantime.
#[tokio::test(start_paused = true)]
async fn a_removal_that_was_overtaken_takes_no_further_step() {
    let (testbed, joiner) = Testbed::with_joined_member().await;
    let before = testbed.writes().len();
    testbed.after("a: PATCH /1.0?target=b", "a", |machine| {
        add_entry(machine, "member.b.r3")
    });
    let overtaken = remove(&testbed, &joiner, &CancellationToken::new()).await;
    assert!(
        matches!(overtaken, Err(Error::Store(StoreError::Overtaken { .. }))),
        "{overtaken:?}"
    );
    assert_eq!(testbed.writes()[before..], ["a: PATCH /1.0?target=b"]);
}

/// The agent app names one member as its `primary`. Removing that member would leave no agent that is allowed to act.
#[tokio::test(start_paused = true)]
async fn the_primary_of_the_agent_is_not_removed() {
    let (testbed, joiner) = Testbed::with_joined_member().await;
    let image = Image::local(ImageReference::Alias("agent".to_owned()));
    let mut agent = AppSpec::new("agent", AppType::Agent, Replicas::PerNode, image);
    agent.primary = Some("b".to_owned());
    let config = json!({ "user.homelab-ops.spec": json!(agent).to_string() });
    let entry = json!({ "name": "app.agent.r1", "config": config });
    ask(&testbed["a"], "POST /1.0/profiles?project=homelab", &entry);
    let (writes, deadline) = (
        testbed.writes(),
        Deadline::new(CancellationToken::new(), Duration::from_secs(60)),
    );
    let call = Call {
        context: Context::new(&testbed.cluster(), &deadline),
        changes: &Changes::new(),
        on_wait: &|_| {},
    };
    let removed = Box::pin(member::remove(
        &call,
        &joiner,
        Some(OWNER.to_owned()),
        OnDestroy::default(),
    ))
    .await;
    assert!(
        matches!(removed, Err(MemberError::Stays(Refusal::Primary))),
        "{removed:?}"
    );
    assert_eq!(testbed.writes(), writes);
}
