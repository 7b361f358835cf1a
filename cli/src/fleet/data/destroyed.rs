//! Lists and opens the data of apps and stacks that no longer exist.

use domain_fleet::report::in_seconds;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_protection::catalog::Catalog;
use domain_protection::destroyed::{Leftovers, repository_users};
use reconcile::clock;
use reconcile::context::Context;
use reconcile::protection::catalog;
use serde_json::json;

use crate::fleet::{Result, text};
use crate::output;

pub(super) async fn list(context: &Context, is_local: bool, is_json: bool) -> Result<String> {
    let all = catalog::leftovers(context, !is_local).await?;
    if is_json {
        let object = |(unit, one): (&Unit, &Leftovers)| {
            json!({
                "object": unit.to_string(),
                "volumes": one.volumes,
                "backups": (!is_local).then_some(one.backups),
                "newest_backup": one.newest_backup.map(clock::rfc3339),
            })
        };
        return Ok(output::json(&Vec::from_iter(all.iter().map(object)))?);
    }
    let Some(first) = all.keys().next() else {
        let what = if is_local {
            ""
        } else {
            ", or a backup in a repository of the fleet"
        };
        return Ok(format!(
            "No destroyed app or stack has left a volume{what}."
        ));
    };
    let row = |(unit, one): (&Unit, &Leftovers)| {
        let volumes = Vec::from_iter(one.volumes.iter().map(String::as_str));
        [
            Some(unit.to_string()),
            (!is_local).then(|| one.backups.to_string()),
            (one.newest_backup).map(|at| format!("{} ago", in_seconds(clock::now(), at))),
            (!volumes.is_empty()).then(|| volumes.join(", ")),
        ]
        .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    };
    let head = ["OF", "BACKUPS", "NEWEST BACKUP", "VOLUMES"].map(str::to_owned);
    let table = text::table([head].into_iter().chain(all.iter().map(row)).collect());
    let name = first.name();
    let help = format!(
        "Look at the data with `homelabctl snapshots {name}` and `homelabctl files {name} /`. `homelabctl restore NEW --from {name}` gives it to the app NEW."
    );
    Ok(format!("{table}\n\n{}", text::wrap([help])))
}

/// Returns the catalog of a name that the fleet no longer has, with the backups of the first repository that has any.
pub(super) async fn catalog(
    context: &Context,
    fleet: &Fleet,
    name: &str,
    needs_backups: impl Fn(&Catalog) -> bool,
) -> Result<Catalog> {
    let read = async |unit: &Unit| catalog::read(&context.cluster, unit, Some(name)).await;
    let local = read(&Unit::App(name.to_owned())).await?;
    if needs_backups(&local) {
        for unit in repository_users(fleet) {
            let mut catalog = read(&unit).await?;
            catalog::add_backups(context, &mut catalog).await.map_err(|error| {
                format!(
                    "the fleet has no app or stack {name:?}, and the repository of {unit} can't be searched for its backups: {}. `homelabctl snapshots {name} --local` lists the rest",
                    error.describe()
                )
            })?;
            if !catalog.backups.is_empty() {
                return Ok(catalog);
            }
        }
    }
    Ok(local)
}
