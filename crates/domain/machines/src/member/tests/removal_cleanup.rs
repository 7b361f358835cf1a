//! Tests the clean-up of a removed member's token and certificate, and the warnings about members that missed their
//! removal.

use core::time::Duration;

use domain_fleet::store::trust::TrustKind;

use super::removing::{FORCE, NOTHING, b, check, removal_text, removal_text_with, three};
use crate::member::fixtures::*;
use crate::member::history::History;
use crate::member::observation::*;

const STILL_RUNS: &str = "goneb does not know that it was removed, and still runs";

fn without_b(candidate: Candidate) -> Observation {
    Observation {
        cluster: Some(cluster_of(&["a", "c"])),
        candidate,
    }
}

#[test]
fn leftovers_of_a_removed_member_are_deleted_or_reported() {
    let other = Server {
        name: "c".to_owned(),
        ..joined()
    };

    check(without_b(open(joined())), NOTHING, STILL_RUNS);
    let token_left = with_token(without_b(open(fresh())), "b");
    check(token_left, NOTHING, "do: revoke a join token");
    for candidate in [
        open(fresh()),
        open(other),
        Candidate::Unreachable("off".to_owned()),
    ] {
        assert_eq!(
            removal_text(&spec(), &without_b(candidate), NOTHING),
            "gone"
        );
    }
    let with_metrics = with(|spec| spec.metrics_certificate = Some(metrics()));
    for (kind, expected) in [
        (TrustKind::Metrics, "do: stop trusting certificate"),
        (TrustKind::Client, "gone"),
    ] {
        for names in [&["a", "c"][..], &["b"][..]] {
            let mut observation = without_b(open(fresh()));
            observation.cluster = Some(cluster_of(names));
            let observation = trusting(observation, "b", kind);
            assert!(
                removal_text(&with_metrics, &observation, NOTHING).starts_with(expected),
                "{names:?}"
            );
        }
    }
}

/// A removed machine still acts as a member if it crashed during its removal, or was unreachable during a forced one.
#[test]
fn warns_about_a_member_that_missed_its_removal() {
    let after = |candidate, forced_out, seconds| {
        let history = History {
            forced_out,
            unlisted_for: Duration::from_secs(seconds),
            ..History::default()
        };
        removal_text_with(&spec(), &without_b(candidate), FORCE, &history)
    };
    let forced_out = |candidate| after(candidate, true, 0);
    let no_answer =
        "goneb did not answer, so it does not know that it was removed. If it still runs";
    assert!(forced_out(silent()).starts_with(no_answer));
    assert!(forced_out(open(joined())).starts_with(STILL_RUNS));
    assert!(forced_out(stranded(CLUSTER)).starts_with(STILL_RUNS));
    assert_eq!(forced_out(open(fresh())), "gone", "it was reinstalled");

    let removed = |candidate, seconds| after(candidate, false, seconds);
    assert_eq!(removed(silent(), 0), "gone", "it is restarting");
    let leaving = "wait: the machine is leaving the cluster";
    assert!(removed(stranded(CLUSTER), 29).starts_with(leaving));
    assert!(removed(stranded(CLUSTER), 30).starts_with(STILL_RUNS));
    assert_eq!(
        removed(stranded("c2"), 0),
        "gone",
        "it is in another cluster"
    );
}

/// If the member were removed first, an interrupted apply could leave its token and certificate behind for good.
#[test]
fn token_and_certificate_are_removed_before_the_member() {
    let with_metrics = with(|spec| spec.metrics_certificate = Some(metrics()));
    let keeps = |observation| trusting(observation, "b-metrics", TrustKind::Metrics);
    let dead = || b(|member| member.status = Status::Offline);
    let leaves = |observation: Observation| {
        changed(observation, |cluster| {
            cluster.trusted.retain(|one| one.kind != TrustKind::Metrics);
        })
    };
    for (case, observation, applied, last) in [
        ("empty", no_volumes(three()), NOTHING, "do: remove b"),
        ("dead", dead(), FORCE, "do: remove b by force"),
    ] {
        let observation = keeps(observation);
        let first = removal_text(&with_metrics, &observation, applied);
        assert!(first.starts_with("do: stop trusting"), "{case}: {first}");
        let then = removal_text(&with_metrics, &leaves(observation), applied);
        assert_eq!(then, last, "{case}");
    }
    // The certificate stays trusted while earlier steps of the removal are pending.
    let whole = removal_text(&with_metrics, &keeps(three()), NOTHING);
    assert!(whole.starts_with("do: set storage"), "{whole}");
    let token = with_token(no_volumes(three()), "b");
    assert_eq!(
        removal_text(&spec(), &token, NOTHING),
        "do: revoke a join token"
    );
}
