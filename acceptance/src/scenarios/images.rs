//! Tests how Incus itself handles OCI images from the lab's registry, without the provider.

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};

use super::{wait_for_line, wait_for_version};
use crate::lab::{Incus, Lab, POOL, Registry};
use crate::observer::Observer;
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "incus_caches_the_oci_image_of_a_tag",
        proves: "Incus 7.0 runs an OCI image. After the tag has moved, a new instance gets the new image by digest, \
                 and by tag only with caching off. With caching off and the registry down, the create fails.",
        group: "lab",
        needs: &[Need::Incus7, Need::Registry],
        seconds: 7,
        tier: Tier::Scenarios,
        run: moved_tag,
    },
    Scenario {
        name: "incus_may_confuse_oci_images_with_the_same_layers",
        proves: "Early builds of Incus 7.0 identify an OCI image by its layers, so they use the cached one of two \
                 images that differ only in their configuration. Fixed builds give each image its own fingerprint.",
        group: "lab",
        needs: &[Need::Incus7, Need::Registry],
        seconds: 5,
        tier: Tier::Scenarios,
        run: same_layers,
    },
    Scenario {
        name: "the_older_incus_has_no_oci_images",
        proves: "Incus 6.0 refuses an instance of an OCI image, and says that it does not know the protocol.",
        group: "lab",
        needs: &[Need::Registry],
        seconds: 4,
        tier: Tier::Scenarios,
        run: refused,
    },
];

const REPOSITORY: &str = "app";
const TAG: &str = "stable";
const BY_TAG: &str = "app:stable";

fn moved_tag(_: &Context) -> Result<()> {
    let lab = Lab::up_with("oci", 1, Incus::V7)?;
    let mut registry = lab.registry()?;
    let observer = lab.observer();
    let older = push(&registry, "v1", "app v1")?;
    create(&observer, &registry, "first", BY_TAG)?;
    expect(&observer, "first", "v1", "app v1")?;

    let newer = push(&registry, "v2", "app v2")?;
    ensure!(older != newer, "both versions are {older}");
    // Incus caches the image of a tag for hours, so this instance still gets v1 although the tag now points to v2.
    create(&observer, &registry, "kept", BY_TAG)?;
    expect(&observer, "kept", "v1", "app v1")?;
    create(&observer, &registry, "exact", &by_digest(&newer))?;
    expect(&observer, "exact", "v2", "app v2")?;
    let looks_up = json!({ "config": { "images.auto_update_interval": "0" } });
    observer.request("PATCH", "/1.0", Some(&looks_up))?;
    create(&observer, &registry, "moved", BY_TAG)?;
    expect(&observer, "moved", "v2", "app v2")?;
    wait_for_version(&observer, "first", "v1")?;
    ensure!(registry.digest(REPOSITORY, &older)? == older);

    registry.stop()?;
    let told = refusal(&observer, &registry, BY_TAG)?;
    ensure!(told.contains("connection refused"), "{told}");
    registry.start()?;
    create(&observer, &registry, "again", BY_TAG)?;
    expect(&observer, "again", "v2", "app v2")?;
    drop(registry);
    lab.down()
}

fn same_layers(_: &Context) -> Result<()> {
    let lab = Lab::up_with("oci-layers", 1, Incus::V7)?;
    let registry = lab.registry()?;
    let observer = lab.observer();
    let older = push(&registry, "v1", "as it was")?;
    let newer = push(&registry, "v1", "as it is now")?;
    ensure!(older != newer, "both are {older}");
    create(&observer, &registry, "older", &by_digest(&older))?;
    expect(&observer, "older", "v1", "as it was")?;
    let kept = fingerprint(&observer, "older")?;
    create(&observer, &registry, "newer", &by_digest(&newer))?;
    if fingerprint(&observer, "newer")? == kept {
        // Both digests have the same fingerprint in Incus, so the instance `newer` runs the cached older image.
        expect(&observer, "newer", "v1", "as it was")?;
        observer.remove(&format!("/1.0/images/{kept}"))?;
        create(&observer, &registry, "right", &by_digest(&newer))?;
        expect(&observer, "right", "v1", "as it is now")?;
        ensure!(fingerprint(&observer, "right")? == kept);
    } else {
        expect(&observer, "newer", "v1", "as it is now")?;
    }
    drop(registry);
    lab.down()
}

fn refused(_: &Context) -> Result<()> {
    let lab = Lab::up_with("oci-older", 1, Incus::V6)?;
    let registry = lab.registry()?;
    let digest = push(&registry, "v1", "app v1")?;
    let observer = lab.observer();
    refusal(&observer, &registry, BY_TAG)?;
    // The build of Debian 13 checks first that the name is a fingerprint. Only then does it name the protocol.
    let told = refusal(&observer, &registry, digest.trim_start_matches("sha256:"))?;
    ensure!(told.contains("Unsupported protocol: oci"), "{told}");
    drop(registry);
    lab.down()
}

/// Pushes a test image as [`TAG`], checks that the tag resolves to that image, and returns the image's digest.
fn push(registry: &Registry, version: &str, line: &str) -> Result<String> {
    let pushed = registry.push(REPOSITORY, TAG, version, line)?;
    let named = registry.digest(REPOSITORY, TAG)?;
    ensure!(
        pushed == named,
        "{version} is {pushed}, {TAG} names {named}"
    );
    let [by_tag, by_digest] = [TAG, &pushed].map(|name| registry.manifest(REPOSITORY, name));
    let (by_tag, by_digest) = (by_tag?, by_digest?);
    ensure!(by_tag == by_digest, "{by_tag} {by_digest}");
    Ok(pushed)
}

fn by_digest(digest: &str) -> String {
    format!("{REPOSITORY}@{digest}")
}

/// Creates an instance from an OCI image through the raw API.
fn create(observer: &Observer, registry: &Registry, name: &str, image: &str) -> Result<Value> {
    let instance = json!({
        "name": name, "type": "container", "start": true,
        "source": {
            "type": "image", "mode": "pull", "protocol": "oci",
            "server": registry.server(), "alias": image,
        },
        "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
    });
    observer.request_and_wait("POST", "/1.0/instances", Some(&instance))
}

/// Checks that creating an instance fails and leaves nothing behind. Returns the error.
fn refusal(observer: &Observer, registry: &Registry, image: &str) -> Result<String> {
    let Err(error) = create(observer, registry, "never", image) else {
        bail!("Incus should have refused to create the instance");
    };
    let instances = observer.instances("default")?;
    let left = instances.iter().any(|instance| instance["name"] == "never");
    ensure!(
        !left,
        "the instance exists although its create failed: {error:#}"
    );
    Ok(format!("{error:#}"))
}

/// Returns the fingerprint of the image that an instance was created from.
fn fingerprint(observer: &Observer, name: &str) -> Result<String> {
    let instance = observer.instance(name)?;
    let base = instance["config"]["volatile.base_image"].as_str();
    Ok(base.context("an image")?.to_owned())
}

/// Checks that a new instance prints `line` and serves `version`.
fn expect(observer: &Observer, name: &str, version: &str, line: &str) -> Result<()> {
    wait_for_line(observer, name, line)?;
    wait_for_version(observer, name, version)
}
