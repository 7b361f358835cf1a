//! Tests of when a returning member starts an instance on its old volume.

use serde_json::json;
use simulator::server::Driver;

use super::Site;

async fn with_autostart(value: &str) -> Site {
    let site = Site::new(Driver::Dir).await;
    let patch = json!({ "config": { "boot.autostart": value } });
    site.ask("PATCH /1.0/instances/db", patch)
        .await
        .expect("a key");
    site
}

async fn runs(site: &Site) -> bool {
    site.get("/1.0/instances/db").await.expect("an instance")["status"] == "Running"
}

#[tokio::test(start_paused = true)]
async fn a_boot_follows_autostart_or_else_the_last_state() {
    for (value, ran, starts) in [
        ("true", false, true),
        ("", true, true),
        ("", false, false),
        ("false", true, false),
    ] {
        let site = with_autostart(value).await;
        if !ran {
            site.switch("db", "stop").await;
        }
        site.control.cut_off("m2");
        site.control.bring_back("m2");
        assert_eq!(runs(&site).await, ran, "a pulled cable is no boot");
        site.control.power_off("m2");
        site.control.bring_back("m2");
        assert_eq!(runs(&site).await, starts, "{value:?}, {ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_evacuation_and_a_restore_start_what_the_boot_left_stopped() {
    let site = with_autostart("false").await;
    site.control.power_off("m2");
    site.control.bring_back("m2");
    let db = site.get("/1.0/instances/db").await.expect("an instance");
    assert_eq!(db["config"]["volatile.last_state.power"], "RUNNING");
    for action in ["evacuate", "restore"] {
        assert!(!runs(&site).await);
        let line = "POST /1.0/cluster/members/m2/state";
        site.ask(line, json!({ "action": action }))
            .await
            .expect(action);
    }
    assert!(runs(&site).await);
}
