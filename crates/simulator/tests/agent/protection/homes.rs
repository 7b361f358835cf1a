//! Tests what a person does after an outage or a maintenance: moves the units home, and deletes the rescue volumes.

use domain_fleet::member::State;
use domain_protection::rescue::Request;
use domain_spec::app::AppType::{GenericExclusive, GenericStateless};
use domain_spec::app::Replicas;
use reconcile::member::evacuation;
use reconcile::protection::moves::home;
use reconcile::protection::rescue;
use serde_json::json;

use super::*;
use crate::fixtures::declare;
use crate::fixtures::stacks::{app, apply_protected_stack};
use crate::moves::move_to;

/// Declares an app with a volume and `allow_stop`, and without a standby.
fn movable(name: &str, member: &str) -> AppSpec {
    AppSpec {
        placement: Some(Placement {
            allow_stop: true,
            ..Placement::on_member(member)
        }),
        ..declare(name, GenericExclusive, Replicas::Count(1), "v1")
    }
}

impl Site {
    async fn set_state(&self, member: &str, state: State) {
        let changed = Box::pin(evacuation::run(&self.person(), member, state, &|_| {})).await;
        changed.expect("a new state");
    }

    async fn maintain(&self, member: &str) {
        self.set_state(member, State::Evacuated).await;
        self.set_state(member, State::Online).await;
    }

    /// Returns the summary of the note that offers `move --home`.
    async fn offer(&self) -> Option<String> {
        let mut notes = self.full_report().await.notes.into_iter();
        let offer = notes.find(|note| note.help.contains("`homelabctl move --home`"));
        offer.map(|note| note.summary)
    }

