//! From a machine with IncusOS to a member: what is waited for, what is sent, and what a failed try has left.

use reconcile::error::Error;
use reconcile::member::Attempts;
use reconcile::member::pass::PassOutcome;
use serde_json::{Value, json};
use simulator::server::{JoinStage, System};

use crate::fleet::Fleet;
use crate::hand::{add_pool, tokens};

/// What a join asks of the cluster and of the machine, in its order, until it is a member.
const JOIN: [&str; 2] = ["a: POST /1.0/cluster/members", "b: PUT /1.0/cluster"];

/// Trust alone is not readiness.
#[tokio::test(start_paused = true)]
async fn a_machine_that_is_still_applying_its_seed_is_waited_for() {
    for application in ["incus", "incus-lts-7.0"] {
        let fleet = Fleet::founded(&["a", "b"]).await;
        let system = |initialized| System::IncusOs {
            application,
            initialized,
        };
        fleet["b"].host().system = system(false);
        for _ in 0..2 {
            let told = fleet.told(&fleet.joiner("b")).await;
            assert_eq!(
                told, "initializing: the machine is still applying its seed",
                "{application}"
            );
        }
        assert_eq!(fleet.writes(), [""; 0], "{application}");
        fleet["b"].host().system = system(true);
        assert_eq!(
            fleet.told(&fleet.joiner("b")).await,
            "joined",
            "{application}"
        );
    }
}

/// An Incus that says it is on IncusOS, and whose application cannot be seen yet, is no plain Linux.
#[tokio::test(start_paused = true)]
async fn a_machine_whose_application_is_not_listed_yet_is_waited_for() {
    let fleet = Fleet::founded(&["a", "b"]).await;
    fleet["b"].host().system = System::IncusOs {
        application: "not there yet",
        initialized: true,
    };
    let told = fleet.told(&fleet.joiner("b")).await;
    assert_eq!(told, "initializing: the machine is still applying its seed");
    assert_eq!(fleet.writes(), [""; 0]);
}

