//! Tests which plans a sync applies, when it plans, what it reports, and how it treats a login.

use core::time::Duration;

use domain_fleet::report::Report;
use domain_fleet::store::Fleet;
use domain_fleet::store::hold::Hold;
use domain_fleet::store::sync::{PendingState, SyncRecord, report};
use domain_spec::value::moment::Moment;
use domain_spec::value::output::without_output;
use serde_json::{Value, json};

use super::*;

fn at(seconds: u64) -> Moment {
    Moment(0).plus(Duration::from_secs(seconds))
}

fn fleet() -> Fleet {
    let mut fleet = Fleet::default();
    fleet.apps.insert("web".to_owned(), Default::default());
    fleet
}

fn web() -> Value {
    json!({
        "name": "web", "type": "generic-stateless", "replicas": "1", "phase": "serving", "workload": null,
        "image": { "reference": "ghcr.io/org/web:1", "alias": null },
    })
}

/// Returns an update of `web`. The provider makes `phase` unknown in every update.
fn update(attributes: Value, mut unknown: Value) -> Value {
    let mut after = web();
    after["phase"] = Value::Null;
    unknown["phase"] = true.into();
    for (name, value) in attributes.as_object().expect("an object") {
        after[name] = value.clone();
    }
    json!({
        "address": "homelab_app.web", "mode": "managed", "type": "homelab_app",
        "change": { "actions": ["update"], "before": web(), "after": after, "after_unknown": unknown },
    })
}

fn obstacles(resource: &Value, approval: Approval, fleet: &Fleet) -> String {
    let plan = json!({ "planned_values": {}, "resource_changes": [resource] });
    let plan: Plan = serde_json::from_value(plan).expect("a plan");
    plan.obstacles(approval, fleet, at(0)).join("; ")
}

#[test]
fn only_tags_environment_files_and_replicas_are_routine() {
    let reference = |text: &str| json!({ "image": { "reference": text } });
    for (attributes, unknown, others) in [
        (reference("ghcr.io/org/web:2"), json!({}), ""),
        (
            reference(&format!("ghcr.io/org/web:2@sha256:{}", "a".repeat(64))),
            json!({}),
            "",
        ),
        (
            json!({ "replicas": "3", "files": { "/a": { "content": "b" } } }),
            json!({}),
            "",
        ),
        (
            json!({ "workload": { "environment": { "A": "1" }, "kind": null } }),
            json!({}),
            "",
        ),
        (
            json!({ "workload": {} }),
            json!({ "workload": { "environment": true } }),
            "",
        ),
        (
            reference("ghcr.io/other/web:1"),
            json!({}),
            "image.reference",
        ),
        (reference("quay.io/org/web:1"), json!({}), "image.reference"),
        (
            json!({ "image": { "alias": "web" } }),
            json!({}),
            "image.alias, image.reference",
        ),
        (
            json!({ "image": {} }),
            json!({ "image": { "reference": true } }),
            "image.reference",
        ),
        (
            json!({ "image": { "reference": "ghcr.io/org/web:2", "track": "auto" } }),
            json!({}),
            "image.track",
        ),
        (
            json!({ "workload": { "config": { "security.privileged": "true" } } }),
            json!({}),
            "workload.config",
        ),
        (
            json!({ "replicas": "2", "mounts": {}, "secrets_wo_version": 2 }),
            json!({}),
            "mounts, secrets_wo_version",
        ),
        (json!({}), json!({ "workload": true }), "workload"),
        (
            json!({}),
            json!({ "service": { "ports": [false, true] } }),
            "service",
        ),
    ] {
        let resource = update(attributes, unknown);
        let expected = match others {
            "" => String::new(),
            _ => format!("the plan would change {others} of homelab_app.web"),
        };
        assert_eq!(
            obstacles(&resource, Approval::Routine, &fleet()),
            expected,
            "{resource}"
        );
        assert_eq!(obstacles(&resource, Approval::All, &fleet()), "");
    }
}

