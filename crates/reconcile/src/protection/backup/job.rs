//! The agent's backup job: backs up a clone of a snapshot, deletes old backups, and checks the repository.

use domain_fleet::data::Activity;
use domain_fleet::data::backup::stored::{ResticSummary, StoredBackup, short_id};
use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::store::upload::Upload;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Role, VolumeCopy};
use domain_protection::backup::location::{self, RepositoryAccess};
use domain_protection::backup::repository::Ownership;
use domain_protection::backup::restic;
use domain_spec::protection::Backup;
use futures_util::FutureExt as _;
use tokio::time::Instant;

use super::leftovers::{BACKUP_OF, clean_up};
use super::{cache, repository};
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::{Error, RolloutError, StoreError};
use crate::protection::record;
use crate::protection::restic::{Container, Restic};
use crate::protection::snapshot::{self, Subject, log_leftover};
use crate::store::note;
use crate::volume::copies;
use crate::{clock, store};

struct Job<'a> {
    context: &'a Context,
    fence: Fence<'a>,
    unit: &'a Unit,
    backup: &'a Backup,
}

/// Makes a backup as the agent, deletes old ones, and checks the repository if that is due.
pub(crate) async fn run(context: &Context, unit: &Unit) -> Result<(), Error> {
    let fleet = retry_transient(|| store::read_fleet(&context.cluster)).await?;
    let Some(backup) = fleet.backup(unit) else {
        return Ok(());
    };
    let state = fleet
        .data_of(unit)
        .and_then(|record| record.backup_in(&backup.repository))
        .cloned()
        .unwrap_or_default();
    let job = Job {
        context,
        fence: Fence::new(context),
        unit,
        backup,
    };
    let upload = Upload {
        lead: fleet.lead_revision,
    };
    job.fence.check_role().await?;
    retry_transient(|| note::write(&context.cluster, unit, &upload)).await?;
    log_leftover(unit, clean_up(context, unit).await);
    let result = record::attempt(
        context,
        unit,
        Activity::Backup,
        job.make(state.request != state.answered).boxed(),
    )
    .await;
    log_leftover(unit, clean_up(context, unit).await);
    if matches!(result, Err(Error::Stopped { .. })) {
        return result;
    }
    job.fence.check_role().await?;
    retry_transient(|| note::delete::<Upload>(&context.cluster, unit)).await?;
    if !matches!(result, Err(Error::Store(StoreError::Disturbed(_)))) {
        record::update(context, unit, |record| {
            record.backup_mut(&backup.repository).answered = state.request
        })
        .await?;
    }
    result
}

