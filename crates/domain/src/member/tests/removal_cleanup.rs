//! Tests the clean-up of a removed member's token and certificate, and the warnings about members that missed their
//! removal.

use core::time::Duration;

use super::removing::{
    FORCE, NOTHING, b, check, no_volumes, removal_text, removal_text_with, three,
};
use crate::member::fixtures::{
    CLUSTER, changed, cluster_of, fresh, joined, metrics, open, silent, spec, stranded, token, with,
};
use crate::member::history::History;
use crate::member::observation::*;

#[test]
fn leftovers_of_a_removed_member_are_deleted_or_reported() {
    let without_b = |candidate| Observation {
        cluster: Some(cluster_of(&["a", "c"])),
        candidate,
    };
    let other = Server {
        name: "c".to_owned(),
        ..joined()
    };
    let token = changed(without_b(open(fresh())), |cluster| {
        cluster.tokens.push(PendingToken {
            operation: "t".to_owned(),
            member: "b".to_owned(),
        });
    });
    check(vec![
        ("it has left", without_b(open(fresh())), NOTHING, "gone"),
        (
            "it was forced out, and lives",
            without_b(open(joined())),
            NOTHING,
            "goneb does not know that it was removed, and still runs",
        ),
        ("its token", token, NOTHING, "do: revoke a join token"),
    ]);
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
        let trusted = TrustedCertificate {
            name: "b".to_owned(),
            kind,
            fingerprint: metrics().fingerprint,
        };
        for names in [&["a", "c"][..], &["b"][..]] {
            let mut observation = without_b(open(fresh()));
            observation.cluster = Some(cluster_of(names));
            let observation = changed(observation, |cluster| cluster.trusted.push(trusted.clone()));
            assert!(
                removal_text(&with_metrics, &observation, NOTHING).starts_with(expected),
                "{names:?}"
            );
        }
    }
}

/// A member keeps acting as one if it crashed during its removal, or was unreachable during a forced removal.
#[test]
fn warns_about_a_member_that_missed_its_removal() {
    let without_b = |candidate| Observation {
        cluster: Some(cluster_of(&["a", "c"])),
        candidate,
    };
    let history = |forced_out, seconds| History {
        forced_out,
        unlisted_for: Duration::from_secs(seconds),
        ..History::default()
    };
    let alive = "goneb does not know that it was removed, and still runs";
    for (case, candidate, history, expected) in [
        (
            "forced out, and silent",
            silent(),
            history(true, 0),
            "goneb did not answer, so it does not know that it was removed. If it still runs",
        ),
        (
            "forced out, and open",
            open(joined()),
            history(true, 0),
            alive,
        ),
        (
            "forced out, and without the database",
            stranded(CLUSTER),
            history(true, 0),
            alive,
        ),
        (
            "forced out, and installed anew",
            open(fresh()),
            history(true, 0),
            "gone",
        ),
        (
            "it left, and starts anew",
            silent(),
            history(false, 0),
            "gone",
        ),
        (
            "it leaves",
            stranded(CLUSTER),
            history(false, 29),
            "wait: the machine is leaving the cluster",
        ),
        (
            "it does not leave",
            stranded(CLUSTER),
            history(false, 30),
            alive,
        ),
        (
            "it is in another cluster",
            stranded("c2"),
            history(false, 0),
            "gone",
        ),
    ] {
        let said = removal_text_with(&spec(), &without_b(candidate), FORCE, &history);
        let matches = match expected {
            "gone" => said == expected,
            _ => said.starts_with(expected),
        };
        assert!(matches, "{case}: {said}");
    }
}

/// After an interruption, the next apply could not find the leftovers of a removed member.
#[test]
fn token_and_certificate_are_removed_before_the_member() {
    let with_metrics = with(|spec| spec.metrics_certificate = Some(metrics()));
    let keeps = |observation| {
        changed(observation, |cluster| {
            cluster.trusted.push(TrustedCertificate {
                name: "b-metrics".to_owned(),
                kind: TrustKind::Metrics,
                fingerprint: metrics().fingerprint,
            });
        })
    };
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
    let token = changed(no_volumes(three()), |cluster| {
        cluster.tokens.push(token("b"))
    });
    assert_eq!(
        removal_text(&spec(), &token, NOTHING),
        "do: revoke a join token"
    );
}
