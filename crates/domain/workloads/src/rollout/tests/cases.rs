//! Rollout cases that similar providers and orchestrators have got wrong.

use domain_fleet::observation::{self, ListedInstance, MemberStatus};
use domain_fleet::store::rollout_record::truncate_error;
use domain_spec::app::key;

use super::placements::add_members;
use super::*;
use crate::rollout::silence::SilentMembers;

/// Returns a running instance of `web` with its usual config keys plus `keys`.
fn seen(declared: &AppSpec, generation: u64, keys: &[(&str, &str)]) -> ListedInstance {
    let mut config = declared.workload_keys(&Place::FIRST, generation);
    let keys = keys.iter();
    config.extend(keys.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
    let name = declared.workload_name(&Place::FIRST, generation);
    ListedInstance {
        healthy_since: Some(Moment(0)),
        ..ListedInstance::running(&name, None, Some(config))
    }
}

fn decide_on_instances(declared: &AppSpec, seen: &[ListedInstance]) -> String {
    let rollout_record = RolloutRecord::default();
    let observation = observation::of_app("web", seen, &[], &rollout_record);
    summarize(&decide(&Inputs::new(
        declared,
        &observation,
        &rollout_record,
        NOW,
    )))
}

/// A step that sets or clears the health stamp must resend the instance's description, or Incus would erase it.
#[test]
fn a_health_stamp_keeps_the_description() {
    let spec = spec("v1 x1");
    for (since, probe) in [
        (None, Probe::Healthy),
        (Some(NOW), Probe::Unhealthy("it is down".to_owned())),
    ] {
        let one = ListedInstance {
            healthy_since: since,
            description: "ours".to_owned(),
            ..seen(&spec, 0, &[])
        };
        let rollout_record = RolloutRecord::default();
        let observation = observation::of_app("web", &[one], &[], &rollout_record);
        let mut memory = Memory::default();
        memory.health.probes.insert("web-g0".to_owned(), probe);
        let steps =
            decide(&Inputs::new(&spec, &observation, &rollout_record, NOW).with_memory(&memory))
                .steps;
        let [Step::StampHealthy { description, .. } | Step::ClearHealthy { description, .. }] =
            steps.as_slice()
        else {
            panic!("{steps:?}");
        };
        assert_eq!(description, "ours");
    }
}

/// Incus and users add config keys after a create. Only the declared keys are compared.
#[test]
fn keys_that_the_server_adds_or_rewrites_are_no_change() {
    let spec = spec("v1 x1");
    for keys in [
        &[][..],
        &[
            ("image.os", "busybox"),
            ("volatile.eth0.hwaddr", "00:16:3e:00:00:01"),
        ],
        &[("limits.memory", "1073741824"), ("user.note", "by hand")],
    ] {
        let told = decide_on_instances(&spec, &[seen(&spec, 0, keys)]);
        assert_eq!(told, "converged", "{keys:?}");
    }
}

/// A null map and an empty map hash alike, also in a spec stored by an earlier version, so neither starts a rollout.
#[test]
fn null_and_empty_maps_give_the_same_spec() {
    let nothing = spec("v1 x1");
    let mut document = serde_json::to_value(&nothing).expect("a document");
    for name in ["volumes", "params", "destinations"] {
        assert_eq!(document[name], serde_json::Value::Null);
        document[name] = serde_json::json!({});
    }
    let empty: AppSpec = serde_json::from_value(document).expect("a declaration");
    assert_eq!(nothing.hash(), empty.hash());
    assert!(nothing.declares_same(&empty));
}

/// An alias can move to another image at any time. The app keeps the resolved digest until its spec changes.
#[test]
fn an_alias_that_moves_replaces_nothing() {
    let mut published = spec("v1 x1");
    published.image.digest = Some("aa".repeat(32));
    let running = [seen(&published, 0, &[])];
    let again = AppSpec {
        image: Image {
            digest: published.digest_for(&spec("v1 x1")),
            ..published.image.clone()
        },
        ..spec("v1 x1")
    };
    assert_eq!(decide_on_instances(&again, &running), "converged");
    // After the next lookup, a new digest under the same alias counts as another image.
    let mut moved = published.clone();
    moved.image.digest = Some("bb".repeat(32));
    assert_eq!(
        decide_on_instances(&moved, &running),
        "replica 0: create generation 1; again"
    );
}

/// A new image, variable or secret creates a new instance. A rebuild in place would keep the old image's variables.
#[test]
fn a_change_makes_a_new_generation_and_rebuilds_nothing() {
    let before = spec("v1 x1");
    let mut variable = before.clone();
    variable
        .workload
        .environment
        .insert("A".to_owned(), "1".to_owned());
    let mut secret = before.clone();
    secret.secrets = Some(2);
    for changed in [spec("v2 x1"), variable, secret] {
        let told = decide_on_instances(&changed, &[seen(&before, 3, &[])]);
        assert_eq!(told, "replica 0: create generation 4; again");
    }
}

/// A volume's name doesn't depend on the generation, so its data survives an upgrade.
#[test]
fn volume_names_do_not_depend_on_the_generation() {
    let spec = spec("v1 x3");
    let place = Place::Ordinal(1);
    assert_eq!(spec.volume_name(&place, "data"), "web-1-data");
    assert_ne!(spec.workload_name(&place, 0), spec.workload_name(&place, 1));
}

/// An apply was killed after it created an instance, possibly before it wrote a rollout record. The next apply
/// recognises the instance by its config keys and doesn't create it twice.
#[test]
fn resumes_with_the_workloads_of_a_killed_apply() {
    check(
        "
        v1 x1 | 0 g0 v1 never                            | replica 0: start generation 0; again
        v1 x1 | 0 g0 v1 unfinished                       | replica 0: start generation 0; again
        v1 x1 | 0 g0 v1 running                          | wait 1s
        v1 x1 | 0 g0 v1 running healthy                  | converged
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 never   | replica 0: start generation 1; again
        # A candidate of an earlier spec is deleted.
        v1 x1 | 0 g0 v1 running healthy, 0 g1 v2 running | replica 0: remove candidate generation 1; again
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 never   | replica 0: remove candidate generation 1; again
        ",
    );
}

/// After a failed rollout the old generation serves and the failure is recorded. The phase shows the failure until
/// another spec succeeds.
#[test]
fn a_failed_rollout_is_a_failure_until_another_one_succeeds() {
    let failed = decide_on(
        "v2 x1",
        &fixture("0 g0 v1 running healthy, 0 g1 v2 stopped kept"),
    );
    assert_eq!(
        summarize(&failed),
        "replica 0: remove failed generation 1; again"
    );
    let mut after = fixture("0 g0 v1 running healthy");
    after.rollout_record = failed.rollout_record;
    for (declared, word) in [("v2 x1", "reverted"), ("v1 x1", "serving")] {
        let phase = phase::of(&after.inputs(&spec(declared)));
        assert_eq!(phase.as_str(), word);
    }
    assert_eq!(outcome("v2 x1", &after), "failed, web-0-g0 serves");
    // The next apply of the same spec retries with the next generation.
    after.rollout_record.revision += 1;
    assert_eq!(
        outcome("v2 x1", &after),
        "replica 0: create generation 2; again"
    );
    assert!(decide_on("v1 x1", &after).rollout_record.failure.is_none());
}

/// A rollout waits for evacuations, restores and moves. A step could break them, or reach the wrong member.
#[test]
fn evacuated_and_moving_workloads_are_not_changed() {
    check(
        "
        v1 x1 | 0 g0 v1 evacuated healthy                       | converged
        v1 x1 | 0 g0 v1 moving healthy                          | converged
        v1 x2 | 0 g0 v1 evacuated healthy, 1 g0 v1 running healthy | converged
        v1 x1 | 0 g0 v1 moving                                  | wait 1s
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 moving         | wait 1s
        ",
    );
}

/// A dead member returns with a workload that was replaced meanwhile. The rollout deletes that workload first, so that
/// the place doesn't keep two running workloads.
#[test]
fn a_replaced_workload_is_deleted_first_when_its_member_returns() {
    check(
        "
        v1 x2 | 0 g0 v1 running healthy, 0 g1 v1 running healthy well, record 0 g1 | replica 0: promote generation 1, remove generation 0; again
        v2 x2 | 0 g0 v1 running healthy, 0 g1 v1 running healthy, 1 g0 v1 running healthy, record 0 serving g1 | replica 0: remove generation 0; again
        ",
    );
}

/// A workload is replaced only after Incus reports its member as Offline.
#[test]
fn a_member_that_is_silent_for_a_moment_is_waited_for() {
    let state = "0 g0 - unknown @m1";
    for (who, expected) in [
        ("m1 online, m2 online", "wait 1s"),
        ("m1 other, m2 online", "wait 1s"),
        ("m1 evacuated, m2 online", "wait 1s"),
    ] {
        let mut there = fixture(state);
        add_members(&mut there, who);
        assert_eq!(outcome("v1 x1", &there), expected, "{who}");
    }
    let spec = spec("v1 x1");
    let made = decide_on("v1 x1", &fixture(""));
    let silent = ListedInstance {
        config: None,
        member: Some("m1".to_owned()),
        ..seen(&spec, 0, &[])
    };
    for (status, expected) in [
        (MemberStatus::Online, "wait 1s"),
        (MemberStatus::Evacuated, "wait 1s"),
        (MemberStatus::Other, "wait 1s"),
        (
            MemberStatus::Offline,
            "replica 0: create generation 1; again",
        ),
    ] {
        let member = Member::with_status;
        let members = [member("m1", status), member("m2", MemberStatus::Online)];
        let seen = [silent.clone()];
        let observation = observation::of_app("web", &seen, &members, &made.rollout_record);
        let decision = decide(&Inputs::new(&spec, &observation, &made.rollout_record, NOW));
        assert_eq!(summarize(&decision), expected, "{status:?}");
    }
}

/// Incus reports an evacuated member as Evacuated even if it is switched off. The rollout waits a minute and then
/// treats the member as Offline. A blocked member is alive, so it never counts as Offline.
#[test]
fn an_evacuated_member_that_stays_silent_is_offline_in_the_end() {
    let made_anew = "replica 0: create generation 1; again";
    for (status, kind, silent_again_at, expected) in [
        ("evacuated", "", None, made_anew),
        ("evacuated", " alone", None, "web-0-g0 is out of reach"),
        // The member answers once after 30 s, which restarts the one-minute wait.
        ("evacuated", "", Some(30), "wait 1s"),
        ("other", "", None, "wait 1s"),
        ("online", "", None, "wait 1s"),
    ] {
        let mut silence = SilentMembers::default();
        let mut last = String::new();
        for second in 0..=60 {
            let is = if silent_again_at == Some(second) {
                "running healthy"
            } else {
                "unknown"
            };
            let mut there = fixture_with(kind, &format!("0 g0 v1 {is} @m1"));
            add_members(&mut there, &format!("m1 {status}, m2 online"));
            let now = NOW.plus(Duration::from_secs(second));
            silence.observe(&there.observation, now);
            there.memory.silent_members = silence.clone();
            let spec = format!("v1 x1{kind}");
            last = outcome(&spec, &there);
            if second < 60 && is == "unknown" {
                assert_eq!(last, "wait 1s", "{status} after {second} s");
            }
        }
        assert_eq!(last, expected, "{status}{kind}");
    }
}

#[test]
fn a_trial_fails_at_its_deadline() {
    for status in ["running sick", "moving", "evacuated"] {
        let mut there = fixture(&format!("0 g0 v1 {status} kept"));
        let (mut now, mut failed) = (NOW, false);
        for _ in 0..10_000 {
            let decision = decide(
                &Inputs::new(
                    &spec("v1 x1"),
                    &there.observation,
                    &there.rollout_record,
                    now,
                )
                .with_memory(&there.memory),
            );
            there.rollout_record = decision.rollout_record;
            match decision.next {
                Next::Wait(time) => now = now.plus(time),
                Next::Again => there.observation.workloads.clear(),
                Next::Failed(_) => {
                    failed = true;
                    break;
                }
                other => panic!("{status}: {other:?}"),
            }
        }
        assert!(failed, "{status}");
        let waited = now.since(NOW);
        let deadline = spec("v1 x1").health.healthy_deadline;
        let patience = deadline..=deadline + PROBE_INTERVAL;
        assert!(patience.contains(&waited), "{status}: {waited:?}");
    }
}

/// Each row is `spec | observed state | expected decision`.
#[test]
fn edge_cases_of_a_reconciler() {
    let table = "
        # A foreign instance with a needed name is reported and never changed.
        v1 x1 | foreign web-g0 of other | web-g0 is other's
        v1 x1 | foreign web-g0 | web-g0 is somebody's
        v1 x1 | 0 g0 v1 running healthy, foreign web-g1 | converged
        # An unreachable workload is neither deleted as surplus nor replaced as missing.
        v1 x1 | 0 g0 v1 running healthy, 1 g0 - unknown | converged
        v1 x1 | 0 g0 - unknown | wait 1s
        v2 x1 | 0 g0 v1 running healthy, 0 g1 - unknown | wait 1s
        # An outdated candidate is deleted before the next create. A surplus place doesn't delay a create.
        v1 x1 | 0 g0 v1 running healthy, 0 g1 v2 running, record 0 serving g0 | replica 0: remove candidate generation 1; again
        v1 x1 | 1 g0 v1 running healthy | replica 0: create generation 0; again
        # A name conflict is detected before the old workload stops.
        v2 x1 | 0 g0 v1 running healthy, foreign web-g1 of other | web-g1 is other's
        v2 x1 alone | 0 g0 v1 running healthy, foreign web-g1 of other | web-g1 is other's
        # An exclusive app stops, creates, checks and only then deletes, so that it can roll back.
        v2 x1 alone | 0 g0 v1 running healthy | replica 0: stop generation 0; again
        v2 x1 alone | 0 g0 v1 unfinished healthy | replica 0: create generation 1; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running well | web-0-g1: healthy; wait 1s
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 running healthy well | replica 0: promote generation 1, remove generation 0; again
        # Upgraded replicas stay upgraded if a later one fails. The next apply continues from there.
        v2 x2 | 0 g1 v2 running healthy, 1 g0 v1 running healthy, 1 g1 v2 stopped kept | replica 1: remove failed generation 1; again
        v2 x2 | 0 g1 v2 running healthy, 1 g0 v1 running healthy, failed 1 g1 | failed, web-1-g0 serves
        v2 x2 | 0 g1 v2 running healthy, 1 g0 v1 running healthy, record 1 g1 | replica 1: create generation 2; again
        # Current workloads stay, missing ones are created, and stopped ones are started.
        v1 x2 | 0 g0 v1 running healthy, 1 g0 v1 running healthy | converged
        v1 x2 | 0 g0 v1 running healthy | replica 1: create generation 0; again
        v1 x2 | 0 g0 v1 running healthy, 1 g0 v1 unfinished healthy | web-1-g0: not healthy; replica 1: start generation 0; again
        # A surplus replica is deleted.
        v1 x1 | 0 g0 v1 running healthy, 1 g0 v1 running healthy | replica 1: remove generation 0; again
        # The spec has changed since the trial began, so the trial's result is ignored.
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 stopped kept | replica 0: remove candidate generation 1; again
        v3 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy well, record 0 serving g0 | replica 0: remove candidate generation 1; again
        # A candidate that exits fails at once, and its output is read.
        v1 x1 | 0 g0 v1 stopped | web-0-g0: keep the last output; again
        v1 x1 | 0 g0 v1 stopped kept | replica 0: remove failed generation 0; again
        v1 x1 | failed 0 g0 | failed
        # A power cut before the create, after it, after the start, and before, during and after the old one's deletion.
        v2 x1 | 0 g0 v1 running healthy, record 0 g1 | replica 0: create generation 2; again
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 never | replica 0: start generation 1; again
        v2 x1 | 0 g0 v1 unfinished healthy, 0 g1 v2 unfinished | replica 0: start generation 1; again
        v2 x1 | 0 g0 v1 running healthy, 0 g1 v2 running healthy well, record 0 serving g1 | replica 0: promote generation 1, remove generation 0; again
        v2 x1 | 0 g0 v1 unfinished healthy, 0 g1 v2 running healthy, doomed 0 g0 | replica 0: remove generation 0; again
        v2 x1 | 0 g1 v2 running healthy, record 0 serving g1 | converged
        v2 x1 alone | 0 g0 v1 unfinished healthy, record 0 g1 | replica 0: create generation 2; again
        v2 x1 alone | 0 g0 v1 unfinished healthy, 0 g1 v2 never | replica 0: start generation 1; again
        # A person has stopped the workload, deleted it, or deleted the record.
        v1 x1 | 0 g0 v1 unfinished healthy | web-0-g0: not healthy; replica 0: start generation 0; again
        v1 x1 | record 0 g0 | replica 0: create generation 1; again
        v1 x1 | 0 g4 v1 running healthy | converged
        # A name conflict leaves the old workloads running.
        v2 x2 | 0 g0 v1 running healthy, 1 g0 v1 running healthy, foreign web-0-g1 | web-0-g1 is somebody's
    ";
    check(table);
}

/// An instance with invalid `user.homelab-ops.*` keys belongs to no app. The rollout creates a workload beside it.
#[test]
fn an_instance_with_invalid_keys_is_foreign() {
    let spec = spec("v1 x1");
    let create = "replica 0: create generation 0; again";
    for (keys, expected) in [
        (&[][..], "converged"),
        (&[(key::GENERATION, "two")], create),
        (&[(key::GENERATION, "-2")], create),
        (&[(key::NODE, "m9")], create),
    ] {
        let one = seen(&spec, 2, keys);
        assert_eq!(decide_on_instances(&spec, &[one]), expected, "{keys:?}");
    }
}

/// The spec hash includes the secrets' version. Recorded errors are truncated. Every deletion has a grace period,
/// except that of a failed candidate.
#[test]
fn secret_versions_error_length_and_grace_periods() {
    let (first, second) = (spec("v1 x1"), spec("v1 x1"));
    let with = |mut spec: AppSpec, version| {
        spec.secrets = Some(version);
        spec.hash()
    };
    assert_eq!(with(first.clone(), 1), with(second.clone(), 1));
    assert_ne!(with(first, 1), with(second, 2));
    assert!(
        truncate_error(&"é".repeat(5000)).len()
            <= domain_fleet::store::rollout_record::MAX_ERROR_BYTES
    );
    for (declared, state, expected) in [
        ("v1 x1", "0 g0 v1 running healthy, 1 g0 v1 running", 30),
        (
            "v2 x1",
            "0 g0 v1 running healthy, 0 g1 v2 running healthy well",
            30,
        ),
        ("v2 x1", "0 g0 v1 running healthy, 0 g1 v2 stopped kept", 0),
    ] {
        let decision = decide_on(declared, &fixture(state));
        let [Step::Delete { grace, .. }] = decision.steps.as_slice() else {
            panic!("{:?}", decision.steps);
        };
        assert_eq!(grace.period, Duration::from_secs(expected), "{state}");
    }
}

/// A workload's keys name its app and its image, so it is recognised without a record.
#[test]
fn an_unrecorded_workload_is_recognised_by_its_keys() {
    let spec = spec("v1 x1");
    let orphan = seen(&spec, 2, &[]);
    let keys = orphan.config.clone().unwrap_or_default();
    assert_eq!(keys[key::IMAGE], "v1");
    assert_eq!(decide_on_instances(&spec, &[orphan]), "converged");
    let mut others = seen(&spec, 0, &[(key::APP, "other")]);
    others.name = "web-g0".to_owned();
    assert_eq!(decide_on_instances(&spec, &[others]), "web-g0 is other's");
}
