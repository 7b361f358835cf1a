//! Notes each second how far the kept logs on this member have grown. No app waits for it.

use core::time::Duration;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use domain_automation::agent::Pass;
use domain_fleet::observation::{Status, Workload};
use domain_fleet::view::FleetView;
use domain_spec::app::Kind;
use domain_spec::app::agent::LOGS_DEVICE;
use domain_spec::logs::TIMES;
use domain_spec::value::moment::Moment;
use domain_workloads::logs::times::{self, Checkpoint};
use reconcile::clock;
use reconcile::cluster::Cluster;
use reconcile::devices::agent;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::sleep;

use crate::BoxError;

const MOUNT: &str = "/homelab/logs";
const INTERVAL: Duration = Duration::from_secs(1);
const LONGEST_RETRY: Duration = Duration::from_secs(3600);
/// Incus deletes a log that is unchanged for twice as long.
const MAX_LOG_AGE: Duration = Duration::from_secs(24 * 3600);

/// What the last pass has read.
#[derive(Clone)]
struct Observed {
    cluster: Cluster,
    own: Workload,
    /// The path of each workload's segment.
    segments: BTreeMap<String, PathBuf>,
}

/// Dropping it stops the task.
pub(crate) struct LogTimes {
    observed: watch::Sender<Option<Observed>>,
    _task: JoinSet<Option<()>>,
}

impl LogTimes {
    pub(crate) fn start() -> Self {
        let ((observed, updates), mut task) = (watch::channel(None), JoinSet::new());
        task.spawn(run(updates));
        Self {
            observed,
            _task: task,
        }
    }

    pub(crate) fn update(&self, cluster: &Cluster, view: &FleetView<'_>, pass: &Pass) {
        let prefix = match view.project {
            "default" => String::new(),
            project => format!("{project}_"),
        };
        let mut segments = BTreeMap::new();
        for observation in view.apps.values() {
            for Workload { name, .. } in observation
                .workloads
                .iter()
                .filter(|one| one.member == pass.own.member && one.status == Status::Running)
            {
                segments.extend(observation.kept_logs.get(name).map(|segment| {
                    (
                        name.clone(),
                        format!("{MOUNT}/{prefix}{name}/{segment}").into(),
                    )
                }));
            }
        }
        self.observed
            .send_replace((!segments.is_empty()).then(|| Observed {
                cluster: cluster.clone(),
                own: pass.own.clone(),
                segments,
            }));
    }
}

async fn run(mut updates: watch::Receiver<Option<Observed>>) -> Option<()> {
    let mut pause = 5 * INTERVAL;
    while !fs::read_dir(MOUNT).is_ok_and(|mut entries| entries.next().is_some()) {
        let observed = updates.wait_for(Option::is_some).await.ok()?.clone()?;
        match Box::pin(mount(&observed)).await {
            Ok(true) => break,
            Ok(false) => {
                updates
                    .wait_for(|next| {
                        next.as_ref()
                            .is_some_and(|next| next.segments != observed.segments)
                    })
                    .await
                    .ok()?;
                continue;
            }
            Err(error) => tracing::warn!("the logs on this member get no exact times: {error}"),
        }
        sleep(pause).await;
        pause = LONGEST_RETRY.min(4 * pause);
    }
    let mut known = BTreeMap::new();
    loop {
        let paths = Vec::from_iter(
            updates
                .wait_for(Option::is_some)
                .await
                .ok()?
                .as_ref()?
                .segments
                .values()
                .cloned(),
        );
        // A slow disk must not delay the answers for addresses.
        known = spawn_blocking(move || {
            let note = |path: PathBuf| {
                let _ = keep_lxc_log(&path, clock::now());
                note(&path, known.get(&path).copied())
                    .ok()
                    .map(|at| (path, at))
            };
            paths.into_iter().filter_map(note).collect()
        })
        .await
        .ok()?;
        sleep(INTERVAL).await;
    }
}

/// Returns false if no workload has named the folder yet.
async fn mount(
    Observed {
        cluster,
        own,
        segments,
    }: &Observed,
) -> Result<bool, BoxError> {
    // A rollout may have deleted the first one.
    for workload in segments.keys().take(3) {
        if let Some(folder) = reconcile::logs::folder(cluster, workload).await? {
            let disk = [
                ("type", "disk"),
                ("source", &folder),
                ("path", MOUNT),
                ("shift", "true"),
                ("required", "false"),
            ];
            agent::add(cluster, own, LOGS_DEVICE, &disk).await?;
            return Ok(true);
        }
    }
    Ok(false)
}

/// Appends a checkpoint if the segment has changed after `known`. Returns the time of its last change.
fn note(segment: &Path, known: Option<Moment>) -> io::Result<Moment> {
    let metadata = fs::metadata(segment)?;
    let at = Moment(metadata.mtime() * 1000 + metadata.mtime_nsec() / 1_000_000);
    if known == Some(at) {
        return Ok(at);
    }
    let length = usize::try_from(metadata.len()).map_err(io::Error::other)?;
    let mut end = vec![0; length.min(times::WINDOW)];
    let offset = (length - end.len()) as u64;
    File::open(segment)?.read_exact_at(&mut end, offset)?;
    let path = format!("{}{TIMES}", segment.display());
    let mut file = File::options().append(true).create(true).open(&path)?;
    file.write_all(Checkpoint::new(at, length, &end).to_string().as_bytes())?;
    if file.metadata()?.len() > times::MAX_BYTES {
        fs::write(
            &path,
            times::thin(&String::from_utf8_lossy(&fs::read(&path)?)),
        )?;
    }
    Ok(at)
}

/// Keeps the log of LXC next to a segment from expiring. It will get the exit code, and the workloads that release 0.3.0
/// has created have no hook that keeps it.
fn keep_lxc_log(segment: &Path, now: Moment) -> io::Result<()> {
    let log = segment.with_file_name(Kind::Container.start_log());
    let now = UNIX_EPOCH + now.since(Moment(0));
    if fs::metadata(&log)?.modified()? + MAX_LOG_AGE < now {
        File::open(log)?.set_modified(now)?;
    }
    Ok(())
}
