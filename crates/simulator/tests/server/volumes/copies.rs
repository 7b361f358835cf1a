//! Tests of the ways in which a copy loses data.

use simulator::server::Driver;
use tokio::time::Instant;

use super::{DRIVERS, Site, assert_fails, pass};

const REFRESHED: &str = "{1, 2, 3, 4} a{1, 2} b{1, 2, 3, 4}";

#[tokio::test(start_paused = true)]
async fn a_refresh_first_deletes_old_snapshots_and_lists_new_ones() {
    for driver in DRIVERS {
        let site = Site::with_copy(driver).await;
        site.delete_snapshot("live", "a").await;
        let refresh = site.refresh();
        pass(100).await;
        assert_eq!(site.truth("copy"), "{1, 2} b{}!");
        refresh.await.expect("a refresh");
        assert_eq!(site.truth("copy"), "{1, 2, 3, 4} b{1, 2, 3, 4}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_phantom_survives_a_power_cut_and_on_dir_stays_empty() {
    for driver in DRIVERS {
        let site = Site::with_copy(driver).await;
        let refresh = site.refresh();
        pass(100).await;
        site.control.power_off("m3");
        assert_fails(refresh.await, "Failed to connect");
        site.control.bring_back("m3");
        pass(10_000).await;
        assert_eq!(site.truth("copy"), "{1, 2} a{1, 2} b{}!");
        let cloned = site.copy(("copy/b", "m3"), ("clone", "m3")).await;
        site.refresh().await.expect("a refresh");
        if driver == Driver::Dir {
            cloned.expect("a clone");
            assert_eq!(site.truth("clone"), "{}!");
            assert_eq!(site.truth("copy"), "{1, 2, 3, 4} a{1, 2} b{}!");
        } else {
            assert_fails(cloned, "No such file");
            assert_eq!(site.control.stored_volumes().len(), 2);
            assert_eq!(site.truth("copy"), REFRESHED);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_refresh_without_its_source_hangs_and_fails_with_a_half_new_head_on_dir() {
    for driver in DRIVERS {
        let site = Site::with_copy(driver).await;
        let refresh = site.refresh();
        pass(600).await;
        site.control.power_off("m2");
        let since = Instant::now();
        assert_fails(refresh.await, "timed out");
        assert_eq!(since.elapsed().as_secs(), 140);
        let head = if driver == Driver::Dir {
            "{1, 2, 4}!"
        } else {
            "{1, 2}"
        };
        assert_eq!(site.truth("copy"), format!("{head} a{{1, 2}}"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_hung_refresh_resumes_and_overwrites_a_volume_in_use() {
    for driver in DRIVERS {
        let site = Site::with_copy(driver).await;
        let refresh = site.refresh();
        pass(100).await;
        site.control.cut_off("m2");
        pass(44_000).await;
        site.run("second", "m3", &["copy"]).await;
        assert!(site.control.write("second", [9]));
        site.control.bring_back("m2");
        refresh.await.expect("a refresh");
        assert_eq!(site.truth("copy"), REFRESHED);
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_tears_the_head_of_a_copy_only_on_dir() {
    for driver in DRIVERS {
        let site = Site::new(driver).await;
        let refresh = site.refresh();
        pass(400).await;
        site.control.write("db", [3]);
        refresh.await.expect("a copy");
        let expected = if driver == Driver::Dir {
            "{2, 3}!"
        } else {
            "{1, 2}"
        };
        assert_eq!(site.truth("copy"), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_refresh_on_zfs_deletes_a_copy_without_snapshots() {
    for (driver, expected) in [(Driver::Zfs, "{}!"), (Driver::Btrfs, "{1, 2}")] {
        let site = Site::new(driver).await;
        site.refresh().await.expect("a copy");
        site.control.fill_pool("m3");
        assert_fails(site.refresh().await, "No space");
        assert_eq!(site.truth("copy"), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn zfs_sends_nothing_older_than_the_newest_common_snapshot() {
    let without_a = "{1, 2, 3, 4} b{1, 2, 3, 4}";
    for (driver, during, after) in [
        (Driver::Zfs, without_a, without_a),
        (Driver::Btrfs, "{1, 2, 3, 4} a{}! b{1, 2, 3, 4}", REFRESHED),
    ] {
        let site = Site::with_copy(driver).await;
        site.refresh().await.expect("a refresh");
        site.delete_snapshot("copy", "a").await;
        let refresh = site.refresh();
        pass(100).await;
        assert_eq!(site.truth("copy"), during);
        refresh.await.expect("a refresh");
        assert_eq!(site.truth("copy"), after);
    }
}

#[tokio::test(start_paused = true)]
async fn the_second_backward_refresh_on_btrfs_deletes_the_head() {
    let site = Site::with_copy(Driver::Btrfs).await;
    for expected in ["{1, 2, 3, 4} a{1, 2}", "{}! a{1, 2}"] {
        assert_fails(
            site.copy(("copy", "m3"), ("live", "m2")).await,
            "parent subvolume",
        );
        assert_eq!(site.truth("live"), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_is_copied_to_another_member_only_if_its_volume_has_a_unique_name() {
    let site = Site::with_copy(Driver::Dir).await;
    site.copy(("live/a", "m2"), ("first", "m1"))
        .await
        .expect("a copy");
    site.create("live", "m3").await;
    assert_fails(
        site.copy(("live/a", "m2"), ("second", "m1")).await,
        "More than one",
    );
    site.copy(("live/a", "m2"), ("second", "m2"))
        .await
        .expect("a clone");
}
