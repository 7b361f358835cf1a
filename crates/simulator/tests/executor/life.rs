//! Tests resuming and cancelling a rollout, and the choice of members for new workloads.

use std::time::Duration;

use domain_spec::app::{AppSpec, AppType, Replicas};
use incus::image;
use reconcile::cluster::Cluster;
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::error::{Error, RolloutError};
use reconcile::rollout::resume;
use reconcile::snapshot::read;
use reconcile::{app, store};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::archive::archive;
use crate::fixtures::declare;
use crate::process::{apply, cluster, destroy, ends, wanted};
use crate::site::Site;
use crate::story::{Kind, Setup};

const HOUR: Duration = Duration::from_secs(3600);

fn spec() -> AppSpec {
    declare("web", AppType::GenericStateless, Replicas::Count(2), "good")
}

/// Waits until Incus has finished any requests of a killed apply, then resumes the rollout of the app `web`.
async fn resume(cluster: &Cluster) {
    sleep(Duration::from_secs(90)).await;
    let record = store::read_fleet(cluster)
        .await
        .expect("the fleet")
        .app("web");
    let context = Context::new(cluster, &ends());
    let resumed = Box::pin(resume::resume(&context, "web", &record));
    resumed
        .await
        .expect("the fleet project has everything that a resume needs");
}

#[test]
fn another_process_continues_an_apply_and_a_destroy() {
    crate::with_paused_clock(continue_what_was_killed);
}

async fn continue_what_was_killed() {
    let Site { socket, .. } = &Site::start(500, &["good"]).await;
    let cluster = &cluster(socket);
    for seconds in [2, 4, 8] {
        let spec = spec();
        let killed = timeout(Duration::from_secs(seconds), apply(socket, &spec)).await;
        assert!(killed.is_err(), "it was over after {seconds} s");
        resume(cluster).await;
        let seen = read(cluster).await.expect("a snapshot");
        assert_eq!(seen.app("web").workloads.len(), 2);
        assert!(!seen.has_work("web"), "after {seconds} s");

        let killed = timeout(Duration::from_millis(1300), destroy(socket, "web", None)).await;
        assert!(killed.is_err(), "it was over after {seconds} s");
        resume(cluster).await;
        let seen = read(cluster).await.expect("a snapshot");
        assert!(seen.app("web").workloads.is_empty());
    }
}

/// Ctrl-C and the deadline also stop an apply before it publishes its revision.
#[test]
fn a_cancelled_or_expired_apply_publishes_nothing() {
    crate::with_paused_clock(apply_too_late);
}

async fn apply_too_late() {
    let Site { socket, .. } = &Site::start(500, &["good"]).await;
    let cluster = &cluster(socket);
    let stopped = CancellationToken::new();
    stopped.cancel();
    let late = CancellationToken::new();
    for ends in [
        Deadline::new(stopped, HOUR),
        Deadline::new(late, Duration::ZERO),
    ] {
        let failed = Box::pin(app::apply(
            &Context::new(cluster, &ends),
            wanted(&spec(), true),
        ))
        .await;
        let failed = failed.expect_err("the deadline has expired");
        let is_end = matches!(failed.error, Error::Stopped { .. } | Error::TimedOut { .. });
        assert!(is_end && failed.published.is_none(), "{failed:?}");
        let fleet = store::read_fleet(cluster).await.expect("the fleet");
        assert!(fleet.apps.is_empty());
    }
}

#[test]
fn new_replicas_with_volumes_are_spread_over_the_members() {
    crate::with_paused_clock(spread_volumes);
}

async fn spread_volumes() {
    let Site { socket, .. } = &Site::start(500, &["good"]).await;
    let spec = crate::declared::spec(Kind::Exclusive, Setup::Plain, Setup::Plain.wish("good", 3));
    apply(socket, &spec).await.expect("an app");
    let seen = read(&cluster(socket)).await.expect("a snapshot").app("web");
    assert_eq!(Vec::from_iter(seen.load.into_values()), [1, 1, 1]);
}

#[test]
fn no_member_gets_an_image_of_another_architecture() {
    crate::with_paused_clock(|| async {
        let Site { socket, .. } = &Site::start(500, &["good"]).await;
        let archive = String::from_utf8(archive(&[], "rootfs/")).expect("plain text");
        let upload = image::upload(
            "default",
            archive.replace("x86_64", "armv7l").into(),
            &Default::default(),
        );
        let uploaded = cluster(socket)
            .client
            .finish(upload)
            .await
            .expect("an image");
        let mut spec = spec();
        spec.image.digest = uploaded.metadata["fingerprint"].as_str().map(str::to_owned);
        let ended = apply(socket, &spec).await;
        assert!(
            matches!(ended, Err(Error::Rollout(RolloutError::NoMember { .. }))),
            "{ended:?}"
        );
    });
}

#[test]
fn an_apply_waits_while_a_new_leader_lists_all_members_as_offline() {
    crate::with_paused_clock(|| async {
        let Site { socket, server, .. } = &Site::start(10, &["good"]).await;
        server.control().elect_leader();
        apply(socket, &spec()).await.expect("an app");
    });
}
