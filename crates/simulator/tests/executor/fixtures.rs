//! Images and app declarations that the rollout tests and the agent tests share.

#[path = "fixtures/jobs.rs"]
#[allow(dead_code, reason = "the rollout tests declare no jobs")]
pub(crate) mod jobs;
#[path = "fixtures/networks.rs"]
#[allow(dead_code, reason = "the rollout tests declare no networks")]
pub(crate) mod networks;
#[path = "fixtures/stacks.rs"]
pub(crate) mod stacks;

use std::collections::BTreeMap;

use domain_spec::app::{AppSpec, AppType, Replicas, Volume, VolumeClass};
use domain_spec::image::{Image, ImageReference};
use incus::{Client, image};

use crate::archive::archive;

/// Uploads an image and returns its fingerprint. If `name` is `ends` or `fails`, the image's instances don't run.
pub(crate) async fn upload(
    incus: &Client,
    name: &str,
    properties: &BTreeMap<String, String>,
) -> String {
    let archive = archive(
        &[(&format!("simulator.{name}"), "no configuration")],
        "rootfs/",
    );
    let uploaded = incus
        .finish(image::upload("default", archive.into(), properties))
        .await
        .expect("an image");
    uploaded.metadata["fingerprint"]
        .as_str()
        .expect("a fingerprint")
        .to_owned()
}

pub(crate) async fn ensure_images(incus: &Client, aliases: &[&str]) {
    for alias in aliases {
        if incus.send(image::alias("default", alias)).await.is_err() {
            let fingerprint = upload(incus, alias, &BTreeMap::new()).await;
            incus
                .send(image::create_alias("default", alias, &fingerprint))
                .await
                .expect("an alias");
        }
    }
}

/// Declares an app with a local image. An exclusive app gets the volume `data`.
pub(crate) fn declare(name: &str, r#type: AppType, replicas: Replicas, alias: &str) -> AppSpec {
    let mut spec = AppSpec::new(
        name,
        r#type,
        replicas,
        Image::local(ImageReference::Alias(alias.to_owned())),
    );
    if r#type == AppType::GenericExclusive {
        let data = Volume {
            class: VolumeClass::Local,
            pool: None,
            path: "/data".to_owned(),
            size: None,
            owner: None,
        };
        spec.volumes.insert("data".to_owned(), data);
    }
    spec
}

/// Makes the workloads count as OCI containers, whose root disk holds no data. The simulator has no registry.
#[allow(dead_code, reason = "not all test programs use it")]
pub(crate) fn as_oci(mut spec: AppSpec) -> AppSpec {
    spec.workload
        .config
        .insert("image.type".to_owned(), "oci".to_owned());
    spec
}
