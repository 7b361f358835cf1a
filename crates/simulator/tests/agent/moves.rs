//! Tests of moves, with a client that writes all the time and remembers each confirmed write.

mod aborted;
mod arrival;
mod blockers;
mod boots;
mod effects;
mod fenced;
pub(crate) mod interrupted;
pub(crate) mod machines;
mod orphaned;

use crate::fixtures::stacks::{app, apply_stack, names_in};
use crate::site::{Site, seconds, spec};
use domain_fleet::unit::Unit;
use domain_protection::moves::Request;
use domain_spec::app::{AppSpec, AppType, Placement};
use reconcile::error::Error;
use reconcile::protection::moves;
use serde_json::json;
use simulator::server::Fate;
use std::collections::BTreeSet;
use tokio::time::sleep;

fn request(unit: Unit, to: &str) -> Request {
    Request {
        unit,
        to: to.to_owned(),
        from: None,
        replica: None,
        allow_stop: true,
        reason: "a test".to_owned(),
    }
}

fn db() -> Unit {
    Unit::App("db".to_owned())
}

pub(crate) async fn move_to(site: &Site, unit: Unit, to: &str) -> Result<(), Error> {
    Box::pin(moves::run(&site.person(), &request(unit, to), &|_| {})).await
}

/// Writes to `db` ten times a second while `change` runs. Then checks that `db` runs once, with every confirmed write.
pub(crate) async fn with_writes<T>(site: &Site, change: impl Future<Output = T>) -> T {
    let mut confirmed = BTreeSet::new();
    let write = async {
        for record in 0..=u64::MAX {
            if site
                .instances_of("db")
                .iter()
                .any(|one| site.control.write(&one.name, [record]))
            {
                confirmed.insert(record);
            }
            sleep(seconds(1) / 10).await;
        }
    };
    let result = tokio::select! {
        biased;
        () = write => unreachable!("the client writes for ever"),
        result = Box::pin(change) => result,
    };
    let [only] = &site.instances_of("db")[..] else {
        panic!("db has the instances {:?}", site.describe("db"));
    };
    let volumes = site.control.read(&only.name);
    assert!(
        only.runs && !volumes.is_empty() && !confirmed.is_empty(),
        "{only:?}"
    );
    assert!(
        volumes.iter().all(|data| data.is_superset(&confirmed)),
        "confirmed writes are lost"
    );
    result
}

/// Returns each volume as `name on member`, except the retired ones.
fn volumes(site: &Site) -> Vec<String> {
    let all = site.control.volumes();
    let describe = |one: &serde_json::Value| {
        format!("{} on {}", one["name"], one["location"]).replace('"', "")
    };
    let mut all: Vec<String> = all.as_array().into_iter().flatten().map(describe).collect();
    all.retain(|one| !one.starts_with("homelab.retired."));
    all.sort();
    all
}

fn pinned(name: &str, member: &str) -> AppSpec {
    let placement = Placement {
        allow_stop: name == "db",
        ..Placement::on_member(member)
    };
    AppSpec {
        placement: Some(placement),
        ..spec(name, "v1")
    }
}

async fn with_db_on_m1() -> Site {
    let site = Site::with(&[]).await;
    site.apply(&pinned("db", "m1")).await.expect("an app");
    site
}

