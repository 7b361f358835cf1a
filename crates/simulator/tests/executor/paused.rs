//! An apply that is paused, as by a closed laptop, while another apply finishes the same app: after each request that changes
//! something, and after each list that it relies on.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use domain::app::spec::{AppSpec, AppType, Replicas};
use domain::value::moment::Moment;
use incus::instance;
use reconcile::context::clock;
use reconcile::error::Error;
use simulator::server::{Asked, Fate, Fates, Options, Server};
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::fixtures::{declare, give_aliases};
use crate::process::{apply, cluster};

const IMAGES: [&str; 3] = ["v1", "v2", "v3"];

/// Lets a process be paused when so many of these requests are done, counted from the one that publishes its revision.
struct Pause {
    after: u64,
    done: AtomicU64,
    last: Mutex<String>,
    is_due: Notify,
}

impl Fates for Pause {
    fn fate(&self, _asked: &Asked<'_>) -> Fate {
        Fate::Answered
    }

    fn done(&self, asked: &Asked<'_>, _status: u16) {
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

/// The names of the workloads that run.
async fn running(socket: &Path) -> Vec<String> {
    let list = instance::list("default");
    let all = cluster(socket).client.send(list).await.expect("a list");
    let running = all.into_iter().filter(|one| one.status == "Running");
    running.map(|one| one.name).collect()
}

/// Pauses an update to `v2` after one request, and applies `v3` meanwhile. Whether the update made that request at all.
async fn play(r#type: AppType, after: u64) -> bool {
    clock::set(Moment(1_800_000_000_000));
    let folder = tempfile::tempdir().expect("a folder");
    let options = Options {
        latency: Duration::from_millis(20),
        ..Options::default()
    };
    let [own, other]: [PathBuf; 2] = ["own", "other"].map(|name| folder.path().join(name));
    let mut server = Server::start(&own, &options).expect("a server");
    give_aliases(&cluster(&own).client, &IMAGES).await;
    apply(&own, &spec(r#type, "v1")).await.expect("the first");

    let pause = Arc::new(Pause {
        after,
        done: AtomicU64::new(0),
        last: Mutex::default(),
        is_due: Notify::new(),
    });
    let door = server.open_door(&other, Arc::clone(&pause) as _);
    door.expect("a door");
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
        // It may have left something to Incus.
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
    // It had ended already if there was nothing left to ask.
    let had_ended = ended.is_ok() && pause.done.load(Ordering::Relaxed) == after;
    let is_told = had_ended || matches!(ended, Err(Error::Overtaken { .. }));
    assert!(is_told, "{type:?}, paused after {last}: {ended:?}");
    true
}

/// It changes nothing that the other one has made, and ends with an error.
#[tokio::test(start_paused = true)]
async fn an_apply_that_was_paused_does_no_harm() {
    for r#type in [AppType::GenericStateless, AppType::GenericExclusive] {
        let mut after = 1;
        while play(r#type, after).await {
            after += 1;
        }
        assert!(after > 10, "{after} requests are no rollout");
    }
}
