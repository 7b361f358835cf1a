//! Tests endpoint selection, failover and retries.

use std::error::Error as _;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use incus::profile::{self, ProfilePut};
use incus::{Error, cluster, instance};
use serde_json::json;
use tokio::net::UnixListener;

use crate::server::{Answer, C1, C2, Server, client, dead_endpoint, error, sync};

const NAMES: &str = "GET /1.0/profiles?project=p";

fn profiles(line: &str) -> Option<Answer> {
    (line == NAMES).then(|| sync(json!(["/1.0/profiles/web?project=p"])))?
}

#[tokio::test]
async fn fails_over_from_a_dead_endpoint_and_stays_there() {
    let alive = Server::start(C1, profiles);
    let client = client(&[&dead_endpoint(), &alive.endpoint]);
    for _ in 0..3 {
        let names = client.send(profile::names("p")).await.expect("names");
        assert_eq!(names, ["web"]);
    }
    assert_eq!(
        alive.all_requests(),
        ["GET /1.0", "GET /1.0/cluster/members", NAMES, NAMES, NAMES]
    );
    assert_eq!(alive.connections(), 1, "connections are reused");
}

#[tokio::test]
async fn skips_endpoints_without_a_database() {
    let without_database = Server::start(C1, |line| match line {
        "GET /1.0/cluster/members" => error(503, "Database is not yet available"),
        _ => profiles(line),
    });
    let hanging = Server::start(C1, |line| match line {
        "GET /1.0/cluster/members" => Some(Answer::Hang),
        _ => profiles(line),
    });
    let good = Server::start(C1, profiles);
    let client = client(&[
        &without_database.endpoint,
        &hanging.endpoint,
        &good.endpoint,
    ]);
    client.send(profile::names("p")).await.expect("names");
    assert!(without_database.requests().is_empty());
    assert!(hanging.requests().is_empty());
    assert_eq!(good.requests(), [NAMES]);
}

#[tokio::test]
async fn a_member_without_database_still_reports_its_cluster() {
    let without_database = Server::start(C1, |line| match line {
        "GET /1.0/cluster/members" => error(500, "context deadline exceeded"),
        _ => profiles(line),
    });
    let lost = client(&[&without_database.endpoint]);
    let looked = lost.send(profile::names("p")).await;
    let error = looked.expect_err("the only server has no database");
    let cluster = error
        .server_without_database()
        .map(|fingerprint| fingerprint.to_string());
    assert_eq!(cluster.as_deref(), Some(C1));
    let told = error.to_string();
    assert!(
        told.contains("cannot reach the database of its cluster") && told.contains("deadline"),
        "{told}"
    );
    let nowhere = client(&[&dead_endpoint()]).send(profile::names("p")).await;
    assert_eq!(
        nowhere
            .expect_err("no server listens")
            .server_without_database(),
        None
    );
}

#[tokio::test]
async fn the_health_check_of_a_standalone_server_lists_instances() {
    let single = Server::start(C1, |line| match line {
        "GET /1.0" => sync(
            json!({ "auth": "trusted", "environment": { "server_clustered": false, "certificate_fingerprint": C1 } }),
        ),
        "GET /1.0/instances?project=default" => sync(json!(null)),
        _ => profiles(line),
    });
    let client = client(&[&single.endpoint]);
    client.send(profile::names("p")).await.expect("names");
    assert_eq!(
        single.all_requests(),
        ["GET /1.0", "GET /1.0/instances?project=default", NAMES]
    );
}

