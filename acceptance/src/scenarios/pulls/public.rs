//! Tests apps whose images are public on another Incus server, which is a second lab.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::site::{Site, app};
use crate::lab::{Archive, Incus, Lab, POOL, SocketForwarder};
use crate::observer::Observer;
use crate::scenario::Context;

/// Uploads a public image, and creates or moves the alias to it.
fn publish(observer: &Observer, alias: &str, archive: &Archive) -> Result<()> {
    let headers = [
        ("Content-Type", "application/octet-stream"),
        ("X-Incus-Filename", "image.tar"),
        ("X-Incus-Public", "1"),
    ];
    let (_, answer) = observer.exchange("POST", "/1.0/images", &headers, &archive.content)?;
    observer.wait_for_operation(serde_json::from_slice(&answer)?)?;
    let path = format!("/1.0/images/aliases/{alias}");
    let target = json!({ "target": archive.fingerprint });
    if observer.request("PUT", &path, Some(&target)).is_err() {
        let named = json!({ "name": alias, "target": archive.fingerprint });
        observer.request("POST", "/1.0/images/aliases", Some(&named))?;
    }
    Ok(())
}

pub(super) fn incus(context: &Context) -> Result<()> {
    let site = Site::up(context, "pulls-public", Incus::V6)?;
    let store = Lab::up_with("pulls-store", 1, Incus::V6)?;
    let shelf = store.observer();
    let folder = context.file("public");
    let (older, newer) = (
        Archive::build(&folder, "v7")?,
        Archive::build(&folder, "v8")?,
    );
    publish(&shelf, "shelf/app", &older)?;
    let bridge = SocketForwarder::beside(site.lab.first(), &store.first().socket())?;
    let server = bridge.server();
    let web = |name: &str| {
        let image = format!(r#"server = "{server}", protocol = "incus", {name}"#);
        [app("web", 1, &image)]
    };
    let followed = web(r#"alias = "shelf/app", track = "follow""#);
    site.declare(&followed)?;
    warns_about_a_cached_image(&site, &server, &older.fingerprint)?;
    site.deploy(&followed)?;
    site.expect("web", 1, "v7")?;
    site.expect_digest("web", &older.fingerprint)?;
    site.expect_pulled(&[&older.fingerprint])?;
    site.workspace.expect_empty_plan()?;

    publish(&shelf, "shelf/app", &newer)?;
    site.workspace.apply_changes()?;
    site.expect("web", 1, "v8")?;
    site.expect_pulled(&[&newer.fingerprint])?;
    site.workspace.expect_empty_plan()?;

    // Use a fingerprint prefix, and then an alias that doesn't exist.
    let beginning = older.fingerprint.get(..12).context("a fingerprint")?;
    site.deploy(&web(&format!(r#"fingerprint = "{beginning}""#)))?;
    let back = site.expect("web", 1, "v7")?;
    site.expect_digest("web", &older.fingerprint)?;
    site.declare(&web(r#"alias = "shelf/none""#))?;
    site.workspace.apply_fails_with("there is no image")?;
    ensure!(
        site.expect("web", 1, "v7")? == back,
        "the serving workload was changed"
    );
    store.down()?;
    // A destroy doesn't need the image server.
    site.workspace.destroy()?.succeeded()?;
    site.expect_pulled(&[])?;
    site.lab.down()
}

/// Lets Incus cache the declared image for a person's instance, and then follows the advice of the plan.
fn warns_about_a_cached_image(site: &Site, server: &str, fingerprint: &str) -> Result<()> {
    let instance = json!({
        "name": "theirs",
        "source": { "type": "image", "mode": "pull", "protocol": "incus", "server": server, "alias": "shelf/app" },
        "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
    });
    site.observer.post("/1.0/instances", &instance)?;
    let plan = || site.workspace.run(&["plan", "-no-color"])?.succeeded();
    plan()?.says(&format!("incus image delete {fingerprint}"))?;
    site.observer
        .remove(&format!("/1.0/images/{fingerprint}"))?;
    plan()?.says_not("will delete the image")?;
    site.observer.remove("/1.0/instances/theirs")
}