#[test]
fn an_alias_is_a_tag_unless_it_names_another_oci_repository_or_server() {
    for (protocol, server, alias, is_routine) in [
        ("oci", "https://a", "web:2", true),
        ("oci", "https://a", "db:1", false),
        ("oci", "https://b", "web:1", false),
        ("incus", "https://a", "web/2", true),
        ("incus", "https://b", "web/2", false),
    ] {
        let mut resource = update(
            json!({ "image": { "protocol": protocol, "server": server, "alias": alias } }),
            json!({}),
        );
        resource["change"]["before"]["image"] =
            json!({ "protocol": protocol, "server": "https://a", "alias": "web:1" });
        assert_eq!(
            obstacles(&resource, Approval::Routine, &fleet()).is_empty(),
            is_routine,
            "{resource}"
        );
    }
}

#[test]
fn other_actions_other_resources_and_the_agent_wait() {
    for (pointer, value, expected) in [
        ("/change/actions", json!(["no-op"]), ""),
        ("/mode", json!("data"), ""),
        ("/mode", json!("ephemeral"), ""),
        ("/change/actions", json!(["create"]), "would create"),
        ("/change/actions", json!(["delete"]), "would destroy"),
        ("/change/actions", json!(["forget"]), "would forget"),
        (
            "/change/actions",
            json!(["delete", "create"]),
            "would replace",
        ),
        ("/change/importing", json!({ "id": "web" }), "would import"),
        ("/previous_address", json!("homelab_app.old"), "would move"),
        ("/type", json!("homelab_stack"), "would update"),
        ("/change/before/type", json!("agent"), "the agent"),
        ("/change/before/name", json!("other"), "not in the fleet"),
    ] {
        let mut resource = update(json!({ "replicas": "2" }), json!({}));
        let (parent, key) = pointer.rsplit_once('/').expect("a pointer");
        resource.pointer_mut(parent).expect("a parent")[key] = value;
        let found = obstacles(&resource, Approval::Routine, &fleet());
        assert!(
            found.contains(expected) && found.is_empty() == expected.is_empty(),
            "{pointer}: {found}"
        );
    }
}

#[test]
fn a_hold_makes_its_app_wait_with_every_approval() {
    let resource = update(json!({ "replicas": "2" }), json!({}));
    for (held, expected) in [
        (Some("web"), "admin has put homelab_app.web on hold"),
        (None, "admin has put homelab_app.web on hold"),
        (Some("db"), ""),
    ] {
        let mut fleet = fleet();
        fleet
            .holds
            .insert("1".to_owned(), Hold::new(held, "admin", at(0), None));
        for approval in [Approval::Routine, Approval::All] {
            assert_eq!(obstacles(&resource, approval, &fleet), expected);
        }
    }
}

#[test]
fn another_document_is_not_an_empty_plan() {
    assert!(serde_json::from_value::<Plan>(json!({ "type": "version" })).is_err());
}

fn running() -> SyncRecord {
    let mut record = SyncRecord {
        source: "https://git.example.org/infra".to_owned(),
        by: "sync@nas".to_owned(),
        interval_seconds: Some(30),
        ..SyncRecord::default()
    };
    record.record_applied("aaaaaaaaaaaa", at(0));
    record
}

#[test]
fn a_pending_commit_is_planned_less_and_less_often() {
    let mut record = running();
    assert!(!record.needs_plan("aaaaaaaaaaaa", at(9000)));
    let mut times = Vec::new();
    for seconds in (0..1200).step_by(30) {
        if record.needs_plan("b", at(seconds)) {
            record.record_pending("b", PendingState::Waiting, "", at(seconds));
            times.push(seconds);
        }
    }
    assert_eq!(times, [0, 30, 60, 120, 240, 480, 780, 1080]);
    // A failed apply may have changed the fleet, so a force push back to the applied commit needs a plan too.
    assert!(record.needs_plan("aaaaaaaaaaaa", at(1081)));
}

