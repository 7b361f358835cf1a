//! Takes a snapshot of all volumes of a unit at one moment, and deletes the snapshots that are no longer needed.

use domain_fleet::data::DataRecord;
use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_ID, StoredVolume};
use domain_protection::snapshot::{check_space, needs_freeze, new_point};
use domain_protection::upgrade;
use futures_util::FutureExt as _;
use futures_util::future::{join_all, try_join_all};

use tokio::sync::OwnedMutexGuard;

use super::{freeze, record};
use crate::cluster::locks::Locks;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::protection::moves;
use crate::volume::configure;
use crate::volume::copies::{self, location};
use crate::{clock, store};

/// The live volumes of a unit that is about to get a snapshot, each tagged with the id of its data. Holds the unit's
/// snapshot lock, so a process has only one `Subject` per unit until the lock is released.
pub(super) struct Subject {
    pub(super) site: Site,
    pub(super) volumes: Vec<StoredVolume>,
    pub(super) record: DataRecord,
    pub(super) data_id: String,
    turn: Option<OwnedMutexGuard<()>>,
}

/// One lock per unit, so that one task of this process at a time prepares a snapshot.
#[derive(Default)]
struct SnapshotLocks(Locks<tokio::sync::Mutex<()>>);

impl Subject {
    pub(super) async fn read(context: &Context, unit: &Unit) -> Result<Self, Error> {
        let turn = context
            .cluster
            .shared::<SnapshotLocks>()
            .0
            .of(&unit.key())
            .lock_owned()
            .await;
        let site = moves::site(&context.cluster, unit).await?;
        let (mut volumes, excluded) = (site.data_volumes(unit), site.excluded_volumes(unit));
        let record = site.fleet.data_of(unit).cloned().unwrap_or_default();
        for volume in &mut volumes {
            // Only log a failure, because the snapshot matters more than these config keys. ZFS, for example, rejects
            // its key while the data exceeds `size`.
            for key in site.missing_keys(volume) {
                match configure(
                    &Fence::new(context),
                    location(volume),
                    &[key.clone()].into(),
                )
                .await
                {
                    Ok(()) => volume.config.extend([key]),
                    Err(error) => tracing::warn!(
                        "volume {} lacks {}: {}",
                        volume.name,
                        key.0,
                        error.describe()
                    ),
                }
            }
        }
        let mut kept: Vec<&mut StoredVolume> = volumes
            .iter_mut()
            .filter(|volume| !excluded.contains(&volume.name))
            .collect();
        let data_id = record.data_id(&Vec::from_iter(
            kept.iter().map(|volume| (**volume).clone()),
        ));
        // Tag volumes without an id last. After an interruption, the missing id then still shows that the data is new.
        kept.sort_by_key(|volume| !volume.config.contains_key(DATA_ID));
        for volume in kept
            .iter_mut()
            .filter(|volume| volume.config.get(DATA_ID) != Some(&data_id))
        {
            configure(
                &Fence::new(context),
                location(volume),
                &[(DATA_ID.to_owned(), data_id.clone())].into(),
            )
            .await?;
            volume.config.insert(DATA_ID.to_owned(), data_id.clone());
        }
        let names: Vec<String> = kept.iter().map(|volume| volume.name.clone()).collect();
        if !names.iter().all(|name| record.identified.contains(name)) {
            record::update(context, unit, |record| {
                record.identified.extend(names.iter().cloned())
            })
            .await?;
        }
        Ok(Self {
            site,
            volumes,
            record,
            data_id,
            turn: Some(turn),
        })
    }

    pub(super) fn point(&self, unit: &Unit, kind: PointKind) -> Point {
        new_point(&self.site, unit, kind, &self.volumes, clock::unique())
    }

    /// Fails unless the pools on `member` have room for a snapshot, and for `copies` full copies of the data.
    pub(super) async fn check_space(
        &self,
        context: &Context,
        member: &str,
        copies: u64,
    ) -> Result<(), Error> {
        let spaces = crate::volume::space::of_copies(
            &context.cluster,
            &self.site,
            &self.volumes,
            member,
            copies > 0,
        )
        .await;
        for space in &spaces {
            if let Err(reason) = check_space(space, member, copies) {
                let reason = super::collector::with_advice(&context.cluster, member, &reason);
                return Err(Error::refused(reason.await));
            }
        }
        Ok(())
    }

    /// Takes the snapshot of `point`. The record must list it as pending, or another process would delete it.
    pub(super) async fn take(
        &self,
        context: &Context,
        unit: &Unit,
        point: &Point,
    ) -> Result<(), Error> {
        self.check_space(context, &point.member, 0).await?;
        let (fence, name) = (
            &Fence::new(context),
            point.snapshot.as_deref().unwrap_or_default(),
        );
        let take_one =
            |index: usize| copies::take_snapshot(fence, location(&self.volumes[index]), name);
        let take_all = async {
            join_all((0..self.volumes.len()).map(take_one))
                .await
                .into_iter()
                .collect()
        }
        .boxed();
        if needs_freeze(&self.site, &self.volumes) {
            freeze::around(context, unit, name, &self.site, take_all).await
        } else {
            take_all.await
        }
    }

    /// Releases the lock, so that the unit's next snapshot can begin.
    pub(super) fn release(&mut self) {
        self.turn = None;
    }
}

/// Deletes our snapshots of `volumes` that the record no longer needs. Does nothing while a copy is running: the copy
/// would fail if a snapshot that it has listed disappeared, and it prunes afterwards.
pub(super) async fn prune(
    context: &Context,
    unit: &Unit,
    volumes: &[StoredVolume],
) -> Result<(), Error> {
    let (cluster, fence) = (&context.cluster, &Fence::new(context));
    // List the snapshots before reading the record. Each is recorded before it is taken, so the record covers the list.
    let lists = try_join_all(
        (0..volumes.len()).map(|index| copies::snapshots(cluster, location(&volumes[index]))),
    )
    .await?;
    let fleet = store::read_fleet(cluster).await?;
    let Some(record) = fleet
        .data_of(unit)
        .filter(|record| !record.pending.contains_key(&PointKind::Copy))
    else {
        return Ok(());
    };
    for (volume, names) in volumes.iter().zip(&lists) {
        for name in names {
            if record.is_obsolete(name) && !upgrade::is_inherited(&fleet, unit, name) {
                copies::delete_snapshot(fence, location(volume), name).await?;
            }
        }
    }
    Ok(())
}

/// Logs a failed clean-up. The next run retries it.
pub(crate) fn log_leftover(unit: &Unit, result: Result<(), Error>) {
    if let Err(error) = result {
        tracing::warn!(
            "could not clean up the data of {unit}: {}",
            error.describe()
        );
    }
}
