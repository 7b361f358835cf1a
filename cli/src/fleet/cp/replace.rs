//! `homelabctl cp --replace`: fills a new volume, and switches to it as a restore does.

use domain_fleet::data::point::PointKind;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_fleet::{interruption, root_disk};
use domain_protection::import::with_owner;
use reconcile::cluster::Cluster;
use reconcile::protection::moves::TIMEOUT;
use reconcile::protection::{catalog, import};
use reconcile::snapshot::Snapshot;

use super::empty::delete_if_empty;
use super::remote::Remote;
use super::{Cp, Local, Transfer};
use crate::fleet::steps::Steps;
use crate::fleet::{Result, interruptible, text};

pub(super) async fn run(
    cluster: &Cluster,
    snapshot: &Snapshot,
    unit: &Unit,
    volume: &StoredVolume,
    transfer: &Transfer<'_, Local>,
    args: &Cp,
) -> Result<String> {
    let volume = &with_owner(volume, transfer.owner());
    let name = &volume.name;
    import::check(cluster, unit, volume, transfer.bytes())
        .await
        .map_err(|error| format!("{}. Nothing was changed", error.describe()))?;
    let apps = unit.apps(&snapshot.fleet);
    let disks =
        |app: &String| root_disk::warnings(&snapshot.fleet, app, &snapshot.app(app), |_| true);
    let mut lines = vec![
        format!(
            "{} will replace all data of volume {name}. The {unit} stops for the switch.",
            transfer.summary()
        ),
        "The current files, if any, stay as a rescue volume.".to_owned(),
        snapshot.fleet.stopped_notice(unit).unwrap_or_else(|| {
            format!("If the {unit} fails on the new data, it returns to the current data.")
        }),
    ];
    lines.extend(interruption::of_stop(&snapshot.fleet, &apps));
    lines.extend(apps.iter().flat_map(disks));
    text::print(lines)?;
    text::confirm(unit.name(), args.yes)?;
    let fill = async |stream| text::print(transfer.run(&Remote::open(stream).await?, "/").await?);
    // The copy has a bar of its own.
    let steps = std::sync::LazyLock::new(|| Steps::begin(&format!("Switching {unit}")));
    let context = interruptible(cluster, TIMEOUT);
    Box::pin(import::run(&context, unit, volume, fill, &|activity| {
        steps.show(activity)
    }))
    .await?;
    let catalog = catalog::read(cluster, unit, None).await?;
    let mut rescue = catalog
        .local
        .iter()
        .rfind(|one| one.kind == PointKind::Rescue);
    // Only now can no app write to the old volume. After an error it stays, and `status` reports it.
    if let Some(point) = rescue
        && let [old] = &point.volumes[..]
        && old.name == *name
        && let Some(holder) = point.holder(old, &catalog.site.volumes)
        && Box::pin(delete_if_empty(&context, holder))
            .await
            .unwrap_or(false)
    {
        rescue = None;
    }
    let undo = rescue.map(|rescue| {
        format!(
            "To undo that, run `homelabctl restore {} {1}`. When you are sure, delete the replaced data with `homelabctl delete-rescue {1}`.",
            unit.argument(),
            rescue.id
        )
    });
    Ok(text::wrap(
        [format!("Volume {name} has the new data.")]
            .into_iter()
            .chain(undo),
    ))
}
