//! Tests of where requests for volumes go, and when they are refused.

use serde_json::json;
use simulator::server::{Driver, Options};

use super::{Site, VOLUMES, assert_fails};

#[tokio::test(start_paused = true)]
async fn a_volume_on_an_unreachable_member_is_only_listed() {
    let site = Site::new(Driver::Dir).await;
    site.control.cut_off("m2");
    assert_fails(
        site.get(&format!("{VOLUMES}/live")).await,
        "Failed to connect",
    );
    assert_fails(site.snapshot("live", "a").await, "Failed to connect");
    assert_fails(site.refresh().await, "Failed to connect");
    let listed = site.get(&format!("{VOLUMES}?recursion=1")).await;
    assert_eq!(
        listed.expect("a list")[0]["used_by"],
        json!(["/1.0/instances/db"])
    );
}

#[tokio::test(start_paused = true)]
async fn a_rename_needs_a_free_name_on_its_member_and_no_running_user() {
    let site = Site::new(Driver::Dir).await;
    site.create("here", "m2").await;
    site.create("there", "m3").await;
    let rename = |name: &str| site.ask(&format!("POST {VOLUMES}/live"), json!({ "name": name }));
    assert_fails(rename("there").await, "in use by running instances");
    site.switch("db", "stop").await;
    assert_fails(rename("here").await, "already exists");
    rename("there").await.expect("a new name");
    assert_eq!(site.control.read("db"), [[1, 2].into()]);
}

#[tokio::test(start_paused = true)]
async fn shared_pools_and_standalone_servers_need_no_member() {
    for (members, pool, location) in [(3, "shared", ""), (1, "local", "none")] {
        let shared_pool = Some("shared".to_owned());
        let site = Site::empty(&Options {
            members,
            shared_pool,
            ..Options::default()
        });
        let post = format!("POST /1.0/storage-pools/{pool}/volumes/custom");
        let source = json!({ "type": "copy", "pool": pool, "name": "live/a", "location": "" });
        for (path, body) in [
            ("", json!({ "name": "live" })),
            ("/live/snapshots", json!({ "name": "a" })),
            ("", json!({ "name": "clone", "source": source })),
            ("/clone", json!({ "name": "new" })),
        ] {
            site.ask(&format!("{post}{path}"), body).await.expect(path);
        }
        assert_eq!(site.stored("new").member, location);
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_pool_refuses_snapshots_and_copies_until_it_is_freed() {
    let site = Site::new(Driver::Btrfs).await;
    for is_full in [true, false] {
        if is_full {
            site.control.fill_pool("m2");
            site.refresh().await.expect("a copy to another member");
        } else {
            site.control.free_pool("m2");
        }
        let pool = site
            .get("/1.0/storage-pools/local/resources?target=m2")
            .await;
        let space = &pool.expect("resources")["space"];
        assert_eq!(space["used"] == space["total"], is_full);
        let expected = is_full.then(|| "No space left on device".to_owned());
        assert_eq!(site.snapshot("live", "a").await.err(), expected);
        assert_eq!(
            site.copy(("live", "m2"), ("clone", "m2")).await.err(),
            expected
        );
    }
}