#[test]
fn a_failed_commit_is_never_applied_again() {
    let mut record = running();
    record.record_pending("b", PendingState::Failed, "unhealthy", at(0));
    for state in [
        PendingState::Blocked,
        PendingState::Waiting,
        PendingState::Applying,
    ] {
        assert_eq!(
            record.record_pending("b", state, "other", at(1)),
            PendingState::Failed
        );
    }
    assert_eq!(
        record.problems("infra", at(1))[0].reason.as_deref(),
        Some("unhealthy")
    );
    assert_eq!(
        record.record_pending("c", PendingState::Applying, "", at(2)),
        PendingState::Applying
    );
}

#[test]
fn only_a_new_commit_or_a_real_apply_is_news() {
    let mut record = running();
    assert!(!record.record_applied("aaaaaaaaaaaa", at(1)));
    assert!(record.record_applied("b", at(2)));
    record.record_pending("b", PendingState::Applying, "", at(3));
    assert!(record.record_applied("b", at(4)));
    assert_eq!(record.pending, None);
}

#[test]
fn a_single_run_is_never_silent_and_leaves_a_running_sync_its_interval() {
    let once = SyncRecord {
        by: "admin@laptop".to_owned(),
        ..SyncRecord::default()
    };
    assert!(
        !SyncRecord::default()
            .with_settings(&once)
            .is_silent(at(1_000_000))
    );
    let shared = running().with_settings(&once);
    assert!(shared.is_silent(at(301)) && shared.by == "sync@nas");
}

#[test]
fn the_report_has_the_applied_commit_and_each_problem() {
    let mut record = running();
    record.record_pending(
        "bbbbbbbbbbbb",
        PendingState::Blocked,
        "`tofu plan` has ended with 1: password",
        at(5),
    );
    record.record_fetch_failure("first", at(10));
    record.record_fetch_failure("second", at(20));
    let mut fleet = fleet();
    fleet.syncs.insert("infra".to_owned(), record);
    let report = |seconds| {
        let mut report = Report::default();
        report::add(&mut report, &fleet, at(seconds));
        report
    };
    let found = report(300);
    assert_eq!(
        found.syncs,
        ["Sync infra applied commit aaaaaaaa of https://git.example.org/infra 5m ago."]
    );
    let [fetch, commit] = found.problems.as_slice() else {
        panic!("{found:?}")
    };
    assert_eq!(
        (fetch.summary.as_str(), fetch.since),
        (
            "Sync infra can't fetch https://git.example.org/infra",
            Some(at(10))
        )
    );
    assert_eq!(commit.summary, "Sync infra can't apply commit bbbbbbbb");
    assert_eq!(
        commit.reason.as_deref().map(without_output),
        Some("`tofu plan` has ended with 1")
    );
    assert_eq!(report(301).problems[0].summary, "Sync infra is silent");
}

#[test]
fn the_login_is_separated_from_the_url() {
    for (text, url, login) in [
        (
            "https://me:p%40ss@host:3000/a/infra.git",
            "https://host:3000/a/infra.git",
            Some(("me", "p@ss")),
        ),
        (
            "HTTP://me:p@ss:x@host/infra/",
            "http://host/infra/",
            Some(("me", "p@ss:x")),
        ),
        (
            "https://token@host/infra\n",
            "https://host/infra",
            Some(("token", "")),
        ),
        ("ssh://git@host/infra", "ssh://git@host/infra", None),
        ("git@host:Infra.git", "git@host:Infra.git", None),
        ("/srv/infra/.git", "/srv/infra/.git", None),
    ] {
        let source = Source::parse(text).expect(text);
        let found = source
            .login
            .as_ref()
            .map(|login| (login.username.as_str(), login.password.as_str()));
        assert_eq!((source.url.as_str(), found), (url, login));
        assert_eq!(source.name().as_deref(), Some("infra"), "{text}");
    }
}

