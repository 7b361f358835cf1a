//! Tests of the advice in member diagnostics.

use core::time::Duration;
use domain_machines::member::removal;
use reconcile::error::{StepError, StoreError};

use super::*;

fn foreign(doing: &str) -> String {
    let of = "b".to_owned();
    let trouble = MemberError::Failed(Error::Member(StepError::OtherOwner { member: of }));
    member(doing, "b", &trouble).detail
}

fn detail(trouble: &MemberError) -> String {
    member("Removing", "b", trouble).detail
}

#[test]
fn refused_removal_says_to_apply_on_destroy_first() {
    let on_it = MemberError::Stays(removal::Refusal::Instances(vec!["web-g0".to_owned()]));
    assert!(detail(&on_it).starts_with("It hosts web-g0: "));
    assert!(detail(&on_it).contains("takes effect only after an apply"));
    let primary = MemberError::Stays(removal::Refusal::Primary);
    assert!(!detail(&primary).contains("takes effect only after an apply"));
}

/// A removed member that still runs is dangerous, because it can still write to the cluster's database.
#[test]
fn warns_if_removed_member_may_still_run() {
    let name = || "b".to_owned();
    for (warning, summary) in [
        (
            removal::Warning::MayBeAlive { name: name() },
            "Member b was removed, but may still run as a member",
        ),
        (
            removal::Warning::Alive { name: name() },
            "Member b was removed, but still runs as a member",
        ),
    ] {
        let diagnostic = removal_warning("b", &warning);
        assert_eq!(diagnostic.summary, summary);
        for part in ["read and write the cluster's database", "Switch it off"] {
            let detail = &diagnostic.detail;
            assert!(detail.contains(part), "{summary}: {detail}");
        }
    }
}

#[test]
fn only_an_incomplete_member_is_a_warning() {
    assert_eq!(incomplete("b", &[], None), None);
    let lacks = ["pool local".to_owned()];
    let warning = incomplete("b", &lacks, None).expect("a warning");
    assert!(warning.detail.contains("It still lacks: pool local."));
}

/// OpenTofu refuses to import to an address that is already in the state.
#[test]
fn import_advice_includes_state_rm_unless_creating() {
    let import = "\n\n  tofu import ADDRESS b";
    let again = "\n\n  tofu state rm ADDRESS\n  tofu import ADDRESS b";
    for (told, commands) in [
        (foreign("Creating"), import),
        (foreign("Updating"), again),
        (foreign_member("b").detail, again),
    ] {
        assert!(told.contains(commands), "{told}");
    }
    assert!(foreign("Updating").contains("The provider has changed nothing."));
}

#[test]
fn duplicate_member_error_names_both_causes() {
    let told = foreign("Creating");
    for cause in ["create_before_destroy", "declares the name twice"] {
        assert!(told.contains(cause), "{told}");
        assert!(!foreign("Updating").contains(cause), "{told}");
    }
    let overtaken = Error::Store(StoreError::Overtaken {
        of: "member b".to_owned(),
        ours: 1,
        newest: 2,
    });
    let told = detail(&MemberError::Failed(overtaken));
    assert!(told.contains("two resources declare this name"), "{told}");
}

#[test]
fn timeout_reports_the_last_state() {
    let awaited = "the machine does not answer: refused".to_owned();
    let limit = Duration::from_secs(3600);
    let late = MemberError::TimedOut { limit, awaited };
    let expected = "It did not finish within 1h. Last state: the machine does not answer: refused.";
    assert!(detail(&late).starts_with(expected), "{}", detail(&late));
}

/// Incus accepts member names that aren't valid hostnames, and can rename members.
#[test]
fn invalid_member_name_suggests_a_rename() {
    let told = misnamed_member("M1.lan").detail;
    assert!(told.contains("`incus cluster rename M1.lan m1`"), "{told}");
}
