//! Tests where a stack is placed, its shared volume and host names, and that exclusive apps keep their addresses.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use domain_spec::app::{AppSpec, AppType};
use futures_util::future::{try_join, try_join_all};
use reconcile::cluster::Cluster;
use reconcile::context::Context;
use reconcile::error::Error;
use reconcile::snapshot::read;
use reconcile::stack::{self, Destroy, StackError};
use serde_json::{Value, json};
use simulator::server::{Fate, FaultInjector, RequestView};
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::fixtures::stacks::{OWNER, app, apply_stack, names_in};
use crate::process::{apply_to, cluster, destroy, ends};
use crate::site::Site;
use crate::with_paused_clock;

const IMAGES: [&str; 3] = ["v1", "v2", "ends"];

impl Site {
    /// Starts a site with the stack `feeds` and its apps.
    async fn with_feeds() -> Self {
        let site = Self::start(0, &IMAGES).await;
        apply_feeds(&cluster(&site.socket)).await;
        site
    }

    async fn apply(&self, spec: &AppSpec) -> Result<(), Error> {
        apply_to(&cluster(&self.socket), spec).await
    }

    fn workloads(&self, app: &str) -> Vec<Value> {
        let list: Value = serde_json::from_slice(&self.server.control().instances()).expect("JSON");
        let mut all = list["metadata"].as_array().expect("a list").clone();
        all.retain(|one| one["config"]["user.homelab-ops.app"] == app);
        all
    }

    /// Returns an app's only workload, and asserts that it runs.
    fn workload(&self, app: &str) -> Value {
        let all = self.workloads(app);
        assert!(
            all.len() == 1 && all[0]["status"] == "Running",
            "{app}: {all:#?}"
        );
        all[0].clone()
    }

    /// Returns the IP and MAC address of an app.
    fn address(&self, app: &str) -> [String; 2] {
        let card = &self.workload(app)["devices"]["eth0"];
        ["ipv4.address", "hwaddr"].map(|key| card[key].as_str().expect(key).to_owned())
    }

    /// Asserts that each of `apps` has exactly `names` in its hosts file. Each pair is (host name, target app).
    async fn expect_names(&self, apps: &[&str], names: &[(&str, &str)]) {
        let line = |(name, app): &(&str, &str)| format!("{} {name}", self.address(app)[0]);
        for app in apps {
            let workload = self.workload(app);
            let found = names_in(
                &cluster(&self.socket),
                workload["name"].as_str().expect("a name"),
            )
            .await;
            assert_eq!(found, names.iter().map(line).collect(), "in {app}");
        }
    }
}

fn database(image: &str) -> AppSpec {
    let mut spec = app("feeds-db", AppType::GenericExclusive, image);
    spec.aliases.insert("db".to_owned());
    spec
}

const NAMES: [(&str, &str); 2] = [("db", "feeds-db"), ("feeds-db", "feeds-db")];

/// Applies the stack and two apps. One app has the same name as the stack.
async fn apply_feeds(cluster: &Cluster) {
    apply_stack(cluster, "feeds").await.expect("the stack");
    let (db, web) = (
        database("v1"),
        app("feeds", AppType::GenericStateless, "v1"),
    );
    try_join(apply_to(cluster, &db), apply_to(cluster, &web))
        .await
        .expect("the apps");
}

/// Kills a process at one of its requests.
struct Killer {
    at: usize,
    /// `RequestLost` kills the process before the request, `ResponseLost` after it.
    fate: Fate,
    count: AtomicUsize,
    killed: Notify,
}

impl FaultInjector for Killer {
    fn fate(&self, asked: &RequestView<'_>) -> Fate {
        // Killing at a GET equals killing before the next write, so skip GETs unless `EXECUTOR_CUTS` is set.
        let counts =
            std::env::var_os("EXECUTOR_CUTS").is_some() || !asked.line().starts_with("GET");
        let before = self.count.fetch_add(usize::from(counts), Ordering::Relaxed);
        if before > self.at {
            return Fate::RequestLost;
        }
        if before < self.at || !counts {
            return Fate::Answered;
        }
        self.killed.notify_one();
        self.fate
    }
}

