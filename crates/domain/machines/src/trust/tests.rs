//! Tests the order and the conditions of a rotation. A certificate's fingerprint is a short word here.

use domain_fleet::store::trust::{Certificates, Managed, Purpose, TrustRecord};
use domain_spec::app::declared::SpecError;
use domain_spec::value::given::Given;

use super::check::{refusals, reused, unmanaged};
use super::declared::Declared;
use super::step::{Location, Reason, Step, decide};
use super::*;

fn certificates(list: &[(&str, Purpose)]) -> Certificates {
    let managed = |(fingerprint, purpose): &(&str, Purpose)| {
        let (purpose, pem) = (purpose.clone(), String::new());
        ((*fingerprint).to_owned(), Managed { purpose, pem })
    };
    list.iter().map(managed).collect()
}

/// Returns the record after the break-glass certificate has changed from `old` to `new`.
fn rotation() -> TrustRecord {
    TrustRecord::default()
        .declaring(&certificates(&[("old", Purpose::BreakGlass)]))
        .declaring(&certificates(&[("new", Purpose::BreakGlass)]))
}

fn cluster(trusted: &[&str], in_use: &str) -> ObservedTrust {
    let entry = |name: &&str| {
        let entry = StoreEntry {
            name: format!("{name}-break-glass"),
            kind: TrustKind::Client,
            is_restricted: false,
        };
        ((*name).to_owned(), entry)
    };
    ObservedTrust {
        store: trusted.iter().map(entry).collect(),
        fallback: [("m1".to_owned(), ["old".to_owned()].into())].into(),
        in_use: Some(in_use.to_owned()),
        ..ObservedTrust::default()
    }
}

fn outcome(
    record: &TrustRecord,
    seen: &ObservedTrust,
    has_key: bool,
) -> (Vec<String>, Vec<Reason>) {
    let decision = decide(record, seen, has_key);
    (
        decision.steps.iter().map(ToString::to_string).collect(),
        decision.kept.iter().map(|(_, reason)| *reason).collect(),
    )
}

#[test]
fn the_old_break_glass_certificate_goes_last_and_after_the_proof() {
    let (steps, kept) = outcome(&rotation(), &cluster(&["old", "laptop"], "laptop"), true);
    let expected = [
        "trust the break-glass certificate (new)",
        "trust the break-glass certificate (new) in the fallback listener of m1",
        "try the new break-glass key on every member",
        "revoke the break-glass certificate (old) in the fallback listener of m1",
        "revoke the break-glass certificate (old)",
    ];
    assert_eq!((steps, kept), (expected.map(String::from).into(), vec![]));
}

#[test]
fn a_break_glass_certificate_stays_until_its_successor_can_be_proven() {
    let offline = ObservedTrust {
        offline: ["m2".to_owned()].into(),
        ..cluster(&["old", "new"], "new")
    };
    let destroyed = rotation().declaring(&Certificates::new());
    for (record, seen, has_key, reason) in [
        (rotation(), cluster(&["old"], "old"), true, Reason::InUse),
        (
            rotation(),
            cluster(&["old"], "laptop"),
            false,
            Reason::NoKey,
        ),
        (rotation(), offline, true, Reason::MemberOffline),
        (
            destroyed,
            cluster(&["old"], "laptop"),
            true,
            Reason::NoSuccessor,
        ),
    ] {
        let (steps, kept) = outcome(&record, &seen, has_key);
        assert!(
            steps.iter().all(|step| step.starts_with("trust")),
            "{steps:?}"
        );
        assert_eq!(kept, [reason]);
    }
}

#[test]
fn only_managed_certificates_are_revoked_and_never_the_one_in_use() {
    let client = |name: &'static str| (name, Purpose::Client(name.to_owned()));
    let record = TrustRecord::default()
        .declaring(&certificates(&[client("ci"), client("laptop")]))
        .declaring(&Certificates::new());
    let seen = cluster(&["ci", "laptop", "foreign"], "laptop");
    let (steps, kept) = outcome(&record, &seen, false);
    assert_eq!(steps, ["revoke the client certificate ci (ci)"]);
    assert_eq!(kept, [Reason::InUse]);
    let after = record
        .clone()
        .finished(&decide(&record, &seen, false).kept_fingerprints());
    assert_eq!(Vec::from_iter(after.retired.keys()), ["laptop"]);
    assert_eq!(unmanaged(&record, &seen).len(), 1);
}