#[tokio::test]
async fn after_a_503_reads_fail_over_and_writes_do_not() {
    let failing = |line: &str| match line {
        "GET /1.0" | "GET /1.0/cluster/members" => None,
        _ => error(503, "Database is not available"),
    };
    let without = Server::start(C1, failing);
    let with = Server::start(C1, profiles);
    let looking = client(&[&without.endpoint, &with.endpoint]);
    let names = looking.send(profile::names("p")).await.expect("names");
    assert_eq!(names, ["web"]);
    assert_eq!(without.requests(), [NAMES]);

    // The server may have executed part of a write before it returned 503, so the client does not retry elsewhere.
    let without = Server::start(C1, failing);
    let with = Server::start(C1, profiles);
    let error = client(&[&without.endpoint, &with.endpoint])
        .send(profile::delete("p", "web"))
        .await
        .expect_err("refused");
    assert_eq!(error.status(), Some(503));
    assert!(error.is_unreachable(), "{error}");
    assert!(with.requests().is_empty());
}

#[tokio::test]
async fn an_interrupted_write_is_not_retried() {
    for cut in [|| Answer::CutOff, || Answer::CutOffInside] {
        let cutting = Server::start(C1, move |line| line.starts_with("POST").then(cut));
        let other = Server::start(C1, |line| match line.split(' ').next() {
            Some("POST") => sync(json!(null)),
            _ => profiles(line),
        });
        let client = client(&[&cutting.endpoint, &other.endpoint]);
        let created = client
            .send(profile::create("p", "web", &ProfilePut::default()))
            .await;
        let error = created.expect_err("the outcome is not known");
        assert!(error.is_interrupted() && !error.is_unreachable(), "{error}");
        assert!(
            error.to_string().starts_with("creating profile web: "),
            "{error}"
        );
        assert_eq!(cutting.requests(), ["POST /1.0/profiles?project=p"]);
        assert!(other.requests().is_empty());

        client
            .send(profile::names("p"))
            .await
            .expect("the next endpoint");
        assert_eq!(other.requests(), [NAMES]);
    }
}

#[tokio::test]
async fn an_interrupted_read_is_retried_at_the_next_endpoint() {
    for cut in [|| Answer::CutOff, || Answer::CutOffInside] {
        let cutting = Server::start(C1, move |line| (line == NAMES).then(cut));
        let other = Server::start(C1, profiles);
        let client = client(&[&cutting.endpoint, &other.endpoint]);
        let names = client.send(profile::names("p")).await.expect("names");
        assert_eq!(names, ["web"]);
        assert_eq!(cutting.requests(), [NAMES]);
        assert_eq!(other.requests(), [NAMES]);
    }
}

#[tokio::test]
async fn an_interrupted_read_is_retried_at_the_only_endpoint() {
    let times = AtomicUsize::new(0);
    let only = Server::start(C1, move |line| match line {
        NAMES if times.fetch_add(1, Ordering::SeqCst) == 0 => Some(Answer::CutOff),
        _ => profiles(line),
    });
    let client = client(&[&only.endpoint]);
    client.send(profile::names("p")).await.expect("names");
    assert_eq!(only.requests(), [NAMES, NAMES]);
}

#[tokio::test]
async fn a_slow_response_times_out() {
    let slow = Server::start(C1, |line| {
        line.contains("instances").then_some(Answer::Hang)
    });
    let client = client(&[&slow.endpoint]);
    let limit = Duration::from_millis(200);
    let begun = Instant::now();
    let looked = client.send(instance::list("p").with_timeout(limit)).await;
    let error = looked.expect_err("no server answers");
    assert!(error.is_unreachable(), "{error}");
    assert!(
        error.to_string().contains("no answer came within 0.2 s"),
        "{error}"
    );
    assert_eq!(
        slow.requests().len(),
        1,
        "a timed-out read must not be retried at the same endpoint"
    );

    let deleted = client
        .send(instance::delete("p", "web").with_timeout(limit))
        .await;
    let error = deleted.expect_err("no server answers");
    assert!(error.is_interrupted(), "{error}");
    assert_eq!(
        error.source().expect("a cause").to_string(),
        "no answer came within 0.2 s"
    );
    assert!(begun.elapsed() < Duration::from_secs(3));
}