#[test]
fn a_create_that_is_killed_before_or_after_any_request_is_finished_by_the_next_apply() {
    with_paused_clock(|| async {
        for fate in [Fate::RequestLost, Fate::ResponseLost] {
            let mut at = 0;
            while Box::pin(kill_and_finish(at, fate)).await {
                at += 1;
            }
            assert!(
                at > 20,
                "expected a whole stack apply, but got {at} requests"
            );
        }
    });
}

/// Kills an apply at request number `at`, and checks that a second apply finishes the work. Returns false if the first
/// apply ended before it sent that request.
async fn kill_and_finish(at: usize, fate: Fate) -> bool {
    let mut site = Site::start(0, &IMAGES).await;
    let killer = Arc::new(Killer {
        at,
        fate,
        count: AtomicUsize::new(0),
        killed: Notify::new(),
    });
    let first = cluster(&site.faulty_socket(killer.clone()));
    tokio::select! {
        biased;
        () = killer.killed.notified() => {}
        () = apply_feeds(&first) => return false,
    }
    eprintln!("killed at request {at}, {fate:?}");
    sleep(Duration::from_secs(5)).await;
    apply_feeds(&cluster(&site.socket)).await;

    let seen = read(&cluster(&site.socket)).await.expect("a snapshot");
    let entry = seen.fleet.stack("feeds").expect("the stack");
    assert!(entry.is_idle() && entry.created.is_some(), "{entry:#?}");
    let member = entry.spec.as_ref().and_then(|spec| spec.member.clone());
    let volumes = seen.stack("feeds").volumes;
    assert!(
        volumes.len() == 1 && volumes[0].member == member,
        "{volumes:#?}"
    );
    for app in ["feeds", "feeds-db"] {
        let workload = site.workload(app);
        assert_eq!(workload["location"], json!(member));
        assert_eq!(workload["devices"]["shared"]["source"], "stack.feeds.files");
        assert!(!seen.has_work(app), "{app}");
    }
    site.expect_names(&["feeds", "feeds-db"], &NAMES).await;
    true
}

#[test]
fn stacks_that_are_created_at_once_go_to_different_members() {
    with_paused_clock(|| async {
        let site = Site::start(0, &IMAGES).await;
        let cluster = cluster(&site.socket);
        let stacks = try_join_all(["a", "b", "c"].map(|name| apply_stack(&cluster, name))).await;
        let members = stacks
            .expect("three stacks")
            .into_iter()
            .map(|one| one.spec.member);
        assert_eq!(members.collect::<BTreeSet<_>>().len(), 3);
    });
}

#[test]
fn an_exclusive_app_keeps_its_addresses_through_an_upgrade_a_rollback_and_a_loss() {
    with_paused_clock(|| async {
        let site = Site::start(0, &IMAGES).await;
        let alone = |image| {
            let mut spec = app("db", AppType::GenericExclusive, image);
            (spec.stack, spec.stack_volumes) = (None, [].into());
            spec
        };
        site.apply(&alone("v1")).await.expect("an app");
        let first = site.address("db");
        site.apply(&alone("v2")).await.expect("an upgrade");
        assert_eq!(site.address("db"), first);
        site.apply(&alone("ends"))
            .await
            .expect_err("a broken image");
        assert_eq!(site.address("db"), first);
        let control = site.server.control();
        control.crash("db-g1");
        control
            .ask("DELETE /1.0/instances/db-g1", &Value::Null)
            .await;
        site.apply(&alone("v2")).await.expect("a repair");
        assert_eq!(
            (site.workload("db")["name"].as_str(), site.address("db")),
            (Some("db-g3"), first)
        );
    });
}

