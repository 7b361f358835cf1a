//! Copies a unit's volumes to its standby, the member that keeps copies for a failover. One round takes a snapshot,
//! refreshes the set of copies (one per volume), and records the snapshot as good.

pub(crate) mod loan;

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::data::standby::SnapshotLists;
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Role, StoredVolume, VolumeCopy};
use domain_protection::disposal::{Occasion, decide};
use domain_protection::standby::{Target, check_volumes, has_other_sets, target};
use futures_util::future::{join_all, try_join_all};
use tokio::time::Instant;

use super::snapshot::{self, Subject, log_leftover};
use super::{disposal, record};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::protection::moves;
use crate::volume::{Location, copies};
use crate::{clock, image, store};

pub(super) async fn run(context: &Context, unit: &Unit) -> Result<(), Error> {
    match Box::pin(run_round(context, unit)).await {
        // Every further refresh of this set would fail too. The round is still recorded as unfinished, so the retry
        // starts a new set.
        Err(Error::Incus(error)) if error.lacks_parent_snapshot() => {
            Box::pin(run_round(context, unit)).await
        }
        result => result,
    }
}

async fn run_round(context: &Context, unit: &Unit) -> Result<(), Error> {
    let began = Instant::now();
    let mut subject = Subject::read(context, unit).await?;
    let Subject {
        site,
        volumes,
        record,
        ..
    } = &subject;
    let Some(declared) = site.fleet.standby(unit) else {
        return Ok(());
    };
    let checked = record
        .check_schedule(clock::now())
        .and_then(|()| check_volumes(site, unit, volumes));
    let chosen = checked.and_then(|()| target(site, unit, declared));
    let to = match chosen.map_err(Error::refused)? {
        Target::Member(member) => member,
        Target::Replacement(members) => first_with_room(context, unit, &subject, members).await?,
    };
    let point = subject.point(unit, PointKind::Copy);
    let lists = match record.current_copy(&point.member, &to, volumes) {
        Some(copy) => snapshot_lists(&context.cluster, copy).await?,
        None => Vec::new(),
    };
    let copy = record::update(context, unit, |record| {
        record.begin_round(unit, &point, &to, &lists)
    })
    .await?;
    let prepared = prepare(context, unit, &subject, &point, &copy).await;
    subject.release();
    let result = match prepared {
        Ok(()) => refresh(context, unit, &copy).await?,
        failed => failed,
    };
    let took = result
        .is_ok()
        .then(|| u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX));
    let site = if took.is_some() && subject.record.has_replaced_copies() {
        Some(moves::site(&context.cluster, unit).await?)
    } else {
        None
    };
    record::update(context, unit, |record| {
        record.end_round(&point, took, site.as_ref())
    })
    .await?;
    log_leftover(unit, clean_up(context, unit, &subject, &copy).await);
    if result.is_ok() {
        log_leftover(
            unit,
            Box::pin(preload(context, unit, &subject, &copy)).await,
        );
    }
    result
}

/// Unpacks the unit's images on the standby. Records which ones, so that the next acting agent doesn't unpack them
/// again.
async fn preload(
    context: &Context,
    unit: &Unit,
    subject: &Subject,
    copy: &VolumeCopy,
) -> Result<(), Error> {
    let before = subject.record.unpacked(&copy.id);
    let after = image::preload(
        &Fence::new(context),
        &subject.site,
        (copy, Role::Standby),
        &before,
    )
    .await?;
    if after != before {
        record::update(context, unit, |record| {
            record.record_unpacked(&copy.id, &after)
        })
        .await?;
    }
    Ok(())
}

/// Returns the first of `members` that has room for a full copy. Until one has, the record keeps the old standby.
async fn first_with_room(
    context: &Context,
    unit: &Unit,
    subject: &Subject,
    members: Vec<String>,
) -> Result<String, Error> {
    // Free space first: an earlier standby may still hold copies that newer ones have replaced.
    log_leftover(unit, drop_unused(context, unit, subject).await);
    let mut reasons = Vec::new();
    for member in members {
        match subject.check_space(context, &member, 1).await {
            Ok(()) => return Ok(member),
            Err(error) => reasons.push(error.describe()),
        }
    }
    Err(Error::refused(format!(
        "the standby is offline, and no other member has room: {}",
        reasons.join("; ")
    )))
}

async fn prepare(
    context: &Context,
    unit: &Unit,
    subject: &Subject,
    point: &Point,
    copy: &VolumeCopy,
) -> Result<(), Error> {
    let is_new = copy.id == point.id;
    if is_new {
        log_leftover(unit, drop_unused(context, unit, subject).await);
    }
    subject
        .check_space(context, &copy.to, u64::from(is_new))
        .await?;
    resize(context, &subject.site, &subject.volumes, copy).await?;
    subject.take(context, unit, point).await?;
    match_snapshots(context, unit, copy).await
}

