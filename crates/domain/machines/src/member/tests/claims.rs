//! Tests which configuration may write or delete a member's entry.

use domain_fleet::store::entry::{Applied, Entry, Executor};
use domain_fleet::store::member::{MemberDocument, MemberEntry};
use domain_spec::value::moment::Moment;

use crate::member::claim::*;
use crate::member::fixtures::{spec, with};

const NOW: Moment = Moment(9);

fn declared() -> MemberDocument {
    MemberDocument::from(&spec())
}

/// Returns revision 3 of an entry owned by "a", with a spec that differs from [`declared`]. `mark` selects the entry's
/// state: `f` (the create finished), `u` (the create didn't finish) or `t` (tombstone).
fn entry(mark: char) -> MemberEntry {
    let applied = Applied::new(3, Default::default());
    Entry {
        revision: 3,
        spec: Some(MemberDocument::from(&with(|spec| {
            spec.failure_domain = Some("rack-1".to_owned());
        }))),
        unread: None,
        resume_info: None,
        owner: "a".to_owned(),
        created: (mark != 'u').then_some(Moment(1)),
        applied: (mark != 'u').then_some(applied),
        executor: Executor::Provider,
        project: None,
        deleted: (mark == 't').then_some(Moment(2)),
    }
}

/// Formats an action. `a r4` means that owner `a` publishes revision 4. A `+` means `created` and `applied` are set.
fn describe(claim: &EntryAction) -> String {
    match claim {
        EntryAction::Wait => "wait".to_owned(),
        EntryAction::Keep(_) => "stands".to_owned(),
        EntryAction::Foreign => "foreign".to_owned(),
        EntryAction::Publish(entry) => {
            assert_eq!(entry.spec, Some(declared()));
            let goes_on = entry.created.is_some() && entry.applied.is_some();
            let plus = if goes_on { "+" } else { "" };
            format!("{} r{}{plus}", entry.owner, entry.revision)
        }
    }
}

#[test]
fn only_the_owner_may_change_a_finished_entry() {
    let (new, a, b) = (("b", true), ("a", false), ("b", false));
    let listed = true;
    for (highest, is_listed, (owner, is_new), expected) in [
        // Creating a member that the cluster already lists.
        (None, listed, new, "b r1"),
        (Some('u'), listed, new, "b r4"),
        (Some('t'), listed, new, "b r4"),
        (Some('f'), listed, new, "foreign"),
        // Creating a member that the cluster doesn't list: take over an old entry if one exists, otherwise wait.
        (None, false, new, "wait"),
        (Some('t'), false, new, "wait"),
        (Some('u'), false, new, "b r4"),
        (Some('f'), false, new, "b r4"),
        // Updating a member. A lost entry is written again.
        (Some('f'), listed, a, "a r4+"),
        (Some('u'), listed, a, "a r4"),
        (Some('t'), listed, a, "a r4"),
        (None, listed, a, "a r1"),
        (Some('f'), listed, b, "foreign"),
        (Some('u'), listed, b, "b r4"),
        (Some('f'), false, b, "foreign"),
    ] {
        let highest = highest.map(entry);
        let claimant = Claimant { owner, is_new };
        let claim = claim(highest.as_ref(), is_listed, &declared(), claimant);
        assert_eq!(
            describe(&claim),
            expected,
            "{highest:?} {is_listed} {claimant:?}"
        );
    }
}

#[test]
fn a_converged_entry_is_not_published_again() {
    let mut entry = entry('f');
    entry.spec = Some(declared());
    let claimant = Claimant {
        owner: "a",
        is_new: false,
    };
    let behind = Entry {
        revision: 4,
        ..entry.clone()
    };
    let again = claim(Some(&behind), true, &declared(), claimant);
    assert_eq!(describe(&again), "a r5+");
    let once = claim(Some(&entry), true, &declared(), claimant);
    assert_eq!(once, EntryAction::Keep(Box::new(entry)));
}

#[test]
fn a_removal_writes_no_tombstone_over_a_foreign_entry() {
    let tombstone = Entry {
        revision: 4,
        deleted: Some(NOW),
        ..entry('f')
    };
    for (highest, owner, expected) in [
        (None, Some("a"), RemovalAction::Nothing),
        (
            Some('f'),
            Some("a"),
            RemovalAction::WriteTombstone(Box::new(tombstone)),
        ),
        (Some('t'), Some("a"), RemovalAction::AlreadyDeleted(3)),
        (Some('t'), Some("b"), RemovalAction::AlreadyDeleted(3)),
        (Some('f'), Some("b"), RemovalAction::Foreign),
        (Some('f'), None, RemovalAction::Foreign),
    ] {
        let highest = highest.map(entry);
        assert_eq!(
            removal_action(highest.as_ref(), owner, NOW),
            expected,
            "{highest:?} {owner:?}"
        );
    }
    for owner in [Some("b"), None] {
        let buried = removal_action(Some(&entry('u')), owner, NOW);
        assert!(
            matches!(buried, RemovalAction::WriteTombstone(_)),
            "{owner:?}: {buried:?}"
        );
    }
}

#[test]
fn an_interrupted_change_or_removal_is_pending_for_its_owner() {
    let behind = Entry {
        revision: 4,
        ..entry('f')
    };
    for (highest, unsettled) in [
        (entry('f'), false),
        (entry('u'), true),
        (entry('t'), true),
        (behind, true),
    ] {
        assert_eq!(
            has_unfinished_change(Some(&highest), Some("a")),
            unsettled,
            "{highest:?}"
        );
        assert!(
            !has_unfinished_change(Some(&highest), Some("b")),
            "{highest:?}"
        );
    }
    assert!(!has_unfinished_change(None, Some("a")));
}

#[test]
fn a_member_is_foreign_if_another_owner_has_a_finished_entry() {
    for (highest, owner, expected) in [
        (None, Some("a"), false),
        (None, None, false),
        (Some('f'), Some("a"), false),
        (Some('f'), Some("b"), true),
        (Some('f'), None, true),
        // A member was imported while the fleet project had no entry for it. Its first update then failed.
        (Some('u'), None, false),
        (Some('u'), Some("b"), false),
        (Some('t'), Some("b"), false),
    ] {
        let highest = highest.map(entry);
        assert_eq!(
            is_foreign(highest.as_ref(), owner),
            expected,
            "{highest:?} {owner:?}"
        );
    }
}
