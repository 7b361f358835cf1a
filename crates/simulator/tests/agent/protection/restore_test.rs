//! Tests the networks of a restore test, and what a failed one tells the user.

use std::collections::BTreeMap;
use std::sync::mpsc;

use domain_fleet::store::record::Record as _;
use domain_fleet::store::scratch::Scratch;
use domain_fleet::unit::Unit;
use domain_protection::moves::RestoreOptions;
use domain_spec::app::AppType;
use reconcile::protection::{backup, restore_test};
use simulator::server::{Driver, Fate};
use tokio::time::{Instant, sleep};

use super::backups::{back_up, declare, up};
use super::db;
use crate::fixtures::stacks::{app, apply_protected_stack};
use crate::fixtures::{ensure_images, networks};
use crate::site::{Site, play, seconds};

/// Crashes each copy of the test `id` three seconds after its start.
async fn crash_copies(site: &Site, id: &str) -> ! {
    let mut seen_at = BTreeMap::new();
    loop {
        let copies = site.control.instances_with(Scratch::KEY, id);
        for copy in copies.into_iter().filter(|copy| copy.is_running) {
            let run = (copy.name.clone(), copy.started_at);
            let age = seen_at.entry(run).or_insert_with(Instant::now).elapsed();
            if copy.name.starts_with("homelab-test-") && age >= seconds(3) {
                site.control.crash(&copy.name);
            }
        }
        sleep(seconds(1) / 10).await;
    }
}

/// Returns the error of a test in which both apps keep exiting. The app `reader` gives up after `deadline` seconds.
async fn failed_test(deadline: u64) -> String {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.control.allow_restic();
    ensure_images(&site.cluster.client, &["restic"]).await;
    site.deploy("agent", "v1").await;
    apply_protected_stack(&site.provider(None), "feeds", declare(None).protection)
        .await
        .expect("a stack");
    let mut reader = app("reader", AppType::GenericStateless, "v1");
    reader.health.healthy_deadline = seconds(deadline);
    for spec in [app("store", AppType::GenericExclusive, "v1"), reader] {
        site.apply(&spec).await.expect("an app");
    }

    let (person, unit) = (site.person(), Unit::Stack("feeds".to_owned()));
    let point = backup::request(&person, &unit, true)
        .await
        .expect("a backup");
    let options = RestoreOptions::default();
    let (seen, plan) = Box::pin(restore_test::plan(&person, &unit, &point, &options))
        .await
        .expect("a plan");
    tokio::select! {
        result = Box::pin(restore_test::run(&person, &seen, &plan, &|_| {})) => {
            result.expect_err("a failure").describe()
        }
        never = crash_copies(&site, &plan.copy.id) => never,
    }
}

#[test]
fn a_failed_test_quotes_why_an_app_has_exited_also_just_after_its_restart() {
    for deadline in [12, 14, 16] {
        let error = play(failed_test(deadline));
        for app in ["store", "reader"] {
            let quote = format!("the copy of app {app} keeps exiting; its last output:\ncrashed");
            assert!(error.contains(&quote), "after {deadline} s: {error}");
        }
    }
}

#[test]
fn a_restore_test_is_neither_on_the_lan_nor_on_a_private_network() {
    play(async {
        let site = up(&declare(None)).await;
        networks::create(&site.control, &site.person()).await;
        let mut spec = networks::joined(declare(None));
        spec.networking.lan = Some(Default::default());
        site.apply(&spec).await.expect("an app");
        let live = site.control.cards("db-g1");
        assert_eq!(live.len(), 2);

        let (person, point) = (site.person(), back_up(&site).await);
        let options = RestoreOptions::default();
        let (seen, plan) = Box::pin(restore_test::plan(&person, &db(), &point, &options))
            .await
            .expect("a plan");
        let (control, id, (sender, cards)) =
            (site.control.clone(), plan.copy.id.clone(), mpsc::channel());
        site.disturb(move |_, _| {
            for copy in control.instances_with(Scratch::KEY, &id) {
                let _ = sender.send(control.cards(&copy.name));
            }
            Fate::Answered
        });
        Box::pin(restore_test::run(&person, &seen, &plan, &|_| {}))
            .await
            .expect("a test");
        let cards = Vec::from_iter(cards.try_iter().flatten());
        assert!(!cards.is_empty());
        for card in cards {
            assert!(
                live.iter().all(|one| one.network != card.network),
                "{card:?}"
            );
        }
    });
}
