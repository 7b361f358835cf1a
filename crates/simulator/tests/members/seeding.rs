//! Tests of the first machine, whose seed creates the cluster.

use serde_json::json;
use simulator::server::System;

use crate::direct::{apply_defaults, entries};
use crate::testbed::Testbed;

const USE_REFQUOTA: &str = "a: PATCH /1.0/storage-pools/local";
const MAKE_VOLUME: &str = "a: POST /1.0/storage-pools/local/volumes/custom?target=a";

/// On IncusOS only the seed creates the cluster, never the provider.
#[tokio::test(start_paused = true)]
async fn a_bootstrap_waits_for_its_seed_and_makes_no_cluster_itself() {
    let testbed = Testbed::fresh(&["a"]).await;
    testbed["a"].host().system = System::incusos(false);
    let told = testbed.describe_pass(&testbed.bootstrap("a")).await;
    assert_eq!(told, "initializing: the machine is still applying its seed");
    testbed["a"].host().system = System::incusos(true);
    let told = testbed.describe_pass(&testbed.bootstrap("a")).await;
    assert!(
        told.starts_with(
            "refused: the machine has applied its seed, but has not created a cluster"
        ),
        "{told}"
    );
    assert_eq!(testbed.writes(), [""; 0]);
}

/// IncusOS creates the cluster first and its pool afterwards. If a pool is created or a member joins in between, the
/// seed fails permanently or creates no volumes.
#[tokio::test(start_paused = true)]
async fn nothing_is_written_while_the_first_machine_applies_its_seed() {
    let testbed = Testbed::fresh(&["a", "b"]).await;
    testbed["a"].create_cluster();
    testbed["a"].host().system = System::incusos(false);
    let told = testbed.describe_pass(&testbed.bootstrap("a")).await;
    assert_eq!(told, "initializing: the machine is still applying its seed");
    let told = testbed.describe_pass(&testbed.joiner("b")).await;
    assert!(told.starts_with("waiting-for-cluster:"), "{told}");
    assert_eq!(testbed.writes(), [""; 0]);
    assert!(entries(&testbed["a"]).is_empty());

    apply_defaults(&testbed["a"]);
    assert_eq!(
        testbed.describe_pass(&testbed.bootstrap("a")).await,
        "joined"
    );
    assert_eq!(testbed.describe_pass(&testbed.joiner("b")).await, "joined");
}

/// Some IncusOS releases don't create the `logs` volume, so the apply must add it.
#[tokio::test(start_paused = true)]
async fn default_volumes_are_kept_and_missing_ones_are_added() {
    let testbed = Testbed::with_cluster(&["a"]).await;
    assert_eq!(
        testbed.describe_pass(&testbed.bootstrap("a")).await,
        "joined"
    );
    let keys = "a: PATCH /1.0?target=a";
    assert_eq!(testbed.writes(), [USE_REFQUOTA, MAKE_VOLUME, keys]);
    assert_eq!(
        testbed.body(USE_REFQUOTA)["config"]["volume.zfs.use_refquota"],
        "true"
    );
    let expected =
        json!({ "name": "logs", "type": "custom", "content_type": "filesystem", "config": {} });
    assert_eq!(testbed.body(MAKE_VOLUME), expected);
    let expected = json!({ "config": { "storage.logs_volume": "local/logs" } });
    assert_eq!(testbed.body(keys), expected);
}

/// A seed that another tool wrote may skip the IncusOS defaults. The apply must then create the storage pool itself.
#[tokio::test(start_paused = true)]
async fn a_first_machine_without_pool_gets_the_one_that_incusos_makes() {
    let testbed = Testbed::fresh(&["a"]).await;
    testbed["a"].create_cluster();
    testbed["a"].host().system = System::incusos(true);
    assert_eq!(
        testbed.describe_pass(&testbed.bootstrap("a")).await,
        "joined"
    );
    let (note, make) = (
        "a: POST /1.0/storage-pools?target=a",
        "a: POST /1.0/storage-pools",
    );
    let writes = testbed.writes();
    assert_eq!(writes[..2], [note, make]);
    assert_eq!(
        writes[2..],
        [
            USE_REFQUOTA,
            MAKE_VOLUME,
            MAKE_VOLUME,
            MAKE_VOLUME,
            "a: PATCH /1.0?target=a"
        ]
    );
    let pool =
        |config| json!({ "name": "local", "driver": "zfs", "description": "", "config": config });
    assert_eq!(testbed.body(note), pool(json!({ "source": "local/incus" })));
    assert_eq!(testbed.body(make), pool(json!({})));
}
