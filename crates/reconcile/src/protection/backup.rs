//! Lists backups, fetches one into new volumes, and asks the agent for a new one.

pub(super) mod job;

use core::time::Duration;

use domain::moves::{MoveRecord, Site, Unit};
use domain::protection::{Activity, Point, duty, restic};
use domain::volume_copy::{DATA_OF, Role};
use incus::storage::volume;
use tokio::time::sleep;

use super::record;
use super::restic::{Container, disk};
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::context::{Context, clock};
use crate::error::{Error, RolloutError};
use crate::{observe, volume_copy};

/// The config key on the containers that list backups for a person.
const LIST_OF: &str = "user.homelab-ops.list-of";
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Lists the unit's backups, oldest first.
pub async fn list(context: &Context, site: &Site, unit: &Unit) -> Result<Vec<Point>, Error> {
    let fence = &Fence::new(context);
    let restic = Container {
        fence,
        site,
        unit,
        mark: LIST_OF,
        disks: Vec::new(),
    }
    .start()
    .await?;
    let listed = match restic.list().await {
        Err(Error::Rollout(RolloutError::Restic {
            code: restic::NO_REPOSITORY,
            ..
        })) => Ok(Vec::new()),
        listed => listed.map(|stored| stored.points),
    };
    restic.end(listed).await
}

/// Creates the new volumes of a restore, and fills them from a backup.
pub(crate) async fn fetch(
    fence: &Fence<'_>,
    site: &Site,
    moving: &MoveRecord,
    point: &Point,
) -> Result<(), Error> {
    let (job, unit, mut disks) = (&moving.copy, &moving.unit, Vec::new());
    let live = site.data_volumes(unit);
    for (index, source) in job.volumes.iter().enumerate() {
        let current = live
            .iter()
            .find(|one| one.name == source.name)
            .ok_or_else(|| Error::refused(format!("volume {} is gone", source.name)))?;
        let (name, mut config) = (
            job.name(Role::Clone, index),
            job.config(Role::Clone, source, current.config.clone()),
        );
        config.retain(|key, _| !key.starts_with("volatile."));
        fence
            .send(volume_copy::on(
                volume::create(&source.pool, &name, &config).project(&fence.cluster().project),
                &current.member,
            ))
            .await?;
        disks.push(disk(&source.pool, &name, &source.name, false));
    }
    let restic = Container {
        fence,
        site,
        unit,
        mark: DATA_OF,
        disks,
    }
    .start()
    .await?;
    let restored = restic
        .run(restic::restore(
            point.snapshot.as_deref().unwrap_or_default(),
            &job.volumes,
        ))
        .await;
    restic.end(restored).await.map(drop)
}

/// Asks the agent for a backup now, and waits for it. `starts_again` allows it although the repository has only backups
/// of other data.
pub async fn request(context: &Context, unit: &Unit, starts_again: bool) -> Result<Point, Error> {
    let cluster = &context.cluster;
    let mut request = None;
    loop {
        let snapshot = retry_transient(|| observe::snapshot::read_basic(cluster)).await?;
        let backup = snapshot
            .fleet
            .backup(unit)
            .ok_or_else(|| Error::refused(format!("{unit} has no `backup`")))?;
        let record = snapshot.fleet.data_of(unit).cloned().unwrap_or_default();
        if request.is_some() && record.backup.answered >= request {
            let failure = record
                .failures
                .get(&Activity::Backup)
                .map(|failure| failure.error.clone());
            return record
                .backup
                .last
                .filter(|_| failure.is_none())
                .ok_or_else(|| Error::refused(failure.unwrap_or_default()));
        }
        if snapshot.fleet.agent().is_none() {
            return Err(Error::refused(
                "the fleet has no agent. Add a `homelab_app` with `type = \"agent\"`".to_owned(),
            ));
        }
        duty::check_in_place(&snapshot.view(&cluster.project), unit).map_err(Error::refused)?;
        if request.is_none() {
            let ask = |record: &mut domain::protection::DataRecord| {
                let state = record.backup_mut(&backup.repository);
                state.starts_again |= starts_again;
                state.request = Some(state.request.map_or(clock::now(), |last| {
                    clock::now().max(last.plus(Duration::from_millis(1)))
                }));
                state.request
            };
            request = record::update(context, unit, ask).await?;
        }
        context
            .deadline
            .wait_for(unit.name(), "being backed up", sleep(POLL_INTERVAL))
            .await?;
    }
}
