//! The first machine, whose seed makes the cluster: what is left to IncusOS, and what is not.

use serde_json::json;
use simulator::server::System;

use crate::fleet::Fleet;
use crate::hand::{apply_defaults, entries};

const MAKE_VOLUME: &str = "a: POST /1.0/storage-pools/local/volumes/custom?target=a";

/// The cluster is the seed's to make, and nobody else's.
#[tokio::test(start_paused = true)]
async fn a_bootstrap_waits_for_its_seed_and_makes_no_cluster_itself() {
    let fleet = Fleet::fresh(&["a"]).await;
    fleet["a"].host().system = System::incusos(false);
    let told = fleet.told(&fleet.bootstrap("a")).await;
    assert_eq!(told, "initializing: the machine is still applying its seed");
    fleet["a"].host().system = System::incusos(true);
    let told = fleet.told(&fleet.bootstrap("a")).await;
    assert!(
        told.starts_with(
            "refused: the machine has applied its seed, but has not created a cluster"
        ),
        "{told}"
    );
    assert_eq!(fleet.writes(), [""; 0]);
}

/// IncusOS makes the cluster first and its pool after that, and stays without volumes, or fails
/// for good, if anybody makes one or joins in between.
#[tokio::test(start_paused = true)]
async fn nobody_touches_a_cluster_whose_first_machine_is_still_applying_its_seed() {
    let fleet = Fleet::fresh(&["a", "b"]).await;
    fleet["a"].create_cluster();
    fleet["a"].host().system = System::incusos(false);
    let told = fleet.told(&fleet.bootstrap("a")).await;
    assert_eq!(told, "initializing: the machine is still applying its seed");
    let told = fleet.told(&fleet.joiner("b")).await;
    assert!(told.starts_with("waiting-for-cluster:"), "{told}");
    assert_eq!(fleet.writes(), [""; 0]);
    assert!(entries(&fleet["a"]).is_empty());

    apply_defaults(&fleet["a"]);
    assert_eq!(fleet.told(&fleet.bootstrap("a")).await, "joined");
    assert_eq!(fleet.told(&fleet.joiner("b")).await, "joined");
}

/// Releases of IncusOS differ in whether they make a volume for logs.
#[tokio::test(start_paused = true)]
async fn what_the_defaults_have_made_is_kept_and_completed() {
    let fleet = Fleet::founded(&["a"]).await;
    assert_eq!(fleet.told(&fleet.bootstrap("a")).await, "joined");
    let keys = "a: PATCH /1.0?target=a";
    assert_eq!(fleet.writes(), [MAKE_VOLUME, keys]);
    let expected =
        json!({ "name": "logs", "type": "custom", "content_type": "filesystem", "config": {} });
    assert_eq!(fleet.body(MAKE_VOLUME), expected);
    let expected = json!({ "config": { "storage.logs_volume": "local/logs" } });
    assert_eq!(fleet.body(keys), expected);
}

/// A seed of somebody else may have left the defaults out.
#[tokio::test(start_paused = true)]
async fn a_first_machine_without_pool_gets_the_one_that_incusos_makes() {
    let fleet = Fleet::fresh(&["a"]).await;
    fleet["a"].create_cluster();
    fleet["a"].host().system = System::incusos(true);
    assert_eq!(fleet.told(&fleet.bootstrap("a")).await, "joined");
    let (note, make) = (
        "a: POST /1.0/storage-pools?target=a",
        "a: POST /1.0/storage-pools",
    );
    let writes = fleet.writes();
    assert_eq!(writes[..2], [note, make]);
    assert_eq!(
        writes[2..],
        [
            MAKE_VOLUME,
            MAKE_VOLUME,
            MAKE_VOLUME,
            "a: PATCH /1.0?target=a"
        ]
    );
    let pool =
        |config| json!({ "name": "local", "driver": "zfs", "description": "", "config": config });
    assert_eq!(fleet.body(note), pool(json!({ "source": "local/incus" })));
    assert_eq!(fleet.body(make), pool(json!({})));
}
