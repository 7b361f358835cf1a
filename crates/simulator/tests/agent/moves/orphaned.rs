//! Tests of moves that lose both their old member and their new volume, so that only their copy has the data.

use domain::moves::{Phase, RestoreOptions};
use reconcile::protection::{catalog, restore};
use serde_json::Value;
use tokio::time::sleep;

use super::aborted::{move_until, running, site};
use super::db;
use crate::site::{play, seconds};

#[test]
fn the_copy_of_a_move_can_be_restored_if_the_old_and_the_new_volume_are_lost() {
    for (phase, new) in [
        (Phase::Committed, "homelab.clone."),
        (Phase::Starting, "db-data"),
    ] {
        play(async {
            let site = site(false).await;
            move_until(&site, phase).await;
            let mut volumes = site.control.stored_volumes().into_iter();
            let new = volumes.find(|one| one.name.starts_with(new) && one.member == "m2");
            let name = new.expect("a new volume").name;
            let delete = format!("DELETE /1.0/storage-pools/local/volumes/custom/{name}?target=m2");
            site.ask(&delete, Value::Null).await;
            site.control.power_off("m1");
            sleep(seconds(25)).await;
            site.ask("DELETE /1.0/cluster/members/m1?force=1", Value::Null)
                .await;
            sleep(seconds(300)).await;
            assert_eq!(running(&site), None, "{phase:?}");
            site.expect_reported("homelabctl restore db ID").await;

            let (person, unit, options) = (site.person(), db(), RestoreOptions::default());
            let catalog = catalog::read(&site.cluster, &unit, None).await;
            let [copy] = &catalog.expect("the points").local[..] else {
                panic!("{phase:?}: not one point");
            };
            Box::pin(restore::run(&person, &unit, copy, &options, &|_| {}))
                .await
                .expect("a restore");
            assert_eq!(running(&site), Some(("m2".to_owned(), vec![1])));
        });
    }
}
