//! Checks and fetches what a restore or a restore test needs: the images, and new volumes with the data of a point.

use domain_fleet::data::backup::stored;
use domain_fleet::data::point::Point;
use domain_fleet::moves::restore::Restore;
use domain_fleet::moves::restore::volumes::RestoreVolume;
use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_protection::backup::restic;
use domain_protection::moves::RestoreOptions;
use domain_spec::app::AppSpec;
use futures_util::future::join_all;

use super::catalog::lacks_snapshot;
use super::restic::{Container, disk};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::image::{self, InUse, PullContext};
use crate::volume::{copies, space};

/// Checks that the fetch can work, and fails with all the reasons if it can't. Adds the OCI configurations that a
/// backup lacks to `restore`. `command` is what the user has typed.
pub(super) async fn check(
    cluster: &Cluster,
    site: &Site,
    (options, command): (&RestoreOptions, &str),
    restore: &mut Restore,
    volumes: &[RestoreVolume],
) -> Result<(), Error> {
    let (point, mut reasons) = (&restore.point.clone(), Vec::new());
    for app in Vec::from_iter(restore.images.keys().cloned()) {
        let Some(spec) = restore.spec(&app, site) else {
            continue;
        };
        match image::check_available(&with_logins(cluster, site, &app), &spec).await {
            Ok(config) => drop(restore.images.entry(app).and_modify(|image| image.config = config)),
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => reasons.push(format!(
                "app {app} can't get its image of that time: {}. To use today's image, run `{command} --keep-image`",
                error.describe().trim_end_matches('.'),
            )),
        }
    }
    for holder in volumes
        .iter()
        .filter_map(|new| new.holder.clone())
        .collect::<Vec<_>>()
    {
        if lacks_snapshot(cluster, site, point, &holder).await? {
            reasons.push(format!(
                "volume {} has lost its snapshot of {point}",
                holder.name
            ));
        }
    }
    if !options.skips_space_check {
        let spaces = space::of_restore(cluster, site, volumes).await;
        if let Err(reason) = restore.check_space(volumes, &spaces) {
            let member = volumes.first().map_or("", |new| &new.volume.member);
            let reason = super::collector::with_advice(cluster, member, &reason).await;
            reasons.push(format!(
                "{reason}. If compression makes the data fit, add `--skip-space-check`"
            ));
        }
    }
    if reasons.is_empty() {
        Ok(())
    } else {
        Err(Error::refused(reasons.join("; ")))
    }
}

/// Returns the cluster with the registry logins of an app.
fn with_logins(cluster: &Cluster, site: &Site, app: &str) -> Cluster {
    let info = site
        .fleet
        .apps
        .get(app)
        .and_then(|record| record.resume_info());
    info.map_or_else(|| cluster.clone(), |info| cluster.with_resume_info(info))
}

/// Pulls the image of `spec` for `app`, unless the cluster has it.
pub(crate) async fn image(
    context: &Context,
    site: &Site,
    app: &str,
    spec: &AppSpec,
) -> Result<InUse, Error> {
    let pull = PullContext {
        app,
        kind: spec.workload.kind,
        deadline: &context.deadline,
    };
    image::ensure(
        &with_logins(&context.cluster, site, app),
        &spec.image,
        &pull,
    )
    .await
}

/// Creates the volumes with the data of `point`. restic's container runs on `member`, and gets the config key `mark`.
pub(crate) async fn volumes(
    fence: &Fence<'_>,
    (site, unit): (&Site, &Unit),
    point: &Point,
    volumes: &[RestoreVolume],
    member: &str,
    mark: (&'static str, String),
) -> Result<(), Error> {
    let snapshot = point.snapshot.as_deref();
    let create = |index: usize| async move {
        match &volumes[index] {
            RestoreVolume {
                volume,
                holder: Some(holder),
                ..
            } => copies::clone_to(fence, holder, snapshot, volume.clone()).await,
            // A root disk is created later, by importing its archive.
            RestoreVolume { volume, .. } if is_root_disk(&volume.name) => Ok(()),
            RestoreVolume { volume, .. } => copies::create(fence, volume).await,
        }
    };
    join_all((0..volumes.len()).map(create))
        .await
        .into_iter()
        .collect::<Result<(), _>>()?;
    let (mut container, mut names) = (Container::new(fence, site, unit, mark), Vec::new());
    let mut root_disks = Vec::new();
    for new in volumes {
        if let (Some(origin), None) = (&new.origin, &new.holder) {
            if is_root_disk(origin) {
                root_disks.push((&new.volume, origin));
            } else {
                container.disks.push(disk(
                    &new.volume.pool,
                    &new.volume.name,
                    &stored::backup_path(origin),
                    false,
                ));
            }
            names.push(origin.as_str());
        }
    }
    if names.is_empty() {
        return Ok(());
    }
    if !member.is_empty() {
        member.clone_into(&mut container.member);
    }
    let restic = container.start().await?;
    let restored = async {
        restic
            .run(restic::restore(snapshot.unwrap_or_default(), &names))
            .await?;
        for (new, origin) in root_disks {
            restic.import(new, origin).await?;
        }
        Ok(())
    }
    .await;
    restic.end(restored).await
}
