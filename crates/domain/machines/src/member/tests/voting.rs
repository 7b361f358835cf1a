//! Tests that removals are ordered and delayed so that the database keeps its quorum.

use core::time::Duration;

use super::removing::{BOTH, NOTHING, b, check, removal_text_with, three};
use crate::member::fixtures::*;
use crate::member::history::History;
use crate::member::observation::*;

/// Incus reassigns a vote some seconds after a voter has left. Removing a second member before then would leave the
/// database without a quorum.
#[test]
fn no_member_leaves_while_votes_are_reassigned() {
    let without_vote =
        |observation| changed(observation, |cluster| cluster.members[2].votes = false);
    let with_client = |observation| {
        changed(observation, |cluster| {
            let c = &mut cluster.members[2];
            (c.votes, c.abstains) = (false, true);
        })
    };
    let c_is_dead = |observation| {
        changed(observation, |cluster| {
            cluster.members[2].status = Status::Offline
        })
    };
    let two = || {
        changed(no_volumes(three()), |cluster| {
            cluster.members.remove(2);
        })
    };
    let one_vote = changed(two(), |cluster| cluster.members[1].votes = false);
    let empty = || no_volumes(three());
    let choosing = "wait: the cluster is still choosing";
    let for_seconds = |seconds| History {
        both_voted_for: Duration::from_secs(seconds),
        ..History::default()
    };
    check(empty(), NOTHING, "do: remove b");
    check(without_vote(empty()), NOTHING, choosing);
    check(two(), NOTHING, choosing);
    check(one_vote, NOTHING, "do: remove b");
    // The removal doesn't wait for a member that never votes, or for an offline member.
    check(with_client(empty()), NOTHING, "do: remove b");
    check(c_is_dead(without_vote(empty())), NOTHING, "do: remove b");
    let no_quorum = "refuse: without it the cluster would lose its quorum";
    check(c_is_dead(empty()), BOTH, no_quorum);
    // If both members of a cluster of two vote, the removal waits at most 30 s, because Incus may never correct that.
    for (case, observation, seconds, expected) in [
        ("both of two, for a moment", two(), 29, choosing),
        ("both of two, for good", two(), 30, "do: remove b"),
        ("two of three", without_vote(empty()), 600, choosing),
    ] {
        let said = removal_text_with(&spec(), &observation, NOTHING, &for_seconds(seconds));
        assert!(said.starts_with(expected), "{case}: {said}");
    }
}

/// If the leader is removed at the same time as other members, Raft may keep listing the leader as a member.
#[test]
fn the_database_leader_leaves_last() {
    let leads = || no_volumes(b(|member| member.leads = true));
    let follows = || no_volumes(three());
    let beside = |gave_way: Option<u64>| History {
        others_leave: gave_way.is_some(),
        waited_for_others: Duration::from_secs(gave_way.unwrap_or_default()),
        ..History::default()
    };
    for (case, observation, others, expected) in [
        ("alone", leads(), None, "do: remove b"),
        (
            "beside others",
            leads(),
            Some(0),
            "wait: the member is the database leader",
        ),
        (
            "beside others that do not go",
            leads(),
            Some(120),
            "do: remove b",
        ),
        ("following", follows(), Some(0), "do: remove b"),
    ] {
        let said = removal_text_with(&spec(), &observation, NOTHING, &beside(others));
        assert!(said.starts_with(expected), "{case}: {said}");
    }
}
