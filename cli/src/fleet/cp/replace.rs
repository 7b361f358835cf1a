//! `homelabctl cp --replace`: fills a new volume, and switches to it as a restore does.

use domain_fleet::data::point::PointKind;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_fleet::{interruption, root_disk};
use reconcile::cluster::Cluster;
use reconcile::moves::TIMEOUT;
use reconcile::observe::snapshot::Snapshot;
use reconcile::protection::{catalog, import};

use super::remote::Remote;
use super::{Cp, Local, Transfer};
use crate::fleet::steps::Steps;
use crate::fleet::{Result, interruptible, text};

pub(super) async fn run(
    cluster: &Cluster,
    look: &Snapshot,
    unit: &Unit,
    volume: &StoredVolume,
    args: &Cp,
) -> Result<String> {
    let mut transfer = Transfer::scan(&Local, &args.source, args.chown).await?;
    if !transfer.is_folder() {
        return Err(format!("--replace needs a folder, and {:?} is a file", args.source).into());
    }
    transfer.replaces_top = true;
    let name = &volume.name;
    import::check(cluster, unit, volume, transfer.bytes())
        .await
        .map_err(|error| format!("{}. Nothing was changed", error.describe()))?;
    let apps = unit.apps(&look.fleet);
    let disks = |app: &String| root_disk::warnings(&look.fleet, app, &look.app(app), |_| true);
    let mut lines = vec![
        format!(
            "{} will replace all data of volume {name}. The {unit} stops for the switch.",
            transfer.summary()
        ),
        "The current data stays as a rescue volume.".to_owned(),
        look.fleet.stopped_notice(unit).unwrap_or_else(|| {
            format!("If the {unit} fails on the new data, it returns to the current data.")
        }),
    ];
    lines.extend(interruption::of_stop(&look.fleet, &apps));
    lines.extend(apps.iter().flat_map(disks));
    text::print(lines)?;
    text::confirm(unit.name(), args.yes)?;
    let fill = async |stream| text::print(transfer.run(&Remote::open(stream).await?, "/").await?);
    // The copy has a bar of its own.
    let steps = std::sync::LazyLock::new(|| Steps::begin(&format!("Switching {unit}")));
    Box::pin(import::run(
        &interruptible(cluster, TIMEOUT),
        unit,
        volume,
        fill,
        &|activity| steps.show(activity),
    ))
    .await?;
    let points = catalog::read(cluster, unit, None).await?.local;
    let undo = points
        .iter()
        .rfind(|one| one.kind == PointKind::Rescue)
        .map(|rescue| {
            format!(
                "To undo that, run `homelabctl restore {} {}`.",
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
