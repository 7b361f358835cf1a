//! One process continues what another one has begun, and a call that has ended changes nothing.

use std::path::PathBuf;
use std::time::Duration;

use domain::app::spec::{AppSpec, AppType, Replicas};
use incus::image;
use reconcile::app::{self, ApplyRequest};
use reconcile::cluster::Cluster;
use reconcile::context::deadline::Deadline;
use reconcile::error::Error;
use reconcile::observe::snapshot::read;
use reconcile::store;
use simulator::server::{Options, Server};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::archive::archive;
use crate::fixtures::{declare, give_aliases};
use crate::process::{apply, cluster, destroy};
use crate::story::{Kind, Wish};

const HOUR: Duration = Duration::from_secs(3600);

/// An Incus with one image, which takes a while for every change.
async fn start() -> (TempDir, PathBuf, Server) {
    let folder = tempfile::tempdir().expect("a folder");
    let options = Options {
        latency: Duration::from_millis(500),
        ..Options::default()
    };
    let socket = folder.path().join("socket");
    let server = Server::start(&socket, &options).expect("a server");
    give_aliases(&cluster(&socket).client, &["good"]).await;
    (folder, socket, server)
}

fn spec() -> AppSpec {
    declare("web", AppType::GenericStateless, Replicas::Count(2), "good")
}

/// By then Incus has executed what the killed process had sent.
async fn resume(cluster: &Cluster) {
    sleep(Duration::from_secs(90)).await;
    let record = store::read_fleet(cluster)
        .await
        .expect("the fleet")
        .app("web");
    let ends = Deadline::new(CancellationToken::new(), HOUR);
    let resumed = Box::pin(app::resume(cluster, "web", &record, &ends));
    resumed
        .await
        .expect("all that it needs is in the fleet project");
}

#[test]
fn another_process_continues_an_apply_and_a_destroy() {
    crate::on_a_still_clock(continue_what_was_killed);
}

async fn continue_what_was_killed() {
    let (_folder, socket, _server) = start().await;
    let cluster = &cluster(&socket);
    for seconds in [2, 4, 8] {
        let spec = spec();
        let killed = timeout(Duration::from_secs(seconds), apply(&socket, &spec)).await;
        assert!(killed.is_err(), "it was over after {seconds} s");
        resume(cluster).await;
        let seen = read(cluster).await.expect("a look");
        assert_eq!(seen.app("web").workloads.len(), 2);
        assert!(!seen.has_work("web"), "after {seconds} s");

        let killed = timeout(Duration::from_millis(1300), destroy(&socket, "web")).await;
        assert!(killed.is_err(), "it was over after {seconds} s");
        resume(cluster).await;
        let seen = read(cluster).await.expect("a look");
        assert!(seen.app("web").workloads.is_empty());
    }
}

/// Publishing is a part of the call: Ctrl-C and the time limit end it, too.
#[test]
fn a_call_that_has_ended_publishes_nothing() {
    crate::on_a_still_clock(apply_too_late);
}

async fn apply_too_late() {
    let (_folder, socket, _server) = start().await;
    let cluster = &cluster(&socket);
    let stopped = CancellationToken::new();
    stopped.cancel();
    let late = CancellationToken::new();
    for ends in [
        Deadline::new(stopped, HOUR),
        Deadline::new(late, Duration::ZERO),
    ] {
        let wanted = ApplyRequest {
            spec: spec(),
            secrets: Default::default(),
            owner: "me".to_owned(),
            is_new: true,
            imported: Vec::new(),
            waits: true,
            declaration: Default::default(),
        };
        let failed = Box::pin(app::apply(cluster, wanted, &ends)).await;
        let failed = failed.expect_err("it has ended");
        let is_end = matches!(failed.error, Error::Stopped { .. } | Error::TimedOut { .. });
        assert!(is_end && failed.published.is_none(), "{failed:?}");
        let fleet = store::read_fleet(cluster).await.expect("the fleet");
        assert!(fleet.apps.is_empty());
    }
}

#[test]
fn new_replicas_with_volumes_are_spread_over_the_members() {
    crate::on_a_still_clock(spread_volumes);
}

async fn spread_volumes() {
    let (_folder, socket, _server) = start().await;
    let spec = crate::declared::spec(
        Kind::Exclusive,
        Wish {
            image: "good",
            replicas: 3,
        },
    );
    apply(&socket, &spec).await.expect("an app");
    let seen = read(&cluster(&socket)).await.expect("a look").app("web");
    assert_eq!(Vec::from_iter(seen.load.into_values()), [1, 1, 1]);
}

#[test]
fn no_member_gets_an_image_of_another_architecture() {
    crate::on_a_still_clock(|| async {
        let (_folder, socket, _server) = start().await;
        let archive = String::from_utf8(archive(&[], "rootfs/")).expect("plain text");
        let upload = image::upload(
            "default",
            archive.replace("x86_64", "armv7l").into(),
            &Default::default(),
        );
        let uploaded = cluster(&socket)
            .client
            .finish(upload)
            .await
            .expect("an image");
        let mut spec = spec();
        spec.image.digest = uploaded.metadata["fingerprint"].as_str().map(str::to_owned);
        let ended = apply(&socket, &spec).await;
        assert!(matches!(ended, Err(Error::NoMember { .. })), "{ended:?}");
    });
}
