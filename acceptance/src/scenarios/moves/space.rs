//! Moves an app between pools that have little room for the volumes that the moves retire.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::database::{DATA, Database};
use crate::lab::Incus;
use crate::scenario::Context;

pub(super) fn run(context: &Context) -> Result<()> {
    let mut db = Database::empty(context, "moves-space", Incus::V7, "dir")?;
    db.pool = "small";
    let size = json!({ "size": "1GiB" });
    db.site.lab.add_pool(db.pool, "btrfs", &size)?;
    db.create(&db.hcl("m1"))?;
    db.exec(&format!(
        "dd if=/dev/urandom of={DATA}/ballast bs=1M count=300 && sync"
    ))?;
    let site = &db.site;

    let mut refusals = 0;
    for (number, to) in (1..).zip(["m2", "m1", "m2", "m1"]) {
        db.exec(&format!("echo {number} >{DATA}/number && sync"))?;
        let command = format!("move db {to} --yes");
        let (has_moved, said) = site.try_ctl(&command)?;
        if !has_moved {
            let words = Vec::from_iter(said.split_whitespace()).join(" ");
            let mut quoted = words.split('`');
            let advice = quoted.find_map(|text| text.strip_prefix("homelabctl delete-rescue "));
            let names =
                advice.with_context(|| format!("the message names nothing to delete: {said}"))?;
            site.ctl(&format!("delete-rescue {names} --yes"))?;
            // btrfs frees the space of a deleted volume within half a minute.
            site.until("the move fits", || Ok(site.try_ctl(&command)?.0))?;
            refusals += 1;
        }
        ensure!(db.running("db")?.location == to, "{said}");
    }
    ensure!(refusals > 0, "the pools have had room for three copies");
    site.wait_until_settled()?;

    let points = site.ctl_json("snapshots db --local")?;
    let is_old_volume = |point: &&serde_json::Value| {
        point["kind"] == "retired" && point["member"] == "m2" && point["expires"].is_string()
    };
    let newest = points.as_array().into_iter().flatten().find(is_old_volume);
    let id = newest.and_then(|point| point["id"].as_str());
    let id = id.with_context(|| format!("m2 has no retired volume: {points}"))?;
    db.exec(&format!("echo 5 >{DATA}/number"))?;
    site.ctl(&format!("restore db {id} --yes"))?;
    db.exec(&format!("grep -x 4 {DATA}/number"))?;

    site.workspace.destroy()?.succeeded()?;
    let left = db.all_volumes()?;
    ensure!(
        left.iter().all(|name| !name.contains("retired")),
        "{left:?}"
    );
    Ok(())
}
