//! Tests what Incus starts when a member boots during a move.

use domain_fleet::moves::Phase;
use tokio::time::sleep;

use super::aborted::move_until;
use crate::site::{Site, seconds, spec};

#[tokio::test(start_paused = true)]
async fn a_boot_starts_no_workload_whose_volumes_a_move_has_detached() {
    let site = Site::bare(3).await;
    let mut db = spec("db", "v1");
    let autostart = ("boot.autostart".to_owned(), "true".to_owned());
    db.workload.config.extend([autostart]);
    site.apply(&db).await.expect("an app");
    assert_eq!(site.member_of("db"), "m1");
    move_until(&site, Phase::Committed).await;
    site.control.power_off("m1");
    sleep(seconds(5)).await;
    site.control.bring_back("m1");
    assert_eq!(site.describe("db"), ["db-g0 v1 off"]);
}
