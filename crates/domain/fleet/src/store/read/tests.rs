//! Tests reading and writing the profiles of the fleet project.

mod migrations;
mod records;
mod revisions;

use std::collections::BTreeMap;

use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::image::{Image, ImageReference};
use domain_spec::value::moment::Moment;

use crate::member::Role;
use crate::store::Fleet;
use crate::store::entry::keys::{TimeFormat, secret_keys};
use crate::store::entry::{Applied, Document, Entry, Executor};
use crate::store::member::{MemberDocument, MemberEntry};
use crate::store::record::{Keys, encode};
use crate::store::rollout_record::RolloutRecord;

const SPEC: &str = "user.homelab-ops.spec";
const EXECUTOR: &str = "user.homelab-ops.executor";
const PROJECT: &str = "user.homelab-ops.project";
const SECRET: &str = "user.homelab-ops.secret";

const RFC_3339: TimeFormat = TimeFormat {
    parse: |text| {
        Some(Moment(
            text.parse::<jiff::Timestamp>().ok()?.as_millisecond(),
        ))
    },
    format: |time| {
        jiff::Timestamp::from_millisecond(time.0)
            .expect("a time")
            .to_string()
    },
};

fn profile(name: &str, keys: Keys) -> (String, Keys) {
    (name.to_owned(), keys)
}

fn fleet(project: &str, profiles: &[(String, Keys)]) -> Fleet {
    super::fleet(
        project,
        profiles.iter().map(|(name, keys)| (name.as_str(), keys)),
        RFC_3339,
    )
}

fn write_entry<D: Document>(entry: &Entry<D>) -> Result<Keys, crate::store::record::EncodeError> {
    entry.encode(RFC_3339)
}

fn member(revision: u64) -> MemberEntry {
    Entry {
        revision,
        spec: Some(MemberDocument {
            os: Default::default(),
            address: "10.0.0.2:8443".to_owned(),
            role: Role::Join,
            groups: None,
            config: BTreeMap::new(),
            failure_domain: None,
            state: None,
            storage: None,
            metrics_certificate: None,
        }),
        unread: None,
        resume_info: None,
        owner: "a".to_owned(),
        created: Some(Moment(1_000)),
        applied: Some(Applied::new(
            revision,
            (&serde_json::json!({"name": "b"})).into(),
        )),
        executor: Executor::Provider,
        project: None,
        deleted: None,
    }
}

#[test]
fn an_entry_of_a_member_is_read_as_it_was_written() {
    let tombstone = Entry {
        deleted: Some(Moment(2_000)),
        ..member(8)
    };
    for entry in [member(7), tombstone] {
        let keys = write_entry(&entry).expect("keys");
        let name = format!("member.b.r{}", entry.revision);
        let read = fleet("homelab", &[profile(&name, keys)]);
        assert_eq!(read.members.get("b"), Some(&entry));
        assert!(read.apps.is_empty());
    }
}

/// An app and a member may have the same name. Only the highest revision of the app and of the member is read.
#[test]
fn one_list_shows_apps_and_members() {
    let app: Entry<AppSpec> = Entry {
        resume_info: None,
        revision: 2,
        spec: None,
        unread: Some("it has no key user.homelab-ops.spec".to_owned()),
        owner: "c".to_owned(),
        created: None,
        applied: None,
        executor: Executor::Agent,
        project: Some("default".to_owned()),
        deleted: None,
    };
    let of = |revision| write_entry(&member(revision)).expect("keys");
    let read = fleet(
        "homelab",
        &[
            profile("member.b.r10", of(10)),
            profile("member.b.r9", of(9)),
            profile("app.b.r2", write_entry(&app).expect("keys")),
            profile("default", Keys::new()),
        ],
    );
    assert_eq!(read.members, BTreeMap::from([("b".to_owned(), member(10))]));
    let entry = read.apps.get("b").and_then(|record| record.entry.as_ref());
    assert_eq!(entry, Some(&app));
}

