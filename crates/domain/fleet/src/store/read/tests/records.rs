//! Tests each kind of stored record with a sample that a release has written.
//!
//! The samples are the profiles of the fixtures in `acceptance`. `c1a2aaa.json` has the kinds that the fourth fixture
//! lacks. The types of that release have serialised them, so never edit or regenerate them.

use std::collections::BTreeSet;

use domain_spec::app::AppSpec;
use domain_spec::job::JobSpec;
use domain_spec::stack::StackSpec;
use serde_json::{Value, json};

use super::super::*;
use super::{RFC_3339, fleet};
use crate::data::DataRecord;
use crate::moves::MoveRecord;
use crate::store::entry::Document;
use crate::store::entry::keys::secret_keys;
use crate::store::member::MemberDocument;
use crate::store::network_lease::HolderRecord;
use crate::unit::Unit;

macro_rules! fixture {
    ($release:literal) => {
        include_str!(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../acceptance/fixtures/",
            $release,
            "-release/incus.json"
        ))
    };
}

/// The kinds that are newer than c1a2aaa.
const LATER: &str = r#"{"profiles": [
    {"name": "shutdown", "config": {"user.homelab-ops.shutdown":
        "{\"by\":\"root@nas\",\"since\":1,\"agents\":{\"m1\":\"a\"},\"workloads\":{\"db-g0\":\"b\"}}"}},
    {"name": "network.web.r1", "config": {"user.homelab-ops.network":
        "{\"owner\":\"a\",\"project\":\"default\",\"cidr\":\"10.200.0.0/24\",\"mtu\":1450,\"phase\":\"active\",\"leases\":{\"10.200.0.2\":{\"app\":\"db\",\"holder\":{\"place\":\"0\"}}}}"}},
    {"name": "first-stop.stack-wiki", "config": {"user.homelab-ops.first-stop": "{\"by\":\"anna\",\"since\":1}"}},
    {"name": "pull.web", "config": {"user.homelab-ops.pull": "{\"digest\":\"sha256:ab\",\"operation\":\"5d1e\"}"}},
    {"name": "trust-outdated", "config": {"user.homelab-ops.trust-outdated": "[\"m2\"]"}},
    {"name": "failed-output.web", "config": {"user.homelab-ops.failed-output":
        "{\"workload\":\"web-g1\",\"at\":1,\"text\":\"no such file\",\"is_truncated\":false}"}}
]}"#;

fn profiles(text: &str) -> Vec<(String, Keys)> {
    let document: Value = serde_json::from_str(text).expect("JSON");
    let profile = |one: &Value| {
        let mut keys: Keys = serde_json::from_value(one["config"].clone()).expect("keys");
        keys.remove("user.homelab-ops.writer");
        (one["name"].as_str().expect("a name").to_owned(), keys)
    };
    document["profiles"]
        .as_array()
        .expect("a list")
        .iter()
        .map(profile)
        .collect()
}

/// Returns the profiles of each release's fixture.
pub(super) fn releases() -> [Vec<(String, Keys)>; 5] {
    [
        fixture!("first"),
        fixture!("second"),
        fixture!("third"),
        fixture!("fourth"),
        fixture!("fifth"),
    ]
    .map(profiles)
}

fn samples() -> Vec<(String, Keys)> {
    [fixture!("fourth"), include_str!("c1a2aaa.json"), LATER]
        .into_iter()
        .flat_map(profiles)
        .collect()
}