/// Resizes the existing copies, so that the data of the live `volumes` fits.
async fn resize(
    context: &Context,
    site: &Site,
    volumes: &[StoredVolume],
    copy: &VolumeCopy,
) -> Result<(), Error> {
    for (index, live) in volumes.iter().enumerate() {
        let name = copy.name(Role::Standby, index);
        if let Some(existing) = site.volumes.iter().find(|one| one.name == name) {
            copies::resize_copy(&Fence::new(context), existing, live).await?;
        }
    }
    Ok(())
}

/// Refreshes all copies. The outer error means that no round may continue this set: a refresh may still be running,
/// or can never work.
async fn refresh(
    context: &Context,
    unit: &Unit,
    copy: &VolumeCopy,
) -> Result<Result<(), Error>, Error> {
    let fence = &Fence::new(context);
    let all = join_all(
        (0..copy.volumes.len()).map(|index| copies::refresh(fence, copy, Role::Standby, index)),
    );
    let mut outcome = Ok(());
    for result in context
        .deadline
        .wait_for(unit.name(), "being copied", all)
        .await?
    {
        match result {
            Err(Error::Incus(ref error @ incus::Error::OperationFailed { .. }))
                if !error.lacks_parent_snapshot() =>
            {
                outcome = result
            }
            result => result?,
        }
    }
    Ok(outcome)
}

async fn clean_up(
    context: &Context,
    unit: &Unit,
    subject: &Subject,
    copy: &VolumeCopy,
) -> Result<(), Error> {
    snapshot::prune(context, unit, &subject.volumes).await?;
    match_snapshots(context, unit, copy).await?;
    if has_other_sets(&subject.site, copy) {
        drop_unused(context, unit, subject).await?;
    }
    Ok(())
}

async fn snapshot_lists(cluster: &Cluster, copy: &VolumeCopy) -> Result<Vec<SnapshotLists>, Error> {
    let read = |index: usize| async move {
        let (source, name) = (&copy.volumes[index], &copy.name(Role::Standby, index));
        let (live, copied) = tokio::join!(
            copies::snapshots(
                cluster,
                Location {
                    pool: &source.pool,
                    name: &source.name,
                    member: Some(&copy.from)
                }
            ),
            copies::snapshots(
                cluster,
                Location {
                    pool: &source.pool,
                    name,
                    member: Some(&copy.to)
                }
            )
        );
        let copied = match copied {
            Err(Error::Incus(error)) if error.is_not_found() => Vec::new(),
            copied => copied?,
        };
        Ok(SnapshotLists {
            live: live?,
            copy: copied,
        })
    };
    try_join_all((0..copy.volumes.len()).map(read)).await
}

/// Deletes the snapshots of the copies that the live volumes no longer have.
async fn match_snapshots(context: &Context, unit: &Unit, copy: &VolumeCopy) -> Result<(), Error> {
    let lists = snapshot_lists(&context.cluster, copy).await?;
    if lists
        .iter()
        .all(|list| list.only_on_copy().next().is_none())
    {
        return Ok(());
    }
    let fleet = store::read_data(&context.cluster, unit).await?;
    let record = fleet.data_of(unit);
    if record.is_some_and(|record| record.needs_set(PointKind::Rescue, &copy.id)) {
        return Err(Error::refused(format!(
            "the copy on {} has become a rescue volume",
            copy.to
        )));
    }
    for (index, list) in lists.iter().enumerate() {
        let name = &copy.name(Role::Standby, index);
        for snapshot in list.only_on_copy() {
            if record.is_none_or(|record| record.is_last_good_copy(snapshot)) {
                return Err(Error::refused(format!(
                    "volume {} has lost its snapshot {snapshot}",
                    copy.volumes[index].name
                )));
            }
            // The record still lists the copy if a user has deleted its snapshot on the live volume.
            if record.is_some_and(|record| record.lists_copy(snapshot)) {
                record::update(context, unit, |record| record.forget_copy(snapshot)).await?;
            }
            let at = Location {
                pool: &copy.volumes[index].pool,
                name,
                member: Some(&copy.to),
            };
            copies::delete_snapshot(&Fence::new(context), at, snapshot).await?;
        }
    }
    Ok(())
}

/// Retires the sets of copies that hold no good snapshot, and renames those that have become rescue volumes.
async fn drop_unused(context: &Context, unit: &Unit, subject: &Subject) -> Result<(), Error> {
    let (fence, fleet) = (
        &Fence::new(context),
        store::read_fleet(&context.cluster).await?,
    );
    for volume in &subject.site.volumes {
        let decision = decide(&fleet, unit, volume, Occasion::Round(&subject.site));
        disposal::execute(fence, volume, &decision).await?;
    }
    Ok(())
}
