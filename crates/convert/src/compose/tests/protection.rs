//! Tests the volumes, checks and snapshots that follow from the image and the pool.

use std::sync::Arc;
use std::time::Duration;

use domain_spec::image::{Healthcheck, ImageConfig};

use super::*;
use crate::compose::Destination;

fn onto(has_cheap_snapshots: bool, volumes: &[&str], text: &str) -> Outcome {
    let image = ImageConfig {
        volumes: volumes.iter().map(|path| (*path).to_owned()).collect(),
        healthcheck: Healthcheck::new(&["CMD", "true"].map(str::to_owned), &[], Duration::ZERO),
        ..ImageConfig::default()
    };
    project(&[("compose.yaml", text)], |options| {
        options.destination = Arc::new(Destination {
            has_cheap_snapshots: Some(has_cheap_snapshots),
            is_cluster: None,
            images: [("nginx".to_owned(), image)].into(),
        });
    })
}

#[test]
fn each_volume_of_the_image_that_nothing_covers_gets_a_volume() {
    let text = web("volumes: ['./data:/data']\ntmpfs: [/cache]");
    onto(
        true,
        &["/cache", "/data/db", "/srv/data/", "/srv/data/inner"],
        &text,
    )
    .has(r#"path = "/srv/data" }"#)
    .lacks("/data/db")
    .lacks("inner")
    .lacks("/cache is")
    .lacks("has not read");
    file(&text).reports(Severity::Todo, 3, "has not read");
}

#[test]
fn only_data_on_a_pool_with_cheap_snapshots_gets_them_and_a_stack_has_the_setting() {
    let count = |outcome: Outcome| {
        outcome
            .has("homelab_app")
            .hcl
            .matches("snapshot_before_upgrade")
            .count()
    };
    assert_eq!(count(onto(true, &["/data"], &web(""))), 1);
    assert_eq!(count(onto(false, &["/data"], &web(""))), 0);
    assert_eq!(count(onto(true, &[], &web(""))), 0);
    assert_eq!(
        count(onto(
            true,
            &["/data"],
            "services: {a: {image: nginx}, b: {image: nginx}}"
        )),
        1
    );
}

#[test]
fn the_check_of_the_image_applies_unless_the_service_runs_another_command_or_disables_it() {
    onto(true, &[], &web("")).has("image = {}");
    for settings in ["command: worker", "healthcheck: {disable: true}"] {
        onto(true, &[], &web(settings))
            .has("homelab_app")
            .lacks("image = {}");
    }
}