/// Decodes a profile, and encodes it again.
pub(super) fn rewrite(name: &str, keys: &Keys) -> Keys {
    fn entry<D: Document>(keys: &Keys) -> Keys {
        Entry::<D>::decode(1, keys, RFC_3339)
            .encode(RFC_3339)
            .expect("keys")
    }
    fn record<R: Record>(keys: &Keys) -> Keys {
        record::encode(&record::decode::<R>(keys).expect(R::PROFILE)).expect("keys")
    }
    macro_rules! records {
        ($($kind:ty),*) => { [$((<$kind>::PROFILE, record::<$kind> as fn(&Keys) -> Keys)),*] };
    }
    let records = records![
        AppStatus,
        DataRecord,
        FailedOutput,
        FailedUpgrades,
        FenceRecord,
        FirstStop,
        FleetId,
        Hold,
        HolderRecord,
        JoinRecord,
        LeadRecord,
        LeaseMember,
        LeaseRecord,
        LookupRecord,
        MoveRecord,
        NetworkRecord,
        NotifyRecord,
        OutdatedMembers,
        Output,
        PullRecord,
        RebootRecord,
        RepositoryRecord,
        RolloutRecord,
        Run,
        RunRecord,
        Scratch,
        SecretsVersion,
        ShutdownRecord,
        SyncRecord,
        TestRecord,
        TrustRecord,
        UpdateRecord,
        Upload
    ];
    let mut written = match record::split_name(name).0 {
        "app" => entry::<AppSpec>(keys),
        "job" => entry::<JobSpec>(keys),
        "member" => entry::<MemberDocument>(keys),
        "stack" => entry::<StackSpec>(keys),
        "secret" => Keys::new(),
        Event::PROFILE => {
            let encode = |(key, event): (String, Event)| {
                event
                    .encode(key[Event::KEY.len()..].split_once('-').expect("a writer").1)
                    .expect("keys")
            };
            Event::decode_all(keys)
                .into_iter()
                .flat_map(encode)
                .collect()
        }
        kind => records
            .iter()
            .find(|(profile, _)| *profile == kind)
            .expect(name)
            .1(keys),
    };
    written.extend(read_secrets(keys).iter().flat_map(secret_keys));
    written
}

pub(super) fn as_json(keys: &Keys) -> Value {
    let parse = |(key, text): (&String, &String)| {
        (
            key.clone(),
            serde_json::from_str(text).unwrap_or(json!(text)),
        )
    };
    Value::Object(keys.iter().map(parse).collect())
}

/// Returns the latest sample of a record, and the key with its JSON.
pub(super) fn sample(stem: &str) -> (String, Keys, String) {
    let is_wanted = |name: &str| {
        name == stem
            || name
                .strip_prefix(stem)
                .is_some_and(|rest| rest.starts_with(".r"))
    };
    let (name, keys) = samples()
        .into_iter()
        .rfind(|(name, _)| is_wanted(name))
        .expect(stem);
    let key = keys.keys().next_back().expect("a key").clone();
    (name, keys, key)
}

#[test]
fn each_sample_is_written_as_it_was_read() {
    for (name, keys) in [samples(), profiles(fixture!("fifth"))].concat() {
        assert_eq!(as_json(&rewrite(&name, &keys)), as_json(&keys), "{name}");
    }
}

#[test]
fn no_record_of_a_release_is_unreadable() {
    for all in releases().into_iter().chain([samples()]) {
        let fleet = fleet("homelab", &all);
        assert_eq!(fleet.unreadable, []);
        for entry in fleet.apps.values().flat_map(|app| &app.entry) {
            assert_eq!(entry.unread, None);
        }
    }
}