#[test]
fn names_come_and_go_in_running_workloads() {
    with_paused_clock(|| async {
        let site = Site::with_feeds().await;
        let before = ["feeds", "feeds-db"].map(|app| site.workload(app)["last_used_at"].clone());
        site.apply(&app("cache", AppType::GenericExclusive, "v1"))
            .await
            .expect("a third app");
        let mut db = database("v1");
        db.aliases = ["postgres".to_owned()].into();
        site.apply(&db).await.expect("another alias");
        let names = [
            ("cache", "cache"),
            ("feeds-db", "feeds-db"),
            ("postgres", "feeds-db"),
        ];
        site.expect_names(&["feeds", "feeds-db", "cache"], &names)
            .await;
        destroy(&site.socket, "cache", None)
            .await
            .expect("a destroy");
        site.expect_names(&["feeds", "feeds-db"], &names[1..]).await;
        assert_eq!(
            ["feeds", "feeds-db"].map(|app| site.workload(app)["last_used_at"].clone()),
            before
        );
    });
}

#[test]
fn an_app_that_does_not_fit_its_stack_is_refused_before_anything_changes() {
    with_paused_clock(|| async {
        let site = Site::with_feeds().await;
        let mut wrong = app("cache", AppType::GenericExclusive, "v1");
        wrong.aliases.insert("db".to_owned());
        wrong
            .stack_volumes
            .values_mut()
            .for_each(|mount| mount.volume = "other".to_owned());
        wrong.workload.devices.clear();
        let elsewhere = AppSpec {
            stack: Some("food".to_owned()),
            ..wrong.clone()
        };
        let three = [
            "Stack feeds has the name db twice",
            "Stack feeds has no volume other",
            "The app has no network card on a managed bridge",
        ];
        for (spec, expected) in [
            (wrong, &three[..]),
            (elsewhere, &["Stack food does not exist"]),
        ] {
            let Err(Error::Preflight { issues, .. }) = site.apply(&spec).await else {
                panic!("it was not refused");
            };
            assert_eq!(
                Vec::from_iter(issues.iter().map(|issue| &issue.summary)),
                expected
            );
        }
        let seen = read(&cluster(&site.socket)).await.expect("a snapshot");
        assert!(!seen.fleet.apps.contains_key("cache"));
    });
}

#[test]
fn a_stack_is_destroyed_after_its_apps_and_returns_to_their_volumes() {
    with_paused_clock(|| async {
        let site = Site::start(0, &IMAGES).await;
        let cluster = &cluster(&site.socket);
        let remove = async |name: &str| {
            let destroy = Destroy {
                stack: name.to_owned(),
                owner: OWNER.to_owned(),
                deletes_volumes: true,
                keeps_unfinished: false,
            };
            stack::destroy(&Context::new(cluster, &ends()), &destroy).await
        };
        // Put `other` on the emptiest member first, so that `feeds` lands on a member that is not the default choice.
        apply_stack(cluster, "other").await.expect("a stack");
        apply_feeds(cluster).await;
        let home = site.workload("feeds-db")["location"].clone();
        let refused = remove("feeds").await;
        assert!(
            matches!(&refused, Err(StackError::Refused(issues)) if issues[0].detail.contains("feeds, feeds-db")),
            "{refused:?}"
        );
        for app in ["feeds", "feeds-db"] {
            destroy(&site.socket, app, None).await.expect("a destroy");
        }
        let volumes = async || {
            read(cluster)
                .await
                .expect("a snapshot")
                .stack("feeds")
                .volumes
        };
        assert_eq!(volumes().await.len(), 1);
        for name in ["feeds", "other"] {
            remove(name).await.expect("a destroy");
        }
        assert_eq!(volumes().await, []);
        apply_feeds(cluster).await;
        assert_eq!(site.workload("feeds-db")["location"], home);
    });
}
