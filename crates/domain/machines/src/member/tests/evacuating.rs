//! Tests the steps and refusals of `homelabctl evacuate`.

use domain_fleet::data::{DataRecord, Stale, Workloads};
use domain_fleet::member::State::{self, Evacuated, Online};
use domain_fleet::store::Fleet;
use domain_fleet::store::entry::Executor;
use domain_fleet::store::member::{MemberDocument, MemberEntry};
use domain_fleet::unit::Unit;

use crate::member::evacuation::{Next, next};
use crate::member::fixtures::*;
use crate::member::observation::{Member, Status};

fn db() -> Unit {
    Unit::App("db".to_owned())
}

/// Describes the next step that gives member `b` this `state`.
fn text(state: State, fleet: &Fleet, change: impl FnOnce(&mut Member)) -> String {
    let mut cluster = cluster_of(&["a", "b", "c"]);
    change(&mut cluster.members[1]);
    match next("b", state, Some(&cluster), fleet) {
        Ok(Next::Do(_, step)) => step.to_string(),
        Ok(other) => format!("{other:?}"),
        Err(reasons) => reasons.join("; "),
    }
}

#[test]
fn the_steps_follow_the_status_of_the_member() {
    let silent = "member b doesn't answer. Start it first";
    for (state, status, answers, expected) in [
        (Evacuated, Status::Online, true, "evacuate b"),
        (Evacuated, Status::Evacuating, true, "Wait"),
        (Evacuated, Status::Evacuated, false, "Done"),
        (Evacuated, Status::Offline, false, silent),
        (Evacuated, Status::Online, false, silent),
        (Online, Status::Evacuated, true, "restore b"),
        (Online, Status::Evacuated, false, silent),
        (Online, Status::Restoring, true, "Wait"),
        (Online, Status::Online, true, "Done"),
    ] {
        let said = text(state, &Fleet::default(), |member| {
            member.status = status;
            member.server = member.server.take().filter(|_| answers);
        });
        assert_eq!(said, expected, "{state:?} {status:?}");
    }
}

#[test]
fn units_with_data_move_before_incus_evacuates() {
    let said = text(Evacuated, &Fleet::default(), |member| {
        member.movable.insert(db(), set(&["db-data"]));
    });
    assert_eq!(said, "move app db off b");
}

#[test]
fn only_a_declaration_with_another_state_is_in_the_way() {
    for (declared, state, expected) in [
        (None, Evacuated, "evacuate b"),
        (Some(Evacuated), Evacuated, "evacuate b"),
        (Some(Online), Evacuated, "Apply `state = \"evacuated\"`"),
        (Some(Evacuated), Online, "Apply `state = \"online\"`"),
    ] {
        let document = MemberDocument::from(&with(|spec| spec.state = declared));
        let entry = MemberEntry {
            revision: 1,
            spec: Some(document),
            unread: None,
            owner: "owner".to_owned(),
            created: None,
            applied: None,
            executor: Executor::Provider,
            project: None,
            deleted: None,
            resume_info: None,
        };
        let fleet = Fleet {
            members: [("b".to_owned(), entry)].into(),
            ..Fleet::default()
        };
        let said = text(state, &fleet, |_| {});
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn the_old_workloads_of_a_failover_must_be_gone_first() {
    for (member, is_refused) in [("b", true), ("c", false)] {
        let mut record = DataRecord::default();
        record.stale.push(Stale {
            id: "7".to_owned(),
            member: member.to_owned(),
            volumes: Vec::new(),
            workloads: Workloads::new(),
        });
        let fleet = Fleet {
            data: [(db(), (1, record))].into(),
            ..Fleet::default()
        };
        for (state, status) in [(Evacuated, Status::Online), (Online, Status::Evacuated)] {
            let said = text(state, &fleet, |member| member.status = status);
            assert_eq!(said.contains("before the failover"), is_refused, "{said}");
        }
    }
}

#[test]
fn an_unknown_member_and_a_single_server_are_refused() {
    let cluster = cluster_of(&["a", "b"]);
    for (cluster, expected) in [(Some(&cluster), "are: a, b"), (None, "is in no cluster")] {
        let reasons = next("x", Evacuated, cluster, &Fleet::default()).expect_err("a refusal");
        assert!(reasons.concat().contains(expected), "{reasons:?}");
    }
}
