//! Tests of the agent with full pools, damaged images, and slow or rate-limited image servers.

use std::collections::BTreeMap;

use domain_spec::image::{ImageServer, Protocol};
use serde_json::{Value, json};
use simulator::server::{Driver, Fate};
use tokio::time::sleep;

use crate::fixtures::upload;
use crate::site::{Site, seconds, spec};

const CREATE: &str = "POST /1.0/instances";
const PULL: &str = "POST /1.0/images";

fn server() -> ImageServer {
    ImageServer {
        protocol: Protocol::Incus,
        url: "https://images.invalid".to_owned(),
    }
}

/// Uploads an image and marks it as pulled, because the simulator cannot download images.
async fn pull(site: &Site) -> String {
    let mark = json!({ "server": server(), "name": "remote", "digest": "" });
    let properties = BTreeMap::from([("homelab-ops.source".to_owned(), mark.to_string())]);
    upload(&site.cluster.client, "remote", &properties).await
}

/// Starts a site whose `apps` share one pulled image. Returns the site and the image's fingerprint. The site also has
/// the app `local`, which uses a local image.
async fn with_pulled(apps: &[&str]) -> (Site, String) {
    let site = Site::with(&["local"]).await;
    let fingerprint = pull(&site).await;
    for app in apps {
        let mut spec = spec(app, "remote");
        (spec.image.server, spec.image.digest) = (Some(server()), Some(fingerprint.clone()));
        site.apply(&spec).await.expect("an app");
    }
    site.requests();
    (site, fingerprint)
}

/// Returns the requests that pulled or deleted an image since the request log was last read.
fn image_changes(site: &Site) -> Vec<String> {
    let lines = site.requests().into_iter().map(|(_, line)| line);
    lines
        .filter(|line| line.contains("/1.0/images") && !line.starts_with("GET"))
        .collect()
}

#[tokio::test(start_paused = true)]
async fn the_agent_reports_a_full_pool_and_continues_when_it_has_room() {
    let (site, _) = with_pulled(&["web"]).await;
    site.disturb_all(
        CREATE,
        Fate::Refused("Unpack failed: No space left on device"),
    );
    site.delete("web-g0").await;
    sleep(seconds(100)).await;
    site.expect_reported("No space left").await;
    site.disturb_all(CREATE, Fate::Answered);
    site.settles_within(160).await;
    assert_eq!(image_changes(&site), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_damaged_image_is_pulled_again_and_an_image_of_the_user_stays() {
    let (site, fingerprint) = with_pulled(&["web"]).await;
    site.disturb_all(
        CREATE,
        Fate::Refused("Unpack failed: unexpected end of file"),
    );
    site.delete("local-g0").await;
    sleep(seconds(60)).await;
    assert_eq!(image_changes(&site), [""; 0]);
    site.delete("web-g0").await;
    sleep(seconds(60)).await;
    let changes = image_changes(&site);
    let deleted = format!("DELETE /1.0/images/{fingerprint}");
    assert!(
        matches!(&changes[..], [first, second, ..] if first.starts_with(&deleted) && second.starts_with(PULL)),
        "{changes:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_slow_pull_is_not_repeated_and_delays_no_other_app() {
    let (site, fingerprint) = with_pulled(&["web"]).await;
    let acting = site.acting().await;
    site.ask(&format!("DELETE /1.0/images/{fingerprint}"), Value::Null)
        .await;
    site.disturb_all(PULL, Fate::Late(seconds(100)));
    site.delete("web-g0").await;
    sleep(seconds(5)).await;
    site.delete("local-g0").await;
    sleep(seconds(10)).await;
    assert_eq!(site.describe("local"), ["local-g1 v1"]);
    sleep(seconds(40)).await;
    assert_eq!(
        (image_changes(&site).len(), site.acting().await),
        (1, acting)
    );
}

#[tokio::test(start_paused = true)]
async fn apps_share_one_pause_after_a_rate_limit() {
    let apps = ["a", "b", "c", "d"];
    let (site, fingerprint) = with_pulled(&apps).await;
    site.ask(&format!("DELETE /1.0/images/{fingerprint}"), Value::Null)
        .await;
    site.disturb_all(PULL, Fate::Refused("429 Too Many Requests"));
    for app in apps {
        site.delete(&format!("{app}-g0")).await;
    }
    sleep(seconds(300)).await;
    let pulls = image_changes(&site).len();
    assert!((2..=5).contains(&pulls), "{pulls} pulls in five minutes");
    site.expect_reported("too many requests").await;
    pull(&site).await;
    site.settles_within(320).await;
}

#[tokio::test(start_paused = true)]
async fn a_pulled_image_stays_while_another_project_uses_it() {
    let (site, fingerprint) = with_pulled(&["web"]).await;
    let shared = json!({ "features.images": "false", "features.profiles": "false" });
    site.ask(
        "POST /1.0/projects",
        json!({ "name": "other", "config": shared }),
    )
    .await;
    let source = json!({ "type": "image", "fingerprint": fingerprint });
    let root = json!({ "type": "disk", "path": "/", "pool": "local" });
    let guest = json!({ "name": "guest", "source": source, "devices": { "root": root } });
    site.ask("POST /1.0/instances?project=other", guest).await;
    site.destroy("web").await.expect("no app");
    assert_eq!(image_changes(&site), [""; 0]);
    site.ask("DELETE /1.0/instances/guest?project=other", Value::Null)
        .await;
    site.deploy("local", "v2").await;
    assert_eq!(image_changes(&site).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn incus_unpacks_a_new_image_before_an_exclusive_app_stops() {
    const UNPACKED: &str = "DELETE /1.0/instances/homelab-unpack-";
    let site = Site::on_driver(3, Driver::Btrfs).await;
    let is_left = || String::from_utf8_lossy(&site.control.instances()).contains("homelab-unpack-");
    site.deploy("db", "v1").await;
    site.requests();
    // A refused delete leaves the instance behind, as a killed apply would.
    site.disturb_all(UNPACKED, Fate::Refused("busy"));
    site.deploy("db", "v2").await;
    let requests = site.requests();
    let first = |prefix| {
        requests
            .iter()
            .position(|(_, line)| line.starts_with(prefix))
            .expect(prefix)
    };
    assert!(first(UNPACKED) < first("PUT /1.0/instances/db-g0/state"));
    assert!(is_left());

    site.disturb(|_, _| Fate::Answered);
    site.destroy("db").await.expect("a destroy");
    assert!(!is_left());
}
