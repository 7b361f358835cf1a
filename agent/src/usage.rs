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

/// Each so many volumes add one sample to the time between two reads of the volumes, up to [`MAX_SAMPLES`].
const VOLUMES_PER_SAMPLE: usize = 8;
const MAX_SAMPLES: usize = 10;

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
    pub(crate) fn start(is_recovering: watch::Receiver<bool>) -> Self {
        let ((wanted, wishes), (found, latest), mut task) = (
            watch::channel(None),
            watch::channel(Sample::default()),
            JoinSet::new(),
        );
        task.spawn(run(wishes, is_recovering, found));
        Self {
            wanted,
            latest,
            _task: task,
        }
    }
}

async fn run(
    mut wanted: watch::Receiver<Option<(Cluster, Meter)>>,
    mut is_recovering: watch::Receiver<bool>,
    found: watch::Sender<Sample>,
) -> Option<()> {
    let (mut volumes, mut sample) = (Vec::new(), 0_usize);
    loop {
        wanted.wait_for(Option::is_some).await.ok()?;
        is_recovering
            .wait_for(|is_recovering| !is_recovering)
            .await
            .ok()?;
        let Some((cluster, meter)) = wanted.borrow().clone() else {
            continue;
        };
        // Incus needs long to show a volume, so a large fleet measures them less often.
        let samples = volumes.len().div_ceil(VOLUMES_PER_SAMPLE);
        let samples = samples.clamp(1, MAX_SAMPLES);
        let has_volumes = sample % samples == 0;
        sample = sample.wrapping_add(1);
        if has_volumes {
            let max_age = INTERVAL * u32::try_from(samples).unwrap_or(1);
            let read = stored::recent(&cluster, max_age);
            volumes = Box::pin(read).await.unwrap_or(volumes);
        }
        let previous = found.borrow().usage.clone();
        let (mut usage, failed_pools) = tokio::join!(
            Box::pin(meter.all(if has_volumes { &volumes } else { &[] }, &previous)),
            Box::pin(meter.failed_pools(&volumes))
        );
        if !has_volumes {
            usage.volumes = previous.volumes;
        }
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
