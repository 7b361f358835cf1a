//! Tests of an IncusOS machine that joins a cluster: waits, requests, and cleanup after failed attempts.

use reconcile::error::{Error, StepError};
use reconcile::member::Attempts;
use reconcile::member::pass::PassOutcome;
use serde_json::{Value, json};
use simulator::server::{JoinStage, System};

use crate::direct::{add_pool, tokens};
use crate::testbed::Testbed;

/// The write requests of a join, in order.
const JOIN: [&str; 2] = ["a: POST /1.0/cluster/members", "b: PUT /1.0/cluster"];

/// The join waits until IncusOS has applied the whole seed, even if the machine already trusts the provider.
#[tokio::test(start_paused = true)]
async fn a_machine_that_is_still_applying_its_seed_is_waited_for() {
    for application in ["incus", "incus-lts-7.0"] {
        let testbed = Testbed::with_cluster(&["a", "b"]).await;
        let system = |initialized| System::IncusOs {
            application,
            initialized,
        };
        // IncusOS may not list its Incus application yet. Such a machine must not be mistaken for plain Linux.
        let unlisted = System::IncusOs {
            application: "unlisted",
            initialized: true,
        };
        for state in [unlisted, system(false), system(false)] {
            testbed["b"].host().system = state;
            let told = testbed.describe_pass(&testbed.joiner("b")).await;
            assert_eq!(
                told, "initializing: the machine is still applying its seed",
                "{application}"
            );
        }
        assert_eq!(testbed.writes(), [""; 0], "{application}");
        testbed["b"].host().system = system(true);
        assert_eq!(
            testbed.describe_pass(&testbed.joiner("b")).await,
            "joined",
            "{application}"
        );
    }
}

/// The join request's `member_config` holds only the pool's `source`. The volumes are created after the join.
#[tokio::test(start_paused = true)]
async fn a_join_sets_the_pool_source_and_then_creates_the_daemon_volumes() {
    let testbed = Testbed::with_cluster(&["a", "b"]).await;
    assert_eq!(testbed.describe_pass(&testbed.joiner("b")).await, "joined");
    let volume = "a: POST /1.0/storage-pools/local/volumes/custom?target=b";
    let keys = "a: PATCH /1.0?target=b";
    assert_eq!(
        testbed.writes(),
        [
            JOIN[0],
            JOIN[1],
            "a: PATCH /1.0/storage-pools/local",
            volume,
            volume,
            volume,
            keys
        ]
    );

    let mut join = testbed.body(JOIN[1]);
    assert_ne!(join["cluster_token"].take(), Value::Null);
    let expected = json!({
        "server_name": "b",
        "enabled": true,
        "server_address": testbed["b"].address,
        "cluster_address": testbed["a"].address,
        "cluster_certificate": testbed["a"].certificate().pem,
        "cluster_token": null,
        "member_config": [
            { "entity": "storage-pool", "name": "local", "key": "source", "value": "local/incus" },
        ],
    });
    assert_eq!(join, expected);
    let expected = json!({ "config": {
        "storage.backups_volume": "local/backups",
        "storage.images_volume": "local/images",
        "storage.logs_volume": "local/logs",
    } });
    assert_eq!(testbed.body(keys), expected);
}

/// A machine without IncusOS needs neither a pool source nor daemon volumes. The test covers Incus 6 and 7, because
/// they answer differently when the provider asks whether the machine runs IncusOS.
#[tokio::test(start_paused = true)]
async fn a_plain_linux_machine_joins_without_incusos_defaults() {
    for version in ["7.0.1", "6.0.6"] {
        let testbed = Testbed::with_cluster(&["a", "b"]).await;
        for name in ["a", "b"] {
            let mut host = testbed[name].host();
            (host.system, host.version) = (System::Linux, version);
        }
        assert_eq!(testbed.describe_pass(&testbed.joiner("b")).await, "joined");
        assert_eq!(testbed.writes(), JOIN);
        assert_eq!(testbed.body(JOIN[1])["member_config"], json!([]));
    }
}