#[test]
fn a_url_that_could_reveal_its_password_is_refused() {
    for (text, error) in [
        ("https://me:pa/ss@host/infra", SourceError::Ambiguous),
        ("https://me:pa#ss@host/infra", SourceError::Ambiguous),
        ("https://host/infra?token=secret", SourceError::Ambiguous),
        ("ssh://me:secret@host/infra", SourceError::UnusedPassword),
        (
            "https://me:a%0Ahost=other@host/infra",
            SourceError::Malformed,
        ),
        ("me:secret@host:infra", SourceError::UnusedPassword),
        ("https:/me:secret@host/infra", SourceError::UnusedPassword),
        ("--upload-pack=true", SourceError::Malformed),
    ] {
        assert_eq!(Source::parse(text).err(), Some(error), "{text}");
    }
}

#[test]
fn output_loses_the_password_and_the_logins_of_other_urls() {
    let source = Source::parse("https://me:hunter2@host/infra").expect("a URL");
    assert_eq!(
        source.redact(
            "hunter2 is wrong for git::https://bot:t0ken@other/module and http://host me@host https://host/web@sha256:1"
        ),
        "*** is wrong for git::https://***@other/module and http://host me@host https://host/web@sha256:1"
    );
}

#[test]
fn a_plan_that_warns_about_moved_data_is_not_routine() {
    use domain_workloads::preflight::image_volumes::NEEDS_PERSON;
    let mut plan: Plan = serde_json::from_value(json!({ "planned_values": {} })).expect("a plan");
    plan.add_diagnostic(&json!({ "summary": "A cache is lost", "detail": "Add a tmpfs." }));
    plan.add_diagnostic(&json!({ "summary": "Data is lost", "detail": NEEDS_PERSON }));
    let obstacles = |approval| plan.obstacles(approval, &fleet(), at(0)).join("; ");
    assert_eq!(obstacles(Approval::Routine), "the plan warns: Data is lost");
    assert_eq!(obstacles(Approval::All), "");
}

#[test]
fn a_commit_that_changes_who_may_open_a_site_waits() {
    let before =
        json!({ "nas": "open to lan, with the password of ann", "blog": "open to everyone" });
    for (host, access, is_routine) in [
        ("wiki", "open to lan", true),
        ("wiki", "open to lan, after forward_auth", true),
        ("wiki", "open to everyone", false),
        ("wiki", "open to lan and office", false),
        ("nas", "open to lan", false),
        ("nas", "open to everyone, with the password of ann", false),
    ] {
        let mut after = before.clone();
        after[host] = access.into();
        let change = json!({ "actions": ["update"], "before": { "input": before }, "after": { "input": after } });
        let sites = json!({
            "address": "module.proxy.terraform_data.sites", "mode": "managed", "type": "terraform_data", "change": change,
        });
        let found = obstacles(&sites, Approval::Routine, &fleet());
        assert_eq!(found.is_empty(), is_routine, "{host} {access}: {found}");
    }
}

#[test]
fn neither_a_new_nor_a_renamed_resource_is_imported() {
    let resources = [
        ("module.m.homelab_app.this", "create", "after", "lost"),
        ("homelab_app.new", "create", "after", "new"),
        ("homelab_app.renamed", "create", "after", "db"),
        ("homelab_app.db", "delete", "before", "db"),
    ]
    .map(|(address, action, side, name)| {
        let change = json!({ "actions": [action], side: { "name": name } });
        json!({ "address": address, "mode": "managed", "type": "homelab_app", "change": change })
    });
    let plan = json!({ "planned_values": {}, "resource_changes": resources });
    let plan: Plan = serde_json::from_value(plan).expect("a plan");
    let imports = plan.imports(|_, name| name != "new");
    assert_eq!(imports, [("module.m.homelab_app.this", "lost")]);
}