/// Nothing is made on the machine beforehand, and
/// of all keys that the cluster asks for only the source is given.
#[tokio::test(start_paused = true)]
async fn a_join_names_the_source_of_the_pool_and_then_makes_what_is_the_daemons() {
    let fleet = Fleet::founded(&["a", "b"]).await;
    assert_eq!(fleet.told(&fleet.joiner("b")).await, "joined");
    let volume = "a: POST /1.0/storage-pools/local/volumes/custom?target=b";
    let keys = "a: PATCH /1.0?target=b";
    assert_eq!(
        fleet.writes(),
        [JOIN[0], JOIN[1], volume, volume, volume, keys]
    );

    let mut join = fleet.body(JOIN[1]);
    assert_ne!(join["cluster_token"].take(), Value::Null);
    let expected = json!({
        "server_name": "b",
        "enabled": true,
        "server_address": fleet["b"].address,
        "cluster_address": fleet["a"].address,
        "cluster_certificate": fleet["a"].certificate().pem,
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
    assert_eq!(fleet.body(keys), expected);
}

/// A machine without IncusOS has no dataset to name, and nothing is expected on it.
#[tokio::test(start_paused = true)]
async fn a_plain_incus_is_no_incusos_however_it_says_so() {
    for version in ["7.0.1", "6.0.6"] {
        let fleet = Fleet::founded(&["a", "b"]).await;
        for name in ["a", "b"] {
            let mut host = fleet[name].host();
            (host.system, host.version) = (System::Linux, version);
        }
        assert_eq!(fleet.told(&fleet.joiner("b")).await, "joined");
        assert_eq!(fleet.writes(), JOIN);
        assert_eq!(fleet.body(JOIN[1])["member_config"], json!([]));
    }
}

/// The next try finds the machine as the first one did, dataset included.
#[tokio::test(start_paused = true)]
async fn what_a_failed_join_has_left_is_deleted_before_the_next() {
    let fleet = Fleet::founded(&["a", "b"]).await;
    fleet["b"].host().join_fails_at = Some(JoinStage::Acceptance);
    let told = fleet.told(&fleet.joiner("b")).await;
    assert!(
        told.starts_with("refused: joining has failed 3 times")
            && told.ends_with("Address is in use"),
        "{told}"
    );
    let certificate = fleet["b"].certificate().fingerprint;
    let distrust = format!("a: DELETE /1.0/certificates/{certificate}");
    let clean = [
        &distrust,
        "b: DELETE /1.0/networks/incusbr0?project=default",
        "b: DELETE /1.0/storage-pools/local",
    ];
    let once = [&JOIN[..], &clean].concat();
    assert_eq!(fleet.writes(), once.repeat(3));

    // Another process finds nothing but what the machine says, which is the address of the try.
    fleet["b"].host().join_fails_at = None;
    assert_eq!(fleet.told(&fleet.joiner("b")).await, "joined");
    assert_eq!(Vec::from_iter(&fleet["b"].host().datasets), ["local/incus"]);
    assert!(tokens(&fleet["a"]).is_empty());
}

/// The same, of a process that was killed before it could clean up.
#[tokio::test(start_paused = true)]
async fn leftovers_of_another_process_are_deleted_before_the_join() {
    let fleet = Fleet::founded(&["a", "b"]).await;
    fleet["b"]
        .host()
        .set("cluster.https_address", &fleet["b"].address);
    add_pool(&fleet["b"], "local");
    assert_eq!(fleet.told(&fleet.joiner("b")).await, "joined");
    assert_eq!(
        fleet.writes()[..3],
        ["b: DELETE /1.0/storage-pools/local", JOIN[0], JOIN[1]]
    );
}

/// Whoever has taken the machine's address after the look gets nothing, no token either, pinned or not.
#[tokio::test(start_paused = true)]
async fn a_machine_that_was_exchanged_after_the_look_gets_no_token() {
    for is_pinned in [true, false] {
        let fleet = Fleet::founded(&["a", "b"]).await;
        let certificate = fleet["b"].certificate().fingerprint;
        let mut joiner = fleet.joiner("b");
        joiner.server_fingerprint = Some(certificate).filter(|_| is_pinned);
        // The machine is looked at before the cluster, whose certificates are among the last that is.
        fleet.after("a: GET /1.0/certificates", "b", |machine| {
            machine.reinstall();
            add_pool(machine, "local");
        });
        let seen = fleet.pass(&joiner).await;
        assert!(matches!(seen, Err(Error::JoinNotBegun { .. })), "{seen:?}");
        let told = fleet.told(&joiner).await;
        match is_pinned {
            true => assert!(
                told.starts_with("refused: the machine shows certificate"),
                "{told}"
            ),
            // Without a pin the one that is there now is looked at anew, and its pool is nothing that a try has left.
            false => assert!(
                told.contains("is not empty, and a join would delete storage pool local"),
                "{told}"
            ),
        }
        assert_eq!(fleet.writes(), [""; 0]);
    }
}

/// A cluster that makes no token is an error and no failed join, however often it happens.
#[tokio::test(start_paused = true)]
async fn a_join_that_was_never_asked_for_is_no_try() {
    let fleet = Fleet::founded(&["a", "b"]).await;
    fleet["a"].host().creates_tokens = false;
    let (joiner, mut attempts) = (fleet.joiner("b"), Attempts::default());
    for _ in 0..4 {
        let pass = fleet.pass_after(&joiner, &mut attempts).await;
        assert!(matches!(pass, Err(Error::JoinNotBegun { .. })), "{pass:?}");
    }
    assert_eq!(fleet.writes(), [JOIN[0]; 4]);
    fleet["a"].host().creates_tokens = true;
    let pass = fleet.pass_after(&joiner, &mut attempts).await;
    assert!(matches!(pass, Ok(PassOutcome::Settled { .. })), "{pass:?}");
}