    /// Returns what has failed to move.
    async fn move_home(&self) -> Vec<String> {
        let ways = home::read(&self.cluster, None).await.expect("a look");
        let failures = Box::pin(home::run(&self.person(), &ways, &|_| {})).await;
        failures.iter().map(|(way, _)| way.subject()).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn after_an_outage_one_command_moves_all_back_and_one_deletes_its_rescue_volumes() {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.deploy("agent", "v1").await;
    let stack = apply_protected_stack(&site.cluster, "feeds", standby(None)).await;
    stack.expect("a stack");
    for (name, r#type) in [("db", GenericExclusive), ("web", GenericStateless)] {
        site.apply(&app(name, r#type, "v1")).await.expect("an app");
    }
    let home = &site.member_of("db");
    let notes = AppSpec {
        protection: standby(None),
        ..movable("notes", home)
    };
    site.apply(&notes).await.expect("an app");
    site.write(1);
    sleep(seconds(130)).await;
    site.control.power_off(home);
    site.fence(home).await;
    sleep(seconds(180)).await;
    site.write(2);
    assert_eq!(site.offer().await, None, "the home is still off");
    for (member, reason) in [(&**home, "still has its data"), ("m22", "has no member")] {
        let planned = Box::pin(rescue::plan_outage(&site.cluster, member, false)).await;
        let (_, refusals) = planned.expect("a look");
        assert!(refusals.concat().contains(reason), "{refusals:?}");
    }

    site.control.bring_back(home);
    sleep(seconds(240)).await;
    let offer = format!("Member {home} can take back app notes, stack feeds");
    assert_eq!(site.offer().await, Some(offer));
    let problems = site.full_report().await.problems;
    let command = format!("`homelabctl delete-rescue --outage {home}`");
    assert!(
        matches!(&problems[..], [only] if only.summary.ends_with("3 rescue volumes") && only.help.contains(&command)),
        "{problems:#?}"
    );

    assert_eq!(site.move_home().await, [""; 0]);
    for app in ["db", "web", "notes"] {
        assert_eq!(site.member_of(app), *home);
    }
    assert_eq!((site.records(), site.offer().await), (vec![1, 2], None));

    let planned = Box::pin(rescue::plan_outage(&site.cluster, home, false)).await;
    let (rescues, refusals) = planned.expect("a look");
    assert_eq!((rescues.len(), refusals), (3, vec![]));
    let request = Request {
        names: rescues.into_iter().map(|one| one.volume.name).collect(),
        ..Request::default()
    };
    let deleted = Box::pin(rescue::delete(&site.person(), &request)).await;
    deleted.expect("a deletion");
    sleep(seconds(130)).await;
    assert_eq!(site.full_report().await.problems, []);
}

#[tokio::test(start_paused = true)]
async fn a_unit_that_cannot_move_home_keeps_its_offer_and_stops_no_other() {
    let site = Site::with(&[]).await;
    for name in ["db", "notes"] {
        site.apply(&movable(name, "m1")).await.expect("an app");
    }
    site.write(1);
    site.set_state("m1", State::Evacuated).await;
    assert!(site.running_db().is_some_and(|(_, member)| member != "m1"));
    assert_eq!(site.offer().await, None, "the home is still evacuated");
    site.set_state("m1", State::Online).await;
    site.settles_within(240).await;
    assert_eq!(site.full_report().await.problems, []);

    let protect = async |value: &str| {
        let patch = json!({ "config": { "security.protection.delete": value } });
        site.ask("PATCH /1.0/instances/db-g1", patch).await;
    };
    protect("true").await;
    assert_eq!(site.move_home().await, ["app db"]);
    assert_eq!(site.member_of("notes"), "m1");
    let offer = site.offer().await;
    assert_eq!(offer.as_deref(), Some("Member m1 can take back app db"));
    protect("false").await;
    assert_eq!(site.move_home().await, [""; 0]);
    assert_eq!(
        (site.member_of("db"), site.records()),
        ("m1".to_owned(), vec![1])
    );
}

#[tokio::test(start_paused = true)]
async fn a_move_or_a_declaration_ends_the_offer_and_names_the_next_home() {
    for is_declared in [false, true] {
        let site = Site::bare(3).await;
        site.apply(&movable("db", "m1")).await.expect("an app");
        site.maintain("m1").await;
        site.apply(&movable("db", "m1")).await.expect("an apply");
        assert!(site.offer().await.is_some());
        assert_eq!(site.member_of("db"), "m2");
        let chosen = if is_declared {
            site.apply(&movable("db", "m2")).await.expect("an apply");
            "m2"
        } else {
            move_to(&site, db(), "m3").await.expect("a move");
            "m3"
        };
        assert_eq!(site.offer().await, None);
        // An app that lands on its declared member gets no offer.
        site.set_state("m1", State::Evacuated).await;
        site.maintain(chosen).await;
        assert_eq!(site.move_home().await, [""; 0]);
        assert_eq!(site.member_of("db"), chosen);
    }
}

#[tokio::test(start_paused = true)]
async fn a_person_keeps_a_unit_where_it_is_even_after_the_plan_was_shown() {
    let site = Site::bare(3).await;
    site.apply(&movable("db", "m1")).await.expect("an app");
    site.maintain("m1").await;
    let ways = home::read(&site.cluster, None).await.expect("a look");
    let forgotten = home::forget(&site.person(), &db(), None).await;
    assert!(forgotten.expect("a record"));
    let failures = Box::pin(home::run(&site.person(), &ways, &|_| {})).await;
    assert_eq!((failures.len(), site.member_of("db")), (1, "m2".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn only_the_replica_that_an_evacuation_has_moved_goes_home() {
    let site = Site::bare(3).await;
    let mut declared = movable("notes", "m1");
    declared.replicas = Replicas::Count(2);
    declared.placement.as_mut().expect("a placement").member = None;
    site.apply(&declared).await.expect("an app");
    let members =
        || BTreeSet::from_iter(site.instances_of("notes").into_iter().map(|one| one.member));
    let before = members();
    site.maintain(before.last().expect("a member")).await;
    assert_ne!(members(), before);
    assert_eq!(site.move_home().await, [""; 0]);
    assert_eq!((before.len(), members()), (2, before));
}

#[tokio::test(start_paused = true)]
async fn the_plan_of_an_evacuation_names_the_unit_that_must_move_and_cannot() {
    let site = Site::bare(3).await;
    for name in ["db", "notes"] {
        site.apply(&movable(name, "m1")).await.expect("an app");
    }
    let patch = json!({ "config": { "security.protection.delete": "true" } });
    site.ask("PATCH /1.0/instances/db-g0", patch).await;
    let plan = Box::pin(evacuation::plan(&site.cluster, "m1", State::Evacuated)).await;
    let stuck = plan.expect("a plan").stuck;
    assert!(
        matches!(&stuck[..], [(unit, issues)] if *unit == db() && issues[0].summary.contains("protected")),
        "{stuck:?}"
    );
}
