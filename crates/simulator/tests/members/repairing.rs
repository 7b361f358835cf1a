//! Tests of incomplete IncusOS members: the plan lists the missing parts, and the apply adds them.

use domain_fleet::member::DAEMON_VOLUMES;
use reconcile::member::{missing, read_cluster};
use serde_json::{Value, json};

use crate::testbed::Testbed;

/// The apply creates the missing volumes first, and then the `storage.*` settings that refer to them. It also makes
/// `b` listen on all addresses, because `a` listens on `:8443`.
#[tokio::test(start_paused = true)]
async fn missing_volumes_and_settings_are_planned_and_then_added() {
    let (testbed, joiner) = Testbed::with_joined_member().await;
    for volume in DAEMON_VOLUMES {
        testbed["b"].lose_volume(volume);
    }
    testbed["b"]
        .host()
        .config
        .retain(|key, _| !key.starts_with("storage."));
    testbed["a"].host().set("core.https_address", ":8443");
    let before = testbed.writes().len();

    let everywhere = format!(":{}", joiner.address.port);
    let seen = read_cluster(&testbed.cluster())
        .await
        .expect("a look")
        .expect("a cluster");
    let expected = [
        "custom volume local/backups",
        "custom volume local/images",
        "custom volume local/logs",
        "storage.backups_volume = local/backups",
        "storage.images_volume = local/images",
        "storage.logs_volume = local/logs",
        &format!("core.https_address = {everywhere}"),
    ];
    assert_eq!(missing(&joiner, &seen.seen), expected);
    assert_eq!(testbed.writes().len(), before, "a plan changes nothing");

    assert_eq!(testbed.describe_pass(&joiner).await, "joined");
    let volume = "a: POST /1.0/storage-pools/local/volumes/custom?target=b";
    let keys = "a: PATCH /1.0?target=b";
    assert_eq!(
        testbed.writes()[before..],
        [volume, volume, volume, keys, keys]
    );
    let made = testbed.bodies(volume).split_off(DAEMON_VOLUMES.len());
    let names: Vec<&Value> = made.iter().map(|body| &body["name"]).collect();
    assert_eq!(names, DAEMON_VOLUMES);
    let expected = [
        json!({ "config": {
            "storage.backups_volume": "local/backups",
            "storage.images_volume": "local/images",
            "storage.logs_volume": "local/logs",
        } }),
        json!({ "config": { "core.https_address": everywhere } }),
    ];
    assert_eq!(testbed.bodies(keys)[1..], expected);

    let seen = read_cluster(&testbed.cluster())
        .await
        .expect("a look")
        .expect("a cluster");
    assert_eq!(missing(&joiner, &seen.seen), [""; 0]);
}

/// If a user has set `storage.images_volume` to another volume, the apply doesn't recreate the default volume.
#[tokio::test(start_paused = true)]
async fn a_key_that_points_elsewhere_is_left_alone() {
    let testbed = Testbed::with_cluster(&["a", "b"]).await;
    assert_eq!(testbed.describe_pass(&testbed.joiner("b")).await, "joined");
    let before = testbed.writes().len();
    testbed["b"]
        .host()
        .set("storage.images_volume", "fast/images");
    testbed["b"].lose_volume("images");
    assert_eq!(testbed.describe_pass(&testbed.joiner("b")).await, "joined");
    assert_eq!(testbed.writes().len(), before);
}
