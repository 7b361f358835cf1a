//! Tests that an unreachable cluster is not reported as nonexistent just because a standalone machine still answers.

use incus::Fingerprint;
use reconcile::member::read_cluster;
use simulator::server::System;
use tokio::net::TcpSocket;

use crate::testbed::Testbed;

/// A cluster whose database is down still exists. If the provider missed that, it would create a second cluster.
#[tokio::test(start_paused = true)]
async fn a_cluster_that_has_lost_its_database_is_not_taken_for_absent() {
    let testbed = Testbed::with_cluster(&["attic", "basement", "garage"]).await;
    assert_eq!(
        testbed.describe_pass(&testbed.joiner("basement")).await,
        "joined"
    );
    let before = testbed.writes().len();
    for name in ["attic", "basement"] {
        testbed[name].host().has_database = false;
    }
    testbed["garage"].host().system = System::Linux;
    let error = read_cluster(&testbed.cluster())
        .await
        .expect_err("the cluster's state is unknown");
    let words = error.to_string();
    assert!(
        words.contains("cannot reach the database of its cluster"),
        "{words}"
    );
    let pass = testbed.pass(&testbed.bootstrap("garage")).await;
    assert!(pass.is_err(), "{pass:?}");
    assert_eq!(testbed.writes().len(), before, "the pass must not write");
}

/// A client that has pinned a cluster certificate assumes that an unreachable endpoint is a member of that cluster.
/// A client without a pinned certificate assumes that the endpoint is a machine that is not installed yet.
#[tokio::test(start_paused = true)]
async fn a_silent_endpoint_of_a_known_cluster_is_not_taken_for_its_absence() {
    let testbed = Testbed::fresh(&["garage"]).await;
    // Bind without listening, so that the port is reserved and refuses connections.
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a port");
    let silent = socket.local_addr().expect("an address").to_string();
    for (is_silent, is_known, is_absent) in [
        (true, true, false),
        (true, false, true),
        (false, true, true),
        (false, false, true),
    ] {
        let cluster = testbed.cluster_beside(is_silent.then_some(&silent));
        if is_known {
            // Any pinned certificate makes the cluster known. Pin that of `garage`, so the client still accepts it.
            let fingerprint = testbed["garage"].certificate().fingerprint;
            let fingerprint = Fingerprint::parse(&fingerprint).expect("a fingerprint");
            cluster
                .client
                .expect_cluster(fingerprint)
                .expect("no other cluster is pinned");
        }
        let absent = matches!(read_cluster(&cluster).await, Ok(None));
        assert_eq!(absent, is_absent, "silent {is_silent}, known {is_known}");
    }
}
