//! Pauses an apply, as closing a laptop would, while a second apply updates the same app. The test repeats this for
//! every pause point: after each write request, and after each read of the fleet project.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use domain_fleet::store::entry::RevisionName;
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::value::moment::Moment;
use incus::instance;
use reconcile::error::{Error, StoreError};
use reconcile::{clock, store};
use simulator::server::{Fate, FaultInjector, RequestView};
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::fixtures::declare;
use crate::process::{apply, cluster};
use crate::site::Site;

const IMAGES: [&str; 3] = ["v1", "v2", "v3"];

/// Signals a pause after `after` requests. Counts only writes and profile reads, starting with the first profile POST.
struct Pause {
    after: u64,
    done: AtomicU64,
    last: Mutex<String>,
    is_due: Notify,
}

impl FaultInjector for Pause {
    fn fate(&self, _asked: &RequestView<'_>) -> Fate {
        Fate::Answered
    }

    fn done(&self, asked: &RequestView<'_>, _status: u16) {
        let line = asked.line();
        let publishes = line.starts_with("POST /1.0/profiles");
        if line.starts_with("GET") && !line.starts_with("GET /1.0/profiles") {
            return;
        }
        if self.done.load(Ordering::Relaxed) == 0 && !publishes {
            return;
        }
        if self.done.fetch_add(1, Ordering::Relaxed) + 1 == self.after {
            *self.last.lock().expect("a request") = line;
            self.is_due.notify_one();
        }
    }
}

fn spec(r#type: AppType, image: &str) -> AppSpec {
    let mut spec = declare("web", r#type, Replicas::Count(1), image);
    spec.health.min_healthy_time = Duration::from_secs(6);
    spec
}

/// Returns the names of the running instances.
async fn running(socket: &Path) -> Vec<String> {
    let list = instance::list("default");
    let all = cluster(socket).client.send(list).await.expect("a list");
    let running = all.into_iter().filter(|one| one.status == "Running");
    running.map(|one| one.name).collect()
}

/// Pauses the apply of image `v2` after `after` requests, and applies `v3` during the pause. Returns false if the apply
/// of `v2` ended before it could be paused.
async fn play(r#type: AppType, after: u64) -> bool {
    clock::set(Moment(1_800_000_000_000));
    let mut site = Site::start(20, &IMAGES).await;
    let own = site.socket.clone();
    apply(&own, &spec(r#type, "v1")).await.expect("the first");

    let pause = Arc::new(Pause {
        after,
        done: AtomicU64::new(0),
        last: Mutex::default(),
        is_due: Notify::new(),
    });
    let other = site.faulty_socket(pause.clone());
    let second = spec(r#type, "v2");
    let mut late = apply(&other, &second);
    tokio::select! {
        biased;
        () = pause.is_due.notified() => {}
        ended = &mut late => {
            ended.expect("nothing disturbs it");
            return false;
        }
    }
    let third = spec(r#type, "v3");
    apply(&own, &third).await.expect("nothing disturbs it");
    let before = running(&own).await;
    let last = pause.last.lock().expect("a request").clone();

    let goes_on = async {
        let ended = late.await;
        // Let Incus finish any operation that the apply started.
        sleep(Duration::from_secs(20)).await;
        ended
    };
    let looks = async {
        loop {
            assert_eq!(running(&own).await, before, "{type:?}, paused after {last}");
            sleep(Duration::from_millis(100)).await;
        }
    };
    let ended = tokio::select! {
        ended = goes_on => ended,
        () = looks => unreachable!(),
    };
    // If the paused apply sent no request after the pause, its work was already done, so it may succeed.
    let had_ended = ended.is_ok() && pause.done.load(Ordering::Relaxed) == after;
    let is_told = had_ended || matches!(ended, Err(Error::Store(StoreError::Overtaken { .. })));
    assert!(is_told, "{type:?}, paused after {last}: {ended:?}");
    true
}

/// When the paused apply continues, it fails with `Overtaken` and leaves the newer apply's workloads unchanged.
#[tokio::test(start_paused = true)]
async fn an_apply_that_was_paused_does_no_harm() {
    for r#type in [AppType::GenericStateless, AppType::GenericExclusive] {
        let mut after = 1;
        while play(r#type, after).await {
            after += 1;
        }
        assert!(
            after > 10,
            "expected a whole rollout, but got {after} requests"
        );
    }
}

/// The paused apply has already passed its fence, so its create reaches Incus after the other apply has ended.
#[tokio::test(start_paused = true)]
async fn a_create_that_arrives_after_the_next_apply_leaves_no_workload() {
    for r#type in [AppType::GenericStateless, AppType::GenericExclusive] {
        clock::set(Moment(1_800_000_000_000));
        let mut site = Site::start(20, &IMAGES).await;
        let is_due = Arc::new(Notify::new());
        let signal = Arc::clone(&is_due);
        let slow = site.faulty_socket(Arc::new(move |asked: &RequestView<'_>| {
            if !asked.line().starts_with("POST /1.0/instances") {
                return Fate::Answered;
            }
            signal.notify_one();
            Fate::Held(Duration::from_secs(100))
        }));
        let spec = spec(r#type, "v1");
        tokio::select! {
            biased;
            () = is_due.notified() => {}
            ended = apply(&slow, &spec) => panic!("expected a create, but got {ended:?}"),
        }
        apply(&site.socket, &spec).await.expect("the second");
        sleep(Duration::from_secs(200)).await;
        let list = instance::list("default");
        let all = cluster(&site.socket).client.send(list).await;
        let names = Vec::from_iter(all.expect("a list").into_iter().map(|one| one.name));
        assert_eq!(names.len(), 1, "{type:?}: {names:?}");
    }
}

/// The agent finishes and marks a revision while its writer is paused, and the writer never gets Incus's answer.
#[tokio::test(start_paused = true)]
async fn a_paused_apply_recognises_its_revision_after_the_agent_has_marked_it() {
    clock::set(Moment(1_800_000_000_000));
    let mut site = Site::start(20, &IMAGES).await;
    let own = cluster(&site.socket);
    apply(&site.socket, &spec(AppType::GenericStateless, "v1"))
        .await
        .expect("the first");
    let fleet = store::read_fleet(&own).await.expect("the fleet");
    let mut entry = fleet.app("web").entry.expect("an entry");
    (entry.revision, entry.applied) = (2, None);

    let is_due = Arc::new(Notify::new());
    let signal = Arc::clone(&is_due);
    let lossy = cluster(
        &site.faulty_socket(Arc::new(move |asked: &RequestView<'_>| {
            if !asked.line().starts_with("POST /1.0/profiles") {
                return Fate::Answered;
            }
            signal.notify_one();
            Fate::ResponseLost
        })),
    );
    let mut publishing = Box::pin(store::publish(&lossy, "web", &entry));
    tokio::select! {
        biased;
        () = is_due.notified() => {}
        ended = &mut publishing => panic!("expected a pause, but got {ended:?}"),
    }
    sleep(Duration::from_secs(1)).await;
    let name = RevisionName::parse("app.web.r2").expect("a name");
    let applied = fleet.app("web").entry.and_then(|first| first.applied);
    store::finish(&own, &name, applied.as_ref(), None)
        .await
        .expect("a mark");
    publishing.await.expect("its own revision");
}
