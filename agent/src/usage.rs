//! Samples the use of resources, while the status page or the notifications need it.

use core::time::Duration;

use domain::usage::Usage;
use reconcile::cluster::Cluster;
use reconcile::observe::stored;
use reconcile::usage::Meter;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(60);

/// Dropping it stops the task.
pub(crate) struct Sampler {
    pub(crate) wanted: watch::Sender<Option<(Cluster, Meter)>>,
    pub(crate) latest: watch::Receiver<Usage>,
    _task: JoinSet<Option<()>>,
}

impl Sampler {
    pub(crate) fn start() -> Self {
        let ((wanted, wishes), (found, latest), mut task) = (
            watch::channel(None),
            watch::channel(Usage::default()),
            JoinSet::new(),
        );
        task.spawn(run(wishes, found));
        Self {
            wanted,
            latest,
            _task: task,
        }
    }
}

async fn run(
    mut wanted: watch::Receiver<Option<(Cluster, Meter)>>,
    found: watch::Sender<Usage>,
) -> Option<()> {
    let mut volumes = Vec::new();
    loop {
        let (cluster, meter) = wanted.wait_for(Option::is_some).await.ok()?.clone()?;
        volumes = Box::pin(stored::read(&cluster)).await.unwrap_or(volumes);
        let previous = found.borrow().clone();
        found.send_replace(Box::pin(meter.all(&volumes, &previous)).await);
        sleep(INTERVAL).await;
        if wanted.borrow().is_none() {
            found.send_replace(Usage::default());
        }
    }
}
