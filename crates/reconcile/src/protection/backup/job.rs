//! The agent's backup job: backs up a clone of a snapshot, deletes old backups, and checks the repository.

use core::time::Duration;

use domain::moves::{Site, Unit};
use domain::protection::upload::Upload;
use domain::protection::{Activity, Backup, Point, PointKind, restic, retention};
use domain::volume_copy::{DATA_OF, Role, VolumeCopy};
use futures_util::FutureExt as _;
use tokio::time::Instant;

use crate::app::rollout::execute;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::context::{Context, clock};
use crate::error::{Error, RolloutError};
use crate::protection::record;
use crate::protection::restic::{Container, Device, Restic, Stored, disk, interrupt};
use crate::protection::snapshot::{self, Subject, log_leftover};
use crate::store::note;
use crate::{moves, observe, store, volume_copy};

/// The config key on the containers of the agent's backups.
const BACKUP_OF: &str = "user.homelab-ops.backup-of";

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
    let (profile, upload) = (
        Upload::profile_name(unit),
        Upload {
            lead: fleet.lead_revision,
        },
    );
    job.fence.check_role().await?;
    retry_transient(|| note::write(&context.cluster, &profile, Upload::KEY, &upload)).await?;
    log_leftover(unit, job.clean_up().await);
    let result = record::attempt(
        context,
        unit,
        Activity::Backup,
        job.make(state.request != state.answered).boxed(),
    )
    .await;
    log_leftover(unit, job.clean_up().await);
    if !matches!(result, Err(Error::Stopped { .. })) {
        job.fence.check_role().await?;
        retry_transient(|| note::delete(&context.cluster, &profile)).await?;
        record::update(context, unit, |record| {
            record.backup_mut(&backup.repository).answered = state.request
        })
        .await?;
    }
    result
}

impl Job<'_> {
    async fn start<'a>(&'a self, site: &'a Site, disks: Vec<Device>) -> Result<Restic<'a>, Error> {
        Container {
            fence: &self.fence,
            site,
            unit: self.unit,
            mark: BACKUP_OF,
            disks,
        }
        .start()
        .await
    }

    async fn make(&self, is_requested: bool) -> Result<(), Error> {
        let Self { context, unit, .. } = *self;
        let began = Instant::now();
        // Open the repository first, so that a backup that can't work freezes nothing.
        let mut subject = Subject::read(context, unit).await?;
        subject.release();
        if !is_requested {
            subject
                .record
                .check_schedule(clock::now())
                .map_err(Error::refused)?;
        }
        let restic = self.start(&subject.site, Vec::new()).await?;
        let stored = self.open(&restic, &subject).await;
        let stored = restic.end(stored).await?;

        let mut subject = Subject::read(context, unit).await?;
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
            .check_series(unit, &subject.data_id, &stored.points)
            .map_err(Error::refused)?;
        let point = subject.point(unit, PointKind::Backup);
        let disks = self.clone_volumes(&mut subject, &point).await?;
        let restic = self.start(&subject.site, disks).await?;
        let result = self.upload(&restic, &subject, &stored, point, began).await;
        restic.end(result).await
    }

    /// Returns the unit's backups. Creates the repository, unless it has been opened before.
    async fn open(&self, restic: &Restic<'_>, subject: &Subject) -> Result<Stored, Error> {
        let repository = &self.backup.repository;
        if !subject
            .record
            .backup_in(repository)
            .is_some_and(|state| state.is_initialized)
        {
            // Don't look first: restic would wait for a bucket that only `init` creates.
            match restic.run(restic::init()).await {
                Err(Error::Rollout(RolloutError::Restic { output, .. }))
                    if output.contains("already") => {}
                result => drop(result?),
            }
        }
        let stored = restic.list().await?;
        record::update(self.context, self.unit, |record| {
            record.backup_mut(repository).is_initialized = true
        })
        .await?;
        Ok(stored)
    }

    /// Takes the snapshot of `point`, clones it and deletes it. Returns the devices that mount the clones.
    async fn clone_volumes(
        &self,
        subject: &mut Subject,
        point: &Point,
    ) -> Result<Vec<Device>, Error> {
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
                result = volume_copy::clone_in_place(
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
        let disks = set.volumes.iter().enumerate().map(|(index, source)| {
            disk(
                &source.pool,
                &set.name(Role::Backup, index),
                &source.name,
                true,
            )
        });
        result.map(|()| disks.collect())
    }

    async fn upload(
        &self,
        restic: &Restic<'_>,
        subject: &Subject,
        stored: &Stored,
        point: Point,
        began: Instant,
    ) -> Result<(), Error> {
        let Self {
            context,
            unit,
            backup,
            ..
        } = *self;
        let time: String = clock::rfc3339(point.at)
            .replace('T', " ")
            .chars()
            .take("2026-01-31 12:00:00".len())
            .collect();
        // A killed prune or check leaves a lock that blocks all backups. A server that forbids deletions still gets one.
        log_leftover(unit, restic.run(restic::unlock()).await.map(drop));
        let summary = restic
            .run(restic::backup(
                unit,
                &point,
                &subject.data_id,
                &time,
                &stored.newest_tags,
            ))
            .await?;
        let summary: serde_json::Value = summary
            .lines()
            .last()
            .and_then(|line| serde_json::from_str(line).ok())
            .unwrap_or_default();
        let id = summary["snapshot_id"]
            .as_str()
            .ok_or_else(|| Error::refused("restic has named no new snapshot".to_owned()))?;
        let took_ms = u64::try_from(began.elapsed().as_millis()).ok();
        let point = Point {
            id: restic::short_id(id),
            snapshot: Some(id.to_owned()),
            member: String::new(),
            took_ms,
            ..point
        };
        record::update(context, unit, |record| {
            record.add_backup(&backup.repository, point.clone())
        })
        .await?;
        let maintain = async {
            restic.run(restic::unlock()).await?;
            if !retention::is_paused(&subject.site, unit, stored.points.len()) {
                restic
                    .run(restic::prune(unit, backup, &subject.data_id))
                    .await?;
            }
            if subject.record.backup.is_check_due(clock::now()) {
                restic.run(restic::check()).await?;
                record::update(context, unit, |record| {
                    record.backup_mut(&backup.repository).checked_at = Some(clock::now())
                })
                .await?;
            }
            Ok(())
        };
        // The backup itself is good, and `status` shows this failure separately.
        log_leftover(
            unit,
            record::attempt(context, unit, Activity::Maintenance, maintain.boxed()).await,
        );
        Ok(())
    }

    /// Deletes the containers and the clones of the unit's backups.
    async fn clean_up(&self) -> Result<(), Error> {
        let (cluster, owner) = (&self.context.cluster, self.unit.key());
        let site = moves::site(cluster, self.unit).await?;
        for instance in &observe::list(cluster).await?.instances {
            if instance
                .config
                .as_ref()
                .and_then(|config| config.get(BACKUP_OF))
                == Some(&owner)
            {
                interrupt(&self.fence, &instance.name).await;
                execute::delete(&self.fence, &instance.name, Duration::ZERO).await?;
            }
        }
        for volume in &site.volumes {
            if Role::Backup.set_of(volume).is_some()
                && volume.config.get(DATA_OF) == Some(&owner)
                && site.is_reachable(&volume.member)
            {
                volume_copy::delete(&self.fence, volume).await?;
            }
        }
        Ok(())
    }
}
