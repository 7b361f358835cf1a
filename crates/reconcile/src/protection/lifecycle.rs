//! The steps for a unit's data protection (snapshots, standby and backup) that run during the apply or destroy of an
//! app or a stack.

use std::collections::BTreeSet;

use domain_fleet::data::DataRecord;
use domain_fleet::data::backup::{BackupSecrets, SecretsVersion};
use domain_fleet::data::point::PointKind;
use domain_fleet::facts::Facts;
use domain_fleet::store::Fleet;
use domain_fleet::store::restore_test::TestRecord;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_OF, Role, cache_name};
use domain_protection::disposal::{Disposal, of_destroy};
use domain_protection::{admit, advice, lost};
use domain_spec::app::secret::{SecretMap, Secrets};
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::protection::{Protection, declared};
use domain_spec::value::issue::Issue;

use super::backup::cache;
use super::snapshot::{self, log_leftover};
use super::{autostart, disposal, record, scratch};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::moves;
use crate::snapshot::Snapshot;
use crate::store::note;
use crate::{clock, image, observe, store};

/// Validates a declared protection for the next revision, and fills in its resolved values. Returns the issues. Changes
/// nothing in the cluster.
pub(crate) async fn prepare(
    cluster: &Cluster,
    unit: &Unit,
    protection: &mut Protection,
    secrets: &SecretMap,
    (snapshot, facts): (&Snapshot, &Facts),
) -> Result<Vec<Issue>, Error> {
    let fleet = &snapshot.fleet;
    if let Some(published) = fleet.protection(unit) {
        *protection = protection.clone().with_resolved_of(published);
    }
    let members: BTreeSet<String> = snapshot
        .listing
        .members
        .iter()
        .map(|member| member.name.clone())
        .collect();
    let mut issues = advice::check(protection, &members, facts);
    issues.extend(admit::check_fleet(unit, protection, &members, fleet));
    let is_new = new_secrets_version(fleet, unit, protection).is_some();
    if secrets.is_empty() && is_new {
        issues.push(declared::missing_password());
    } else if let Some(backup) = &protection.backup {
        let kept = fleet.backup_secrets.get(unit).filter(|_| !is_new);
        let secrets = kept.map_or(secrets, |kept| &kept.values.shared);
        issues.extend(declared::check_share_password(backup, secrets));
    }
    if let Some(backup) = protection
        .backup
        .as_mut()
        .filter(|backup| backup.image.digest.is_none() && issues.is_empty())
    {
        let restic = AppSpec::new(
            unit.name(),
            AppType::GenericExclusive,
            Replicas::Count(1),
            backup.image.clone(),
        );
        backup.image.digest = Some(retry_transient(|| image::resolve(cluster, &restic)).await?);
    }
    Ok(issues)
}

/// Returns the version under which the secrets must be stored, unless they are stored already.
fn new_secrets_version(fleet: &Fleet, unit: &Unit, protection: &Protection) -> Option<u64> {
    let stored = fleet
        .backup_secrets
        .get(unit)
        .filter(|_| fleet.backup(unit).is_some())
        .map(|secrets| secrets.version);
    protection
        .backup
        .as_ref()
        .map(|backup| backup.secrets_version)
        .filter(|version| Some(*version) != stored)
}

/// Deletes stale standby states, and stores the secrets of the backup. `fleet` is the state before the new revision.
pub(crate) async fn before_publish(
    context: &Context,
    unit: &Unit,
    protection: &Protection,
    secrets: &SecretMap,
    fleet: &Fleet,
) -> Result<(), Error> {
    Box::pin(autostart::forget_stale_standbys(context, unit, fleet)).await?;
    let Some(version) = new_secrets_version(fleet, unit, protection) else {
        return Ok(());
    };
    let secrets = BackupSecrets {
        version,
        values: Secrets {
            shared: secrets.clone(),
            ..Secrets::default()
        },
    };
    retry_transient(|| note::write_backup_secrets(&context.cluster, unit, &secrets)).await
}