#[tokio::test(start_paused = true)]
async fn a_moved_app_stays_until_its_declared_member_changes() {
    let site = with_db_on_m1().await;
    with_writes(&site, move_to(&site, db(), "m2"))
        .await
        .expect("a move");
    assert_eq!(volumes(&site), ["db-data on m2"]);
    site.apply(&pinned("db", "m1")).await.expect("an apply");
    assert_eq!(
        (site.describe("db"), site.member_of("db")),
        (vec!["db-g1 v1".to_owned()], "m2".to_owned())
    );
    site.expect_quiet(300).await;

    with_writes(&site, site.apply(&pinned("db", "m3")))
        .await
        .expect("a move");
    assert_eq!(volumes(&site), ["db-data on m3"]);
    site.settles_within(1).await;
    assert!(site.fleet().await.moves.is_empty());
    let history = site.history().await;
    assert!(
        history.contains("app db: has moved from m1 to m2 (a test)"),
        "{history}"
    );
    assert!(
        history.contains("app db: has moved from m2 to m3 (`placement.member` has changed)"),
        "{history}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_stack_moves_with_all_its_apps_and_volumes() {
    let site = Site::with(&[]).await;
    apply_stack(&site.cluster, "feeds").await.expect("a stack");
    let specs = [
        app("db", AppType::GenericExclusive, "v1"),
        app("web", AppType::GenericStateless, "v1"),
    ];
    for spec in &specs {
        site.apply(spec).await.expect("an app");
    }
    let to = site.other_than(&site.member_of("db"));
    site.requests();
    with_writes(&site, move_to(&site, Unit::Stack("feeds".to_owned()), &to))
        .await
        .expect("a move");
    let requests = site.requests();
    let starts: Vec<_> = requests
        .iter()
        .filter(|(_, line)| line.starts_with("PUT") && line.contains("/state"))
        .collect();
    let position = |name: &str| {
        starts
            .iter()
            .position(|(_, line)| line.contains(name))
            .expect(name)
    };
    assert!(
        position("web-g0") < position("db-g0") && position("db-g1") < position("web-g1"),
        "{starts:?}"
    );
    assert_eq!(
        volumes(&site),
        [
            format!("db-data on {to}"),
            format!("stack.feeds.files on {to}")
        ]
    );
    assert_eq!(names_in(&site.cluster, "web-g1").await.len(), 1);

    apply_stack(&site.cluster, "feeds").await.expect("a stack");
    site.apply(&specs[1]).await.expect("an app");
    assert_eq!(site.member_of("web"), to);
    site.settles_within(1).await;
}

#[tokio::test(start_paused = true)]
async fn a_stateless_app_moves_without_a_stop() {
    let site = Site::with(&[]).await;
    site.apply(&pinned("web", "m1")).await.expect("an app");
    let watch = async {
        while site.instances_of("web").iter().any(|one| one.runs) {
            sleep(seconds(1) / 100).await;
        }
    };
    tokio::select! {
        () = watch => panic!("no replica runs"),
        moved = site.apply(&pinned("web", "m3")) => moved.expect("a move"),
    }
    assert_eq!(site.member_of("web"), "m3");
    move_to(&site, Unit::App("web".to_owned()), "m2")
        .await
        .expect("a move");
    site.apply(&pinned("web", "m3")).await.expect("an apply");
    assert_eq!(site.member_of("web"), "m2");
    site.expect_quiet(300).await;
}

#[tokio::test(start_paused = true)]
async fn an_app_that_fails_on_its_new_member_returns_with_the_writes_it_accepted_there() {
    let site = with_db_on_m1().await;
    let crash = async {
        while !site
            .instances_of("db")
            .iter()
            .any(|one| one.runs && one.member == "m2")
        {
            sleep(seconds(1) / 10).await;
        }
        sleep(seconds(1)).await;
        site.control.crash("db-g1");
    };
    let (moved, ()) = with_writes(&site, async {
        tokio::join!(move_to(&site, db(), "m2"), crash)
    })
    .await;
    let error = moved.expect_err("the app has failed").describe();
    assert!(error.contains("db-g1: it ended by itself"), "{error}");
    assert_eq!(volumes(&site), ["db-data on m1"]);
    site.settles_within(1).await;
}

#[tokio::test(start_paused = true)]
async fn a_copy_is_repeated_a_few_times_if_the_app_deletes_a_file_meanwhile() {
    for (mut failures, home) in [(4, "db-data on m2"), (5, "db-data on m1")] {
        let site = with_db_on_m1().await;
        site.disturb(move |_, line| {
            if failures > 0 && line.starts_with("POST /1.0/storage-pools/local/volumes/custom?") {
                failures -= 1;
                Fate::Refused(
                    "rsync warning: some files vanished before they could be transferred (code 24)",
                )
            } else {
                Fate::Answered
            }
        });
        let moved = with_writes(&site, move_to(&site, db(), "m2")).await;
        assert_eq!(volumes(&site), [home], "{:?}", moved.err());
    }
}

#[tokio::test(start_paused = true)]
async fn an_app_starts_again_where_it_was_if_the_last_copy_fails() {
    let site = with_db_on_m1().await;
    let mut is_stopped = false;
    site.disturb(move |_, line| {
        is_stopped |= line.starts_with("PUT /1.0/instances/db-g0/state");
        if is_stopped && line.starts_with("POST /1.0/storage-pools/local/volumes/custom?") {
            Fate::Refused("No space left on device")
        } else {
            Fate::Answered
        }
    });
    let error = with_writes(&site, move_to(&site, db(), "m2"))
        .await
        .expect_err("a full pool")
        .describe();
    assert!(
        error.contains("keeps its member") && error.contains("No space left"),
        "{error}"
    );
    assert_eq!(
        (site.describe("db"), volumes(&site)),
        (
            vec!["db-g0 v1".to_owned()],
            vec!["db-data on m1".to_owned()]
        )
    );
    let snapshots = site
        .ask(
            "GET /1.0/storage-pools/local/volumes/custom/db-data/snapshots",
            json!(null),
        )
        .await;
    assert_eq!(snapshots, json!([]));
}

#[tokio::test(start_paused = true)]
async fn the_old_volume_stays_if_it_has_snapshots_of_a_user() {
    let site = with_db_on_m1().await;
    site.ask(
        "POST /1.0/storage-pools/local/volumes/custom/db-data/snapshots?target=m1",
        json!({ "name": "mine" }),
    )
    .await;
    move_to(&site, db(), "m2").await.expect("a move");
    move_to(&site, db(), "m1").await.expect("a move back");
    let volumes = volumes(&site);
    assert!(
        matches!(&volumes[..], [live, old] if live == "db-data on m1" && old.starts_with("homelab.rescue.")),
        "{volumes:?}"
    );
    assert!(
        site.history()
            .await
            .contains("keeps its old volume as local/homelab.rescue.")
    );
}
