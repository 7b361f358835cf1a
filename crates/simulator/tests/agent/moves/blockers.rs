//! Tests that a move which can't work is refused before anything stops.

use super::{db, move_to, pinned, request, with_db_on_m1, with_writes};
use crate::site::seconds;
use domain_protection::moves::Request;
use reconcile::protection::moves;
use serde_json::json;
use simulator::server::Fate;
use tokio::time::sleep;

#[tokio::test(start_paused = true)]
async fn the_dry_run_names_every_reason() {
    let site = with_db_on_m1().await;
    let mut spec = pinned("db", "m1");
    spec.workload.devices.insert(
        "stick".to_owned(),
        [("type".to_owned(), "usb".to_owned())].into(),
    );
    site.apply(&spec).await.expect("an app");
    site.control.write("db-g1", 0..20_000);
    site.ask(
        "POST /1.0/storage-pools/local/volumes/custom?target=m3",
        json!({ "name": "db-data" }),
    )
    .await;
    let request = Request {
        allow_stop: false,
        ..request(db(), "m2")
    };
    site.requests();
    let Err(reconcile::error::Error::Preflight { issues, .. }) =
        moves::run(&site.person(), &request, &|_| {}).await
    else {
        panic!("the move was not refused");
    };
    assert_eq!(
        Vec::from_iter(issues.iter().map(|issue| issue.summary.as_str())),
        [
            "App db uses the device stick of its member",
            "Members m1 and m3 both have a volume db-data",
            "The move would stop app db briefly",
            "The pool local on m2 has too little space",
        ]
    );
    assert!(
        site.requests()
            .iter()
            .all(|(who, line)| who != "apply" || line.starts_with("GET"))
    );
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_evacuated_during_the_copy_gets_nothing() {
    let site = with_db_on_m1().await;
    site.disturb_all(
        "GET /1.0/storage-pools/local/volumes/custom/db-data?",
        Fate::Late(seconds(8)),
    );
    site.requests();
    let evacuate = async {
        sleep(seconds(4)).await;
        site.ask(
            "POST /1.0/cluster/members/m2/state",
            json!({ "action": "evacuate" }),
        )
        .await;
    };
    let (moved, _) = with_writes(&site, async {
        tokio::join!(move_to(&site, db(), "m2"), evacuate)
    })
    .await;
    let error = moved.expect_err("no target").describe();
    assert!(error.contains("m2 is no longer online"), "{error}");
    assert!(
        site.requests()
            .iter()
            .all(|(_, line)| !line.starts_with("PUT /1.0/instances/db-g0/state"))
    );
    let error = move_to(&site, db(), "m2")
        .await
        .expect_err("no target")
        .describe();
    assert!(error.contains("Member m2 is evacuated"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_size_of_data_on_another_member_than_the_endpoints_counts() {
    let site = with_db_on_m1().await;
    move_to(&site, db(), "m3").await.expect("a move");
    site.control.write("db-g1", 0..20_000);
    let error = move_to(&site, db(), "m2")
        .await
        .expect_err("no space")
        .describe();
    assert!(error.contains("has too little space"), "{error}");
}