#[test]
fn a_machine_with_an_old_seed_loses_the_old_certificates_later() {
    let record = TrustRecord::default()
        .declaring(&certificates(&[("old", Purpose::Joiner)]))
        .declaring(&certificates(&[("new", Purpose::Joiner)]))
        .finished(&BTreeSet::new());
    let seen = cluster(&[], "laptop");
    let steps = decide(&record, &seen, false).steps;
    assert!(matches!(
        steps[..],
        [Step::Revoke(("old", _), Location::Fallback("m1"))]
    ));
}

#[test]
fn a_member_that_misses_a_change_is_outdated_until_a_reload_reaches_it() {
    let record = TrustRecord::default().declaring(&certificates(&[("new", Purpose::BreakGlass)]));
    let names = |list: &[&str]| BTreeSet::from_iter(list.iter().map(ToString::to_string));
    let none: &[&str] = &[];
    for (trusted, offline, before, reloads, after) in [
        ("other", &["m2"][..], none, false, &["m2"][..]),
        ("new", &["m2"], none, false, none),
        ("new", &["m2"], &["m2"], false, &["m2"]),
        ("new", &["m3"], &["m2", "m3"], true, &["m3"]),
        ("new", none, &["m2"], true, none),
    ] {
        let seen = ObservedTrust {
            fallback: BTreeMap::new(),
            offline: names(offline),
            outdated: names(before),
            ..cluster(&[trusted], "new")
        };
        let steps = decide(&record, &seen, false).steps;
        assert_eq!(steps.contains(&Step::Reload("new")), reloads, "{seen:?}");
        assert_eq!(outdated::after(&steps, &seen), names(after), "{seen:?}");
    }
}

#[test]
fn a_restricted_entry_is_no_break_glass_certificate() {
    let mut seen = cluster(&["new"], "new");
    assert_eq!(refusals(&rotation(), &seen), []);
    seen.store
        .values_mut()
        .for_each(|entry| entry.is_restricted = true);
    assert_eq!(refusals(&rotation(), &seen).len(), 1);
}

#[test]
fn all_invalid_certificates_are_reported_at_once() {
    let pem = include_str!("../../tests/seeds/certificates/metrics.pem");
    let known = |text: &str| Given::Known(text.to_owned());
    let declared = Declared {
        break_glass: known(pem),
        joiner: known("-----BEGIN PRIVATE KEY-----\nhunter2"),
        clients: Given::Known([("again".to_owned(), known(pem))].into()),
        metrics: Given::Unknown,
    };
    let Err(SpecError::Refused(issues)) = declared.certificates() else {
        panic!("two issues");
    };
    assert_eq!(
        Vec::from_iter(issues.iter().map(|issue| issue.summary.as_str())),
        [
            "The joiner certificate is not valid",
            "The client certificate again is also the break-glass certificate"
        ]
    );
    assert!(!format!("{issues:?}").contains("hunter2"));
}

#[test]
fn the_plan_warns_before_it_trusts_a_revoked_certificate_or_the_joiner() {
    let present = [("new", Purpose::BreakGlass), ("joiner", Purpose::Joiner)];
    let stored = rotation().declaring(&certificates(&present));
    let warnings = |fingerprint, trusted: &[&str]| {
        let declared = certificates(&[(fingerprint, Purpose::BreakGlass)]);
        format!("{:?}", reused(&stored, &declared, &cluster(trusted, "new")))
    };
    assert!(warnings("old", &["new"]).contains("has revoked it"));
    assert!(warnings("joiner", &["new"]).contains("swapped"));
    assert_eq!(warnings("old", &["old", "new"]), "[]");
    assert_eq!(warnings("next", &["new"]), "[]");
}