#[test]
fn each_damaged_record_blocks_what_could_lose_data_without_it() {
    let wiki = || Some(Blocked::Unit(Unit::Stack("wiki".to_owned())));
    let expected = [
        ("work.db", wiki()),
        (
            "work.idle",
            Some(Blocked::Unit(Unit::App("idle".to_owned()))),
        ),
        ("move.stack-wiki", wiki()),
        ("data.stack-wiki", wiki()),
        ("holder.stack-wiki", wiki()),
        ("repository.stack-wiki", wiki()),
        ("failed-upgrades.db", wiki()),
        ("first-stop.stack-wiki", wiki()),
        ("runs.dump", wiki()),
        (
            "update.web",
            Some(Blocked::Unit(fleet("homelab", &samples()).unit_of("web"))),
        ),
        // Only the content of these two names their unit.
        ("act.5d1e", Some(Blocked::Fleet)),
        ("scratch.c3", Some(Blocked::Fleet)),
        ("shutdown", Some(Blocked::Fleet)),
        (
            &format!("reboot.{}", RebootRecord::NAME),
            Some(Blocked::Reboots),
        ),
    ];
    let reported = "backup.stack-wiki fence.m2 identity network.web restore-test.stack-wiki sync.main trust trust-outdated upload.stack-wiki";
    let ignored = "failed-output.web history images join.m4 lead lease.m2 notify output.dump pull.web run.4f2a status.web voter.m1";
    let reported = reported
        .split(' ')
        .map(|stem| (stem, Some(Blocked::Nothing)));
    let ignored = ignored.split(' ').map(|stem| (stem, None));
    // An unreadable declaration stays in its entry, and so does the lack of its secrets.
    let mut kinds = BTreeSet::from(["app", "job", "member", "stack", "secret"]);
    for (stem, blocks) in expected.into_iter().chain(reported).chain(ignored) {
        let (name, mut keys, key) = sample(stem);
        keys.insert(key, "{".to_owned());
        let mut all = samples();
        all.retain(|(other, _)| *other != name);
        all.push((name.clone(), keys));
        let found = fleet("homelab", &all)
            .unreadable
            .into_iter()
            .map(|one| (one.profile, one.blocks));
        assert_eq!(
            Vec::from_iter(found),
            Vec::from_iter(blocks.map(|blocks| (name, blocks))),
            "{stem}"
        );
        kinds.insert(record::split_name(stem).0);
    }
    for (name, _) in samples() {
        assert!(
            kinds.contains(record::split_name(&name).0),
            "add {name} to this test"
        );
    }
}

#[test]
fn a_scratch_space_of_a_later_release_blocks_only_its_unit() {
    let (name, mut keys, key) = sample("scratch.c3");
    keys.insert(key.clone(), keys[&key].replace("restore-test", "later"));
    let fleet = fleet("homelab", &[(name, keys)]);
    let is_blocked = |stack: &str| {
        fleet
            .unreadable_of(&Unit::Stack(stack.to_owned()))
            .is_some()
    };
    assert_eq!(["wiki", "other"].map(is_blocked), [true, false]);
}

#[test]
fn a_profile_of_the_user_is_no_damaged_record() {
    let keys = Keys::from([("limits.cpu".to_owned(), "1".to_owned())]);
    let own =
        ["scratch.builds", "shutdown", "identity"].map(|name| (name.to_owned(), keys.clone()));
    assert_eq!(fleet("homelab", &own).unreadable, []);
}

/// The other records are written once, or each write replaces all of their content.
#[test]
fn a_record_that_is_changed_in_place_keeps_unknown_fields() {
    let reboot = format!("reboot.{}", RebootRecord::NAME);
    let stems = "data.stack-wiki failed-upgrades.db holder.stack-wiki images join.m4 lead move.stack-wiki notify repository.stack-wiki \
                 restore-test.stack-wiki runs.dump shutdown sync.main trust update.web work.db";
    let inner = [
        ("runs.dump", "/last"),
        ("work.db", "/slots/0"),
        ("work.db", "/slots/0/workloads/0"),
    ];
    for (stem, pointer) in stems
        .split(' ')
        .chain([reboot.as_str()])
        .map(|stem| (stem, ""))
        .chain(inner)
    {
        let (name, mut keys, key) = sample(stem);
        let mut record = as_json(&keys)[&key].take();
        record.pointer_mut(pointer).expect(pointer)["later"] = json!([1]);
        keys.insert(key, record.to_string());
        assert_eq!(as_json(&rewrite(&name, &keys)), as_json(&keys), "{name}");
    }
}