/// Deletes the secrets of a removed backup, and the local snapshots of a removed standby. After a failure, the next
/// apply retries.
pub(crate) async fn after_publish(
    context: &Context,
    unit: &Unit,
    protection: &Protection,
    fleet: &Fleet,
) {
    if protection.backup.is_none() && fleet.backup_secrets.contains_key(unit) {
        log_leftover(unit, Box::pin(end_backups(context, unit)).await);
    }
    if protection.standby.is_none()
        && fleet
            .data_of(unit)
            .is_some_and(|record| record.standby.is_some())
    {
        let prune = async {
            record::update(context, unit, |record| {
                (
                    record.standby.take(),
                    record.pending.remove(&PointKind::Copy),
                )
            })
            .await?;
            snapshot::prune(
                context,
                unit,
                &moves::site(&context.cluster, unit)
                    .await?
                    .data_volumes(unit),
            )
            .await
        };
        log_leftover(unit, Box::pin(prune).await);
    }
}

/// Deletes the cache, the last restore test and the secrets of a unit that no longer has a `backup`.
async fn end_backups(context: &Context, unit: &Unit) -> Result<(), Error> {
    let cluster = &context.cluster;
    let volumes = observe::stored::of_volume(cluster, &cache_name(unit, &cluster.project)).await?;
    cache::delete(&Fence::new(context), unit, &volumes).await;
    note::delete::<TestRecord>(cluster, unit).await?;
    note::delete::<SecretsVersion>(cluster, unit).await
}

/// Returns what an apply of `app` that begins now does about a lost volume.
pub(crate) async fn on_loss(
    cluster: &Cluster,
    fleet: &Fleet,
    app: &str,
) -> Result<lost::OnLoss, Error> {
    if fleet
        .app(app)
        .last_good()
        .is_none_or(|spec| !spec.has_data())
    {
        return Ok(lost::OnLoss::Refuse);
    }
    let unit = fleet.unit_of(app);
    let stored = observe::stored::of_unit(cluster, fleet, &unit).await?;
    let is_lost = !lost::volumes(fleet, &unit, &stored).is_empty();
    // Decide now: if the plan has announced a refusal, the apply must refuse even if the agent renames the outdated
    // volume meanwhile.
    Ok(
        if is_lost && fleet.check_not_outdated(&unit, &stored).is_ok() {
            lost::OnLoss::CreateEmpty
        } else {
            lost::OnLoss::Refuse
        },
    )
}

/// Marks the snapshots of `unit` as incomplete. Call it before a lost volume is created again, which hides the loss.
pub(crate) async fn before_empty_start(context: &Context, unit: &Unit) -> Result<(), Error> {
    record::update(context, unit, DataRecord::note_lost_volume).await
}

/// Retires the copies of the `deleted` live volumes. If the destroy has ended the whole unit, also deletes the secrets
/// of its backup. Rescue volumes and backups stay.
pub(crate) async fn after_destroy(
    context: &Context,
    unit: &Unit,
    is_whole_unit: bool,
    deleted: &[String],
) -> Result<(), Error> {
    let (cluster, fence) = (&context.cluster, &Fence::new(context));
    let fleet = store::read_fleet(cluster).await?;
    log_leftover(
        unit,
        scratch::delete_where(context, |one| is_whole_unit && one.unit == *unit).await,
    );
    if is_whole_unit && fleet.backup_secrets.contains_key(unit) {
        end_backups(context, unit).await?;
    }
    if fleet.data_of(unit).is_none() {
        return Ok(());
    }
    let mut has_data = deleted.is_empty();
    let now = clock::now();
    for volume in &observe::stored::of_unit(cluster, &fleet, unit).await? {
        if Role::Standby.set_of(volume).is_some() && volume.config.get(DATA_OF) == Some(&unit.key())
        {
            let decision = of_destroy(&fleet, unit, volume, deleted, now);
            // A copy on an offline member stays, and `status` reports it.
            has_data |= decision == Disposal::Keep
                || disposal::execute(fence, volume, &decision).await.is_err();
        }
    }
    if is_whole_unit {
        record::update(context, unit, |record| record.after_destroy(has_data)).await?;
    }
    Ok(())
}