#[tokio::test]
async fn a_pause_of_the_process_times_no_request_out() {
    let limit = Duration::from_millis(500);
    for paused in ["GET /1.0", "GET /1.0/cluster/members", NAMES] {
        let only = Server::start(C1, move |line| {
            if line == paused {
                // The client runs on this thread too, so it stands still.
                std::thread::sleep(limit * 2);
            }
            profiles(line)
        });
        let client = client(&[&only.endpoint]);
        let names = client.send(profile::names("p").with_timeout(limit)).await;
        assert_eq!(names.expect(paused), ["web"]);
        assert_eq!(only.requests(), [NAMES]);
    }
}

#[tokio::test]
async fn an_interrupted_health_check_is_repeated_once() {
    for (interruptions, succeeds) in [(1, true), (2, false)] {
        let times = AtomicUsize::new(0);
        let only = Server::start(C1, move |line| match line {
            "GET /1.0" if times.fetch_add(1, Ordering::SeqCst) < interruptions => {
                Some(Answer::CutOff)
            }
            _ => profiles(line),
        });
        let names = client(&[&only.endpoint]).send(profile::names("p")).await;
        assert_eq!(names.is_ok(), succeeds, "{names:?}");
    }
}

#[tokio::test]
async fn the_server_of_another_cluster_is_not_taken_for_this_one() {
    let ours = Server::start(C1, |line| match line {
        NAMES => Some(Answer::CutOff),
        _ => None,
    });
    let foreign = Server::start(C2, profiles);
    let client = client(&[&ours.endpoint, &foreign.endpoint]);
    let looked = client.send(profile::names("p")).await;
    let error = looked.expect_err("no server of this cluster answers");
    let told = error.to_string();
    assert!(told.contains(C2) && told.contains(C1), "{told}");
    assert!(foreign.requests().is_empty());
}

#[tokio::test]
async fn a_server_that_takes_connections_but_no_requests_is_unreachable_at_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("unix.socket");
    let listener = UnixListener::bind(&path).expect("a socket");
    tokio::spawn(async move { while listener.accept().await.is_ok() {} });
    let alive = Server::start(C1, profiles);
    let begun = Instant::now();
    let closing = incus::Endpoint::Unix(path);

    let alone = client(&[&closing]).send(cluster::member_names()).await;
    assert!(alone.expect_err("no server answers").is_unreachable());
    let client = client(&[&closing, &alive.endpoint]);
    client
        .send(profile::names("p"))
        .await
        .expect("failover to the second endpoint");
    assert!(
        begun.elapsed() < Duration::from_millis(400),
        "{:?}",
        begun.elapsed()
    );
}

#[tokio::test]
async fn a_server_error_triggers_a_new_health_check() {
    let server = Server::start(C1, |line| match line {
        NAMES => error(500, "disk full"),
        _ => None,
    });
    let client = client(&[&server.endpoint]);
    for _ in 0..2 {
        let refused = client.send(profile::names("p")).await.expect_err("refused");
        assert_eq!(refused.status(), Some(500));
        assert!(
            refused.to_string().ends_with("error 500: disk full"),
            "{refused}"
        );
    }
    let judged = server.all_requests();
    let judged = judged
        .iter()
        .filter(|line| *line == "GET /1.0/cluster/members");
    assert_eq!(judged.count(), 2);
}

#[tokio::test]
async fn a_client_without_endpoints_says_so() {
    let error = client(&[])
        .send(cluster::members())
        .await
        .expect_err("no endpoint is configured");
    assert!(matches!(&error, Error::Unreachable { attempts, .. } if attempts.is_empty()));
    assert!(error.to_string().ends_with("none is configured"), "{error}");
}

/// The client must close a connection on which it sent nothing, because such a connection blocks the socket of Incus.
#[tokio::test]
async fn a_withheld_request_keeps_no_silent_connection() {
    let server = Server::start(C1, profiles);
    let client = client(&[&server.endpoint]);
    let withheld = client.send_while(&profile::names("p"), &|| false).await;
    assert!(matches!(withheld, Err(Error::Withheld { .. })));
    client.send(profile::names("p")).await.expect("names");
    assert_eq!(server.connections(), 2);
}