impl Job<'_> {
    async fn make(&self, is_requested: bool) -> Result<(), Error> {
        let Self { context, unit, .. } = *self;
        let began = Instant::now();
        retry_transient(|| repository::identify(&context.cluster)).await?;
        let mut subject = Subject::read(context, unit).await?;
        subject.release();
        if !is_requested {
            subject
                .record
                .check_schedule(clock::now())
                .map_err(Error::refused)?;
        }
        let (fence, site) = (&self.fence, &subject.site);
        let mut container = Container::new(fence, site, unit, (BACKUP_OF, unit.key()));
        container.access = RepositoryAccess::Write;
        container
            .disks
            .extend(cache::prepare(fence, site, unit, &container.member).await);
        let restic = container.start().await?;
        let result = async {
            // Open the repository first, so that no workload is frozen for a backup that can't work.
            let stored = self.open(&restic, &subject, is_requested).await?;
            let new = Box::pin(self.back_up(&restic, &stored, began)).await?;
            let maintain = repository::maintain(context, unit, self.backup, &restic, &stored, &new);
            // Only log a failed maintenance: the backup itself has succeeded, and `status` shows this failure
            // separately.
            log_leftover(
                unit,
                record::attempt(context, unit, Activity::Maintenance, maintain.boxed()).await,
            );
            Ok(())
        }
        .await;
        restic.end(result).await
    }

    /// Backs up a new snapshot, and records the backup.
    async fn back_up(
        &self,
        restic: &Restic<'_>,
        stored: &[StoredBackup],
        began: Instant,
    ) -> Result<StoredBackup, Error> {
        let Self { context, unit, .. } = *self;
        let mut subject = Subject::read(context, unit).await?;
        // A restore or a rollout may have begun while the container started.
        operation::check(
            &subject.site.fleet,
            Kind::Backup,
            &[Target::Unit(unit)],
            clock::now(),
        )
        .map_err(StoreError::Disturbed)?;
        subject.site.check_complete(unit).map_err(Error::refused)?;
        let excluded = subject.site.excluded_volumes(unit);
        subject
            .volumes
            .retain(|volume| !excluded.contains(&volume.name));
        if subject.volumes.is_empty() {
            return Err(Error::refused(format!("{unit} has no volume to back up")));
        }
        subject
            .record
            .backup
            .check_series(unit, &subject.data_id, stored)
            .map_err(Error::refused)?;
        let ownership = Ownership::of(&subject.site.fleet, unit, stored);
        repository::update(&context.cluster, unit, |record| {
            record.adopted.extend(ownership.record.adopted.clone());
            record.newest_foreign = ownership
                .foreign(stored, &subject.data_id)
                .last()
                .map(|one| one.point.at);
        })
        .await?;
        let point = subject.point(unit, PointKind::Backup);
        restic
            .load(&self.clone_volumes(&mut subject, &point).await?)
            .await?;
        let mut new = StoredBackup {
            time: clock::rfc3339(point.at),
            point,
            host: unit.key(),
            fleet: ownership.fleet.clone(),
            is_fork: ownership.is_fork(stored, &subject.data_id),
            data_id: subject.data_id,
            has_compared_ctime: true,
        };
        let output = restic
            .run(restic::backup(&new, ownership.parent(stored)))
            .await?;
        let summary: ResticSummary =
            serde_json::from_str(output.lines().last().unwrap_or_default()).unwrap_or_default();
        let id = summary
            .snapshot_id
            .ok_or_else(|| Error::refused("restic has named no new snapshot".to_owned()))?;
        new.point = Point {
            id: short_id(&id),
            snapshot: Some(id),
            member: String::new(),
            took_ms: u64::try_from(began.elapsed().as_millis()).ok(),
            bytes: summary.total_bytes_processed,
            ..new.point
        };
        record::update(context, unit, |record| {
            record.add_backup(&self.backup.repository, new.point.clone())
        })
        .await?;
        Ok(new)
    }

    /// Returns the unit's backups. Creates the repository if it is new, or if the user has asked to start again.
    async fn open(
        &self,
        restic: &Restic<'_>,
        subject: &Subject,
        is_requested: bool,
    ) -> Result<Vec<StoredBackup>, Error> {
        let repository = &self.backup.repository;
        let starts_again = is_requested && subject.record.backup.starts_again;
        if starts_again || !location::has_existed(&subject.site.fleet, self.backup) {
            // Don't check first whether the repository exists: restic would wait for a bucket that only `init` creates.
            match restic.run(restic::init()).await {
                Err(Error::Rollout(RolloutError::Restic { output, .. }))
                    if output.contains("already") => {}
                result => drop(result?),
            }
        }
        // Remove stale locks, because a killed prune or check leaves a lock that blocks all backups. Only log a
        // failure, so that backups still work on a server that forbids deletions.
        let (stored, unlocked) = tokio::join!(
            restic.list_existing(Some(self.unit), true),
            restic.run(restic::unlock())
        );
        let stored = stored?;
        log_leftover(self.unit, unlocked.map(drop));
        record::update(self.context, self.unit, |record| {
            record.backup_mut(repository).is_initialized = true
        })
        .await?;
        Ok(stored)
    }

    /// Takes the snapshot of `point`, clones it and deletes it. Returns the set of clones.
    async fn clone_volumes(
        &self,
        subject: &mut Subject,
        point: &Point,
    ) -> Result<VolumeCopy, Error> {
        let Self { context, unit, .. } = *self;
        let (member, volumes) = (point.member.clone(), point.volumes.clone());
        let set = VolumeCopy {
            id: point.id.clone(),
            owner: unit.key(),
            from: member.clone(),
            to: member,
            volumes,
            rounds: 0,
        };
        record::update(context, unit, |record| {
            record
                .pending
                .extend(point.snapshot.clone().map(|name| (PointKind::Backup, name)))
        })
        .await?;
        let mut result = subject.take(context, unit, point).await;
        subject.release();
        for (index, volume) in subject.volumes.iter().enumerate() {
            if result.is_ok() {
                result = copies::clone_in_place(
                    &self.fence,
                    &set,
                    (Role::Backup, index),
                    volume,
                    point.snapshot.as_deref(),
                )
                .await;
            }
        }
        record::update(context, unit, |record| {
            record.pending.remove(&PointKind::Backup)
        })
        .await?;
        log_leftover(unit, snapshot::prune(context, unit, &subject.volumes).await);
        result.map(|()| set)
    }
}