/// A document from a later homelab version is unreadable. Its entry still names the owner, so no other configuration
/// takes it over. The entry also holds the parse error, so the owner doesn't overwrite the document either.
#[test]
fn an_unreadable_document_keeps_its_owner() {
    let keys = write_entry(&member(7)).expect("keys");
    for (document, reason) in [
        (Some(r#"{"later":true}"#), "unknown field `later`"),
        (Some("{"), "EOF while parsing"),
        (None, "it has no key user.homelab-ops.spec"),
    ] {
        let mut keys = keys.clone();
        match document {
            Some(text) => keys.insert(SPEC.to_owned(), text.to_owned()),
            None => keys.remove(SPEC),
        };
        let mut read = fleet("homelab", &[profile("member.b.r7", keys)]);
        let entry = read.members.get_mut("b").expect("an entry");
        let told = entry.unread.take().expect("a reason");
        assert!(told.contains(reason), "{told}");
        let expected = Entry {
            spec: None,
            ..member(7)
        };
        assert_eq!(*entry, expected);
    }
}

/// Earlier homelab versions stored no project key. An unknown executor is read as the agent.
#[test]
fn reads_executor_and_project_with_defaults() {
    for (executor, project, expected) in [
        (None, None, (Executor::Provider, None)),
        (Some("provider"), Some("p"), (Executor::Provider, Some("p"))),
        (Some("agent"), None, (Executor::Agent, None)),
        (Some("another"), Some("p"), (Executor::Agent, Some("p"))),
    ] {
        let keys = [(EXECUTOR, executor), (PROJECT, project)];
        let keys = keys
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?.to_owned())));
        let read = fleet("homelab", &[profile("app.web.r1", keys.collect())]);
        let entry = read.apps["web"].entry.as_ref().expect("an entry");
        assert_eq!((entry.executor, entry.project.as_deref()), expected);
    }
}

/// Agents of every version read these keys, so they must not change.
#[test]
fn app_profile_keys_are_stable() {
    let entry: Entry<AppSpec> = Entry {
        revision: 2,
        spec: None,
        unread: None,
        resume_info: None,
        owner: "c".to_owned(),
        created: Some(Moment(0)),
        applied: None,
        executor: Executor::Provider,
        project: Some("default".to_owned()),
        deleted: None,
    };
    let keys = write_entry(&entry).expect("keys");
    let expected = [
        ("user.homelab-ops.created", "1970-01-01T00:00:00Z"),
        ("user.homelab-ops.executor", "provider"),
        ("user.homelab-ops.owner", "c"),
        ("user.homelab-ops.project", "default"),
    ];
    let expected = expected.map(|(key, value)| (key.to_owned(), value.to_owned()));
    assert_eq!(keys, Keys::from(expected));
}

/// An app's `secrets_revision: 2` selects the profile `secret.web.r2`. A damaged profile is listed without secrets.
#[test]
fn secrets_are_found_by_the_revision_that_names_them() {
    let named = |value: &str| Secrets {
        shared: BTreeMap::from([("K".to_owned(), domain_spec::app::secret::Secret::new(value))]),
        ..Secrets::default()
    };
    let damaged = Keys::from([(SECRET.to_owned(), "{".to_owned())]);
    let image = Image {
        digest: None,
        ..Image::local(ImageReference::Alias("v1".to_owned()))
    };
    let spec = |number: u64| {
        let spec = AppSpec {
            secrets_revision: Some(number),
            ..AppSpec::new("web", AppType::Alloy, Replicas::PerNode, image.clone())
        };
        let spec = serde_json::to_string(&spec).expect("text");
        Keys::from([(SPEC.to_owned(), spec)])
    };
    for (number, expected) in [(2, Some(named("hunter2"))), (3, None), (4, None)] {
        let read = fleet(
            "homelab",
            &[
                profile("app.web.r4", spec(number)),
                profile("secret.web.r1", secret_keys(&named("one"))),
                profile("secret.web.r2", secret_keys(&named("hunter2"))),
                profile("secret.web.r3", damaged.clone()),
            ],
        );
        let record = &read.apps["web"];
        let entry = record.entry.as_ref().expect("an entry");
        assert!(entry.spec.is_some(), "the document can be read");
        assert_eq!(record.secrets(), expected.as_ref(), "{number}");
        assert_eq!(record.secrets.len(), 3);
        assert!(!format!("{record:?}").contains("hunter2"));
    }
}

#[test]
fn a_late_rollout_record_of_a_destroyed_app_is_ignored() {
    // Each case is (app revision in the record `work.web.r2`, the same for `work.web.r9`, expected app revision). The
    // app is at revision 5, so a rollout record that names revision 8 is left over from a destroyed app.
    for (lower, higher, counts) in [(5, 2, 5), (4, 2, 4), (2, 5, 5), (3, 4, 4), (8, 1, 1)] {
        let record = |revision| {
            let rollout_record = RolloutRecord {
                revision,
                ..RolloutRecord::default()
            };
            encode(&rollout_record).expect("keys")
        };
        let read = fleet(
            "homelab",
            &[
                profile("app.web.r5", Keys::new()),
                profile("work.web.r2", record(lower)),
                profile("work.web.r9", record(higher)),
            ],
        );
        let web = read.app("web");
        assert_eq!(
            (web.rollout_record.revision, web.record_number),
            (counts, 9)
        );
    }
}
