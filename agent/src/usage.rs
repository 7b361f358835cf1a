//! Samples the use of resources and the state of the pools, while the status page or the notifications need them.

use core::time::Duration;

use domain_automation::usage::Usage;
use domain_fleet::report::Finding;
use reconcile::cluster::Cluster;
use reconcile::observe::stored;
use reconcile::usage::Meter;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct Sample {
    pub(crate) usage: Usage,
    pub(crate) failed_pools: Vec<Finding>,
}

/// Dropping it stops the task.
pub(crate) struct Sampler {
    pub(crate) wanted: watch::Sender<Option<(Cluster, Meter)>>,
    pub(crate) latest: watch::Receiver<Sample>,
    _task: JoinSet<Option<()>>,
}

impl Sampler {
    pub(crate) fn start() -> Self {
        let ((wanted, wishes), (found, latest), mut task) = (
            watch::channel(None),
            watch::channel(Sample::default()),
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
    found: watch::Sender<Sample>,
) -> Option<()> {
    let mut volumes = Vec::new();
    loop {
        let (cluster, meter) = wanted.wait_for(Option::is_some).await.ok()?.clone()?;
        volumes = Box::pin(stored::read(&cluster)).await.unwrap_or(volumes);
        let previous = found.borrow().usage.clone();
        let (usage, failed_pools) = tokio::join!(
            Box::pin(meter.all(&volumes, &previous)),
            Box::pin(meter.failed_pools(&volumes))
        );
        found.send_replace(Sample {
            usage,
            failed_pools,
        });
        sleep(INTERVAL).await;
        if wanted.borrow().is_none() {
            found.send_replace(Sample::default());
        }
    }
}