/// Before each retry, the provider deletes what the failed join left on the machine, including the pool's ZFS dataset.
#[tokio::test(start_paused = true)]
async fn leftovers_of_a_failed_join_are_deleted_before_the_retry() {
    let testbed = Testbed::with_cluster(&["a", "b"]).await;
    testbed["b"].host().join_fails_at = Some(JoinStage::Acceptance);
    let told = testbed.describe_pass(&testbed.joiner("b")).await;
    assert!(
        told.starts_with("refused: joining has failed 3 times")
            && told.ends_with("Address is in use"),
        "{told}"
    );
    let certificate = testbed["b"].certificate().fingerprint;
    let distrust = format!("a: DELETE /1.0/certificates/{certificate}");
    let clean = [
        &distrust,
        "b: DELETE /1.0/networks/incusbr0?project=default",
        "b: DELETE /1.0/storage-pools/local",
    ];
    let once = [&JOIN[..], &clean].concat();
    assert_eq!(testbed.writes(), once.repeat(3));

    // A new process has no record of the failed joins. It detects them because `cluster.https_address` is set on `b`.
    testbed["b"].host().join_fails_at = None;
    assert_eq!(testbed.describe_pass(&testbed.joiner("b")).await, "joined");
    assert_eq!(
        Vec::from_iter(&testbed["b"].host().datasets),
        ["local/incus"]
    );
    assert!(tokens(&testbed["a"]).is_empty());
}

/// Imitates a process that was killed after a failed join, before it could delete the pool that the join left behind.
#[tokio::test(start_paused = true)]
async fn leftovers_of_another_process_are_deleted_before_the_join() {
    let testbed = Testbed::with_cluster(&["a", "b"]).await;
    testbed["b"]
        .host()
        .set("cluster.https_address", &testbed["b"].address);
    add_pool(&testbed["b"], "local");
    assert_eq!(testbed.describe_pass(&testbed.joiner("b")).await, "joined");
    assert_eq!(
        testbed.writes()[..3],
        ["b: DELETE /1.0/storage-pools/local", JOIN[0], JOIN[1]]
    );
}

/// A different machine takes over the address of `b` after the pass has inspected `b`. The new machine must get no
/// join request, whether or not `server_fingerprint` is set.
#[tokio::test(start_paused = true)]
async fn a_machine_that_was_swapped_after_the_read_gets_no_token() {
    for is_pinned in [true, false] {
        let testbed = Testbed::with_cluster(&["a", "b"]).await;
        let certificate = testbed["b"].certificate().fingerprint;
        let mut joiner = testbed.joiner("b");
        joiner.server_fingerprint = is_pinned.then_some(certificate);
        // The pass lists the cluster's certificates after it has read the machine, and shortly before the join.
        testbed.after("a: GET /1.0/certificates", "b", |machine| {
            machine.reinstall();
            add_pool(machine, "local");
        });
        let seen = testbed.pass(&joiner).await;
        assert!(
            matches!(seen, Err(Error::Member(StepError::JoinNotBegun { .. }))),
            "{seen:?}"
        );
        let told = testbed.describe_pass(&joiner).await;
        if is_pinned {
            assert!(
                told.starts_with("refused: the machine shows certificate"),
                "{told}"
            )
        } else {
            assert!(
                told.contains("is not empty, and a join would delete storage pool local"),
                "{told}"
            )
        }
        assert_eq!(testbed.writes(), [""; 0]);
    }
}

/// A failed token request is an error, but never counts towards the limit of join attempts.
#[tokio::test(start_paused = true)]
async fn a_failed_token_request_is_not_a_join_attempt() {
    let testbed = Testbed::with_cluster(&["a", "b"]).await;
    testbed["a"].host().creates_tokens = false;
    let (joiner, mut attempts) = (testbed.joiner("b"), Attempts::default());
    for _ in 0..4 {
        let pass = testbed.pass_after(&joiner, &mut attempts).await;
        assert!(
            matches!(pass, Err(Error::Member(StepError::JoinNotBegun { .. }))),
            "{pass:?}"
        );
    }
    assert_eq!(testbed.writes(), [JOIN[0]; 4]);
    testbed["a"].host().creates_tokens = true;
    let pass = testbed.pass_after(&joiner, &mut attempts).await;
    assert!(matches!(pass, Ok(PassOutcome::Settled { .. })), "{pass:?}");
}
