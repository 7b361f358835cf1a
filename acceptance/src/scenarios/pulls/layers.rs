//! Tests OCI images that have the same layers. Early builds of Incus 7.0 give such images the same fingerprint.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::site::{Site, app};
use crate::lab::{Incus, POOL, Registry};
use crate::scenario::Context;
use crate::scenarios::wait_for_line;

const REPOSITORY: &str = "app";

/// Returns the HCL of an app whose image is pinned to this digest.
fn exact(registry: &Registry, name: &str, digest: &str) -> String {
    let server = registry.server();
    let image =
        format!(r#"server = "{server}", protocol = "oci", alias = "{REPOSITORY}@{digest}""#);
    app(name, 1, &image)
}

/// Checks that the app's workload printed `line`, which identifies its image.
fn expect_line(site: &Site, app: &str, line: &str) -> Result<()> {
    let workloads = site.expect(app, 1, "v1")?;
    wait_for_line(&site.observer, &workloads[0].name, line)
}

pub(super) fn apart(context: &Context) -> Result<()> {
    let site = Site::up(context, "pulls-layers", Incus::V7)?;
    let registry = site.lab.registry()?;
    let red = registry.push(REPOSITORY, "red", "v1", "as red")?;
    let blue = registry.push(REPOSITORY, "blue", "v1", "as blue")?;
    let mut apps = vec![
        exact(&registry, "red", &red),
        exact(&registry, "blue", &blue),
    ];
    site.deploy(&apps)?;
    expect_line(&site, "red", "as red")?;
    expect_line(&site, "blue", "as blue")?;
    site.workspace.expect_empty_plan()?;
    let kept = site.pulled()?.len();
    ensure!((1..=2).contains(&kept), "{:?}", site.pulled()?);
    for (name, digest, line) in [("later", &red, "as red"), ("last", &blue, "as blue")] {
        apps.push(exact(&registry, name, digest));
        site.deploy(&apps)?;
        expect_line(&site, name, line)?;
        ensure!(site.pulled()?.len() == kept, "{:?}", site.pulled()?);
    }
    site.workspace.destroy_after_empty_plan()?;
    site.expect_pulled(&[])?;
    drop(registry);
    site.lab.down()
}

pub(super) fn foreign(context: &Context) -> Result<()> {
    let site = Site::up(context, "pulls-foreign", Incus::V7)?;
    let registry = site.lab.registry()?;
    registry.push(REPOSITORY, "theirs", "v1", "as theirs")?;
    let ours = registry.push(REPOSITORY, "ours", "v1", "as ours")?;
    let mut source = json!({
        "type": "image", "mode": "pull", "protocol": "oci", "server": registry.server(), "alias": "app:theirs",
    });
    let image = json!({ "source": source, "aliases": [{ "name": "theirs" }] });
    let pulled = site
        .observer
        .request_and_wait("POST", "/1.0/images", Some(&image))?;
    let fingerprint = pulled["metadata"]["fingerprint"].as_str();
    let path = format!("/1.0/images/{}", fingerprint.context("a fingerprint")?);
    let before = site.observer.get(&path)?;

    site.declare(&[exact(&registry, "web", &ours)])?;
    let apply = site.workspace.apply()?;
    let after = site.observer.get(&path)?;
    let known = |image: &Value| (image["properties"].clone(), image["aliases"].clone());
    ensure!(known(&before) == known(&after), "{before} {after}");
    if apply.code == Some(0) {
        // This Incus build gives the two images different fingerprints, so they don't conflict.
        expect_line(&site, "web", "as ours")?;
        site.workspace.destroy()?.succeeded()?;
        site.observer.get(&path)?;
        drop(registry);
        return site.lab.down();
    }
    apply
        .failed()?
        .says("deletes only images that it pulled")?
        .says("theirs")?;
    ensure!(
        site.observer.workloads("web")?.is_empty(),
        "the refused apply created a workload"
    );

    // Cause the fingerprint conflict again with a cached image: delete `app:theirs`, then create an instance from it.
    site.observer.remove(&path)?;
    source["alias"] = "app:theirs".into();
    let instance = json!({
        "name": "theirs", "type": "container", "source": source,
        "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
    });
    let made = site.observer.post("/1.0/instances", &instance);
    made.context("creating an instance through the raw API")?;
    ensure!(
        site.observer.get(&path)?["cached"] == true,
        "Incus should mark the image as cached"
    );
    site.workspace.apply()?.succeeded()?;
    expect_line(&site, "web", "as ours")?;
    site.workspace.destroy()?.succeeded()?;
    drop(registry);
    site.lab.down()
}
