//! Tests that a client uses the cluster that it was told to expect, even if another cluster's endpoint answers first.

use std::error::Error as _;

use incus::{Error, Fingerprint, Trust, profile};

use crate::certificates::Certificate;
use crate::https::profiles;
use crate::server::{C1, C2, Server, client, client_with_trust};

fn fingerprint(text: &str) -> Fingerprint {
    Fingerprint::parse(text).expect("a fingerprint")
}

#[tokio::test]
async fn an_expected_cluster_is_found_behind_one_that_answers_first() {
    let reinstalled = Server::start(C2, profiles);
    let ours = Server::start(C1, profiles);
    let client = client(&[&reinstalled.endpoint, &ours.endpoint]);
    // No cluster is expected yet, so the client uses the first server that answers.
    client.send(profile::names("p")).await.expect("names");
    assert_eq!(client.cluster(), Some(fingerprint(C2)));

    client
        .expect_cluster(fingerprint(C1))
        .expect("no cluster is expected yet");
    client.send(profile::names("p")).await.expect("names");
    assert_eq!(reinstalled.requests().len(), 1);
    assert_eq!(ours.requests().len(), 1);
    assert_eq!(client.cluster(), Some(fingerprint(C1)));
}

#[tokio::test]
async fn an_open_connection_is_not_used_after_another_cluster_was_expected() {
    let (wrong, right) = (Certificate::new("m1"), Certificate::new("m2"));
    let server = Server::start_tls(wrong.server(), profiles).await;
    let client = client(&[&server.endpoint]);
    client.send(profile::names("p")).await.expect("names");
    let asked = server.all_requests().len();
    client
        .expect_cluster(right.fingerprint())
        .expect("no cluster is expected yet");
    let refused = client
        .send(profile::names("p"))
        .await
        .expect_err("another cluster");
    assert!(
        refused.to_string().contains("of another cluster"),
        "{refused}"
    );
    assert_eq!(
        server.all_requests().len(),
        asked,
        "the rejected server must get no further request"
    );
}

#[tokio::test]
async fn two_expected_clusters_contradict_each_other() {
    let client = client(&[]);
    client.expect_cluster(fingerprint(C1)).expect("the first");
    client.expect_cluster(fingerprint(C1)).expect("the same");
    let error = client.expect_cluster(fingerprint(C2)).expect_err("another");
    assert!(matches!(error, Error::TwoClusters(_)), "{error}");
    let told = error.source().expect("a cause").to_string();
    assert!(told.contains(C1) && told.contains(C2), "{told}");
}

#[tokio::test]
async fn pins_override_the_stored_cluster() {
    let renewed = Server::start(C2, profiles);
    let trust = Trust {
        server_fingerprints: vec![fingerprint(C2)],
        ..Trust::default()
    };
    let client = client_with_trust(&[&renewed.endpoint], trust);
    // With `server_fingerprints` set, the client ignores `expect_cluster`, so calls for different clusters all succeed.
    for kept in [C1, C2, C1] {
        let expected = client.expect_cluster(fingerprint(kept));
        expected.expect("pins override the stored cluster");
    }
    client.send(profile::names("p")).await.expect("names");
    assert_eq!(client.cluster(), Some(fingerprint(C2)));
}

#[tokio::test]
async fn the_cluster_of_a_remote_does_not_override_the_stored_one() {
    let server = Server::start(C2, profiles);
    let learnt = |text| Trust {
        expected: Some(fingerprint(text)),
        ..Trust::default()
    };
    let client = client_with_trust(&[&server.endpoint], learnt(C1));
    let refused = client.send(profile::names("p")).await.expect_err("another");
    assert!(
        refused.to_string().contains("of another cluster"),
        "{refused}"
    );
    let client = client_with_trust(&[&server.endpoint], learnt(C2));
    let kept = client.expect_cluster(fingerprint(C1));
    let error = kept.expect_err("the state was made on another cluster");
    assert!(matches!(error, Error::TwoClusters(_)), "{error}");
}

/// Without an expected cluster, the client uses whichever cluster happens to answer first.
#[tokio::test]
async fn several_endpoints_are_ambiguous_until_a_cluster_is_named() {
    let (one, other) = (Server::start(C1, profiles), Server::start(C2, profiles));
    let both = [&one.endpoint, &other.endpoint];
    assert!(!client(&both[..1]).is_ambiguous());
    let several = client(&both);
    several.send(profile::names("p")).await.expect("names");
    assert!(
        several.is_ambiguous(),
        "a response alone must not settle which cluster is meant"
    );
    several.expect_cluster(fingerprint(C1)).expect("named");
    assert!(!several.is_ambiguous());
    let given = Trust {
        server_fingerprints: vec![fingerprint(C1)],
        ..Trust::default()
    };
    assert!(!client_with_trust(&both, given).is_ambiguous());
}
