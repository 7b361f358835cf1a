//! Tests the records that a revision stores beside its declaration.

use serde_json::{Value, json};

use super::records::{as_json, rewrite, sample};
use super::{RFC_3339, fleet, profile};
use crate::store::entry::{Entry, Kind};
use crate::store::record::Keys;

const HANDOVER: &str = "user.homelab-ops.handover";
const APPLIED: &str = "user.homelab-ops.applied";

/// Returns an applied revision of an app, with `value` in one field of the record in `key`.
fn revision_with(key: &str, field: &str, value: Value) -> (u64, Keys) {
    let (_, mut keys, _) = sample("app.db");
    let mut records = as_json(&keys);
    records[key][field] = value;
    keys.insert(key.to_owned(), records[key].to_string());
    let revision = records[APPLIED]["revision"].as_u64().expect("a number");
    (revision, keys)
}

#[test]
fn a_rewritten_revision_keeps_unknown_fields() {
    for key in [HANDOVER, APPLIED] {
        let (_, keys) = revision_with(key, "later", json!([1]));
        assert_eq!(as_json(&rewrite("app.db", &keys)), as_json(&keys), "{key}");
    }
}

#[test]
fn an_unreadable_handover_makes_its_entry_unreadable() {
    let (revision, keys) = revision_with(HANDOVER, "storage_pool", json!(["later"]));
    let entry: Entry = Entry::decode(revision, &keys, RFC_3339);
    assert_eq!(entry.spec, None);
    assert!(entry.unread.expect("a reason").contains(HANDOVER));
}

#[test]
fn a_later_setting_stops_blocking_once_its_removal_is_applied() {
    let (revision, keys) = revision_with(HANDOVER, "last_good", json!({ "later": 1 }));
    let applied: Entry = Entry::decode(revision, &keys, RFC_3339);
    assert!(applied.spec.is_some());
    assert_ne!(applied.resume_info.expect("a handover").storage_pool, "");
    let unfinished: Entry = Entry::decode(revision + 1, &keys, RFC_3339);
    assert_eq!(unfinished.spec, None);
}

#[test]
fn the_remedy_for_a_damaged_revision_never_uncovers_a_tombstone() {
    let (_, intact, _) = sample("app.db");
    let with = |key: &str, value: &str| {
        let mut keys = intact.clone();
        keys.insert(format!("user.homelab-ops.{key}"), value.to_owned());
        keys
    };
    let both = "run `incus profile delete app.db.r1 --project p`, then `incus profile delete app.db.r2 --project p`.";
    for (before, steps) in [
        (
            Some(intact.clone()),
            "run `homelabctl hold db`, `incus profile delete app.db.r2 --project p`, `tofu apply`",
        ),
        (Some(with("deleted", "2027-01-01T00:00:00Z")), both),
        (Some(with("owner", "another")), both),
        (
            None,
            "run `incus profile delete app.db.r2 --project p`. `tofu plan`",
        ),
    ] {
        let mut profiles = vec![profile("app.db.r2", with("spec", "{"))];
        profiles.extend(before.map(|keys| profile("app.db.r1", keys)));
        let finding = fleet("p", &profiles).revision_finding(Kind::App, "db");
        let help = finding.expect("a finding").help;
        assert!(help.contains(steps), "{help}");
    }
}
