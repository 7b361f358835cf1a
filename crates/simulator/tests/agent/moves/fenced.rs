//! Tests of moves whose old member dies after the commit, and is then fenced.

use domain_fleet::moves::Phase;
use reconcile::recovery::{self, Answer};
use serde_json::json;
use tokio::time::sleep;

use super::aborted::{move_until, running, site};
use super::volumes;
use crate::site::{Site, play, seconds};

async fn protect_old_workload(site: &Site, is_on: bool) {
    let patch = json!({ "config": { "security.protection.delete": is_on.to_string() } });
    site.ask("PATCH /1.0/instances/db-g0", patch).await;
}

#[test]
fn a_fence_lets_a_committed_move_end_without_its_old_member() {
    for has_switched in [true, false] {
        play(async {
            let site = site(false).await;
            move_until(&site, Phase::Committed).await;
            if has_switched {
                // The agent renames the volumes, but can't delete the workload.
                protect_old_workload(&site, true).await;
                sleep(seconds(150)).await;
                assert!(volumes(&site).contains(&"db-data on m2".to_owned()));
                protect_old_workload(&site, false).await;
            }
            site.control.power_off("m1");
            sleep(seconds(900)).await;
            assert_eq!(running(&site), None, "{has_switched}");
            site.expect_reported("homelabctl fence-confirm m1").await;
            recovery::confirm(&site.person(), "m1", async |_| Answer::Nothing)
                .await
                .expect("a confirmation");
            sleep(seconds(30)).await;
            let expected = Some(("m2".to_owned(), vec![1]));
            assert_eq!(running(&site), expected, "{has_switched}");

            site.control.bring_back("m1");
            sleep(seconds(400)).await;
            assert_eq!(running(&site), expected, "{has_switched}");
            assert_eq!(site.instances_of("db").len(), 1);
            assert!(site.fleet().await.moves.is_empty());
            let mut left = volumes(&site);
            let rescues = left.extract_if(.., |one| one.starts_with("homelab.rescue."));
            assert_eq!(rescues.count(), usize::from(!has_switched));
            assert_eq!(left, ["db-data on m2"]);
        });
    }
}
