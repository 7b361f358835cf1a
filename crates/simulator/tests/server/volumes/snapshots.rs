//! Tests of snapshots: their order and config, and when they are consistent.

use serde_json::json;
use simulator::server::Driver;

use super::{DRIVERS, Site, VOLUMES, pass};

#[tokio::test(start_paused = true)]
async fn snapshots_keep_their_order_and_the_config_of_their_time() {
    let site = Site::new(Driver::Btrfs).await;
    for name in ["z", "a"] {
        let patch = json!({ "config": { "user.k": name } });
        site.ask(&format!("PATCH {VOLUMES}/live"), patch)
            .await
            .expect("a key");
        site.snapshot("live", name).await.expect("a snapshot");
    }
    site.refresh().await.expect("a copy");
    for volume in ["live", "copy"] {
        let path = format!("{VOLUMES}/{volume}/snapshots");
        assert_eq!(
            site.get(&path).await,
            Ok(json!([format!("{path}/z"), format!("{path}/a")]))
        );
        let first = site.get(&format!("{path}/z")).await.expect("a snapshot");
        assert_eq!(
            (&first["name"], &first["config"]),
            (&json!("z"), &json!({ "user.k": "z" }))
        );
    }
    site.copy(("live/z", "m2"), ("clone", "m2"))
        .await
        .expect("a clone");
    assert_eq!(site.stored("clone").config["user.k"], "z");
    assert!(site.stored("copy").config.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_write_tears_a_snapshot_only_on_dir() {
    for driver in DRIVERS {
        let site = Site::new(driver).await;
        let taking = site.snapshot("live", "a");
        pass(500).await;
        site.control.write("db", [3]);
        taking.await.expect("a snapshot");
        site.copy(("live/a", "m2"), ("clone", "m2"))
            .await
            .expect("a clone");
        let expected = if driver == Driver::Dir {
            "{2, 3}!"
        } else {
            "{1, 2}"
        };
        assert_eq!(site.truth("live"), format!("{{1, 2, 3}} a{expected}"));
        assert_eq!(site.truth("clone"), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn snapshots_of_two_volumes_differ_unless_the_instance_is_frozen() {
    let site = Site::new(Driver::Dir).await;
    site.create("one", "m2").await;
    site.create("two", "m2").await;
    site.run("app", "m2", &["one", "two"]).await;
    site.snapshot("one", "a").await.expect("a snapshot");
    assert!(site.control.write("app", [1]));
    site.snapshot("two", "a").await.expect("a snapshot");
    site.switch("app", "freeze").await;
    site.snapshot("one", "b").await.expect("a snapshot");
    assert!(!site.control.write("app", [2]));
    site.snapshot("two", "b").await.expect("a snapshot");
    assert_eq!(
        [site.truth("one"), site.truth("two")],
        ["{1} a{} b{1}", "{1} a{1} b{1}"]
    );
    site.switch("app", "unfreeze").await;
    assert!(site.control.write("app", [2]));
}
