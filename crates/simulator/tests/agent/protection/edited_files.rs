//! Tests that no operation loses what an app has saved into one of its `files`.

use domain_spec::app::{File, FileSource, Mode};
use domain_workloads::power::Action::{Start, Stop};

use super::*;
use crate::moves::move_to;
use crate::power;

const PATH: &str = "/etc/settings";

fn with_file(image: &str, text: &str) -> AppSpec {
    let mut spec = protected(image);
    spec.placement = None;
    spec.protection = standby(None);
    let file = File {
        reload: None,
        write_once: false,
        source: FileSource::Text(text.to_owned()),
        mode: Mode(0o644),
        owner: "0:0".parse().expect("an owner"),
    };
    spec.files.insert(PATH.to_owned(), file);
    spec
}

/// Starts agents and `db`, which changes its file from "light" to "dark".
async fn edited() -> Site {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.deploy("agent", "v1").await;
    site.apply(&with_file("v1", "light")).await.expect("an app");
    assert!(site.control.edit_file("db-g0", PATH, "dark"));
    site
}

impl Site {
    /// Returns the file's text in each instance that has the file, the running one first.
    fn settings(&self) -> Vec<String> {
        let mut instances = self.control.instances_with(APP, "db");
        instances.extend(self.control.instances_with(RESCUE_OF, "db"));
        let texts = instances
            .iter()
            .map(|one| self.control.file(&one.name, PATH));
        texts.flatten().collect()
    }

    async fn move_away(&self) {
        let to = self.other_than(&self.member_of("db"));
        move_to(self, db(), &to).await.expect("a move");
    }
}

const APP: &str = domain_spec::app::key::APP;
const RESCUE_OF: &str = domain_spec::app::key::RESCUE_OF;

#[tokio::test(start_paused = true)]
async fn an_edited_file_moves_with_its_app() {
    let site = edited().await;
    for _ in 0..2 {
        site.move_away().await;
        assert_eq!(site.settings(), ["dark"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_edited_file_outlasts_two_moves_of_a_stopped_app() {
    let site = edited().await;
    power::run(&site, Stop, "db").await.expect("a stop");
    site.move_away().await;
    site.move_away().await;
    power::run(&site, Start, "db").await.expect("a start");
    assert_eq!(site.settings(), ["dark"]);
}

#[tokio::test(start_paused = true)]
async fn an_edited_file_outlasts_a_change_of_a_stopped_app() {
    let site = edited().await;
    power::run(&site, Stop, "db").await.expect("a stop");
    for image in ["v2", "v3"] {
        site.apply(&with_file(image, "light"))
            .await
            .expect("a change");
    }
    power::run(&site, Start, "db").await.expect("a start");
    assert_eq!(site.settings(), ["dark"]);
}

#[tokio::test(start_paused = true)]
async fn a_stopped_app_gets_new_content_for_a_file_that_it_has_not_edited() {
    let site = edited().await;
    assert!(site.control.edit_file("db-g0", PATH, "light"));
    power::run(&site, Stop, "db").await.expect("a stop");
    site.apply(&with_file("v1", "blue"))
        .await
        .expect("a change");
    power::run(&site, Start, "db").await.expect("a start");
    assert_eq!(site.settings(), ["blue"]);
}

#[tokio::test(start_paused = true)]
async fn an_edited_file_outlasts_the_restore_of_an_older_image() {
    let site = edited().await;
    site.apply(&with_file("v2", "light"))
        .await
        .expect("an upgrade");
    let point = site.points(&db(), PointKind::Upgrade).await.remove(0);
    restore::restore(&site, &point).await.expect("a restore");
    assert_eq!(site.settings(), ["dark"]);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_returns_keeps_an_edited_file_in_a_rescue_instance() {
    let site = edited().await;
    sleep(seconds(130)).await;
    let home = &site.member_of("db");
    site.control.power_off(home);
    site.fence(home).await;
    sleep(seconds(180)).await;
    site.control.bring_back(home);
    sleep(seconds(240)).await;
    site.apply(&with_file("v2", "light"))
        .await
        .expect("an upgrade");
    assert_eq!(site.settings(), ["light", "dark"]);
    assert_eq!(site.volumes_like("homelab.rescue.").len(), 1);
    site.expect_in_status("The stopped instance db-g0").await;
}

#[tokio::test(start_paused = true)]
async fn a_move_keeps_an_imported_instance() {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.apply(&with_file("v1", "light")).await.expect("an app");
    let adopted = serde_json::json!({ "config": { domain_spec::app::key::ADOPTED: "db-g0" } });
    site.ask("PATCH /1.0/instances/db-g0", adopted).await;
    assert!(site.control.edit_file("db-g0", PATH, "dark"));
    site.move_away().await;
    assert_eq!(site.settings(), ["light", "dark"]);
}

#[tokio::test(start_paused = true)]
async fn a_new_app_of_the_same_name_leaves_the_edits_of_a_destroyed_one() {
    let site = edited().await;
    power::run(&site, Stop, "db").await.expect("a stop");
    site.move_away().await;
    site.destroy("db").await.expect("a destroy");
    for image in ["v1", "v2"] {
        site.apply(&with_file(image, "light"))
            .await
            .expect("an app");
    }
    assert_eq!(site.settings(), ["light", "dark"]);
}
