//! `homelabctl df`: the free space of each pool, and the volumes that use it.

use std::cmp::Reverse;

use clap::Args;
use domain_automation::usage::space::VolumeSpace;
use domain_automation::usage::{Fill, size};
use reconcile::usage::space;
use serde_json::json;

use super::connection::Connection;
use super::{Result, logs, text};
use crate::output;

#[derive(Args)]
pub(crate) struct Df {
    /// Print a JSON object with the lists `pools` and `volumes`
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

type Pool<'a> = (&'a String, &'a String, &'a Fill);

pub(super) async fn run(args: Df) -> Result<String> {
    let mut space = space::read(&args.connection.cluster()?).await?;
    for member in &space.silent_members {
        logs::note(&format!(
            "member {member} is not online, so its figures are missing."
        ));
    }
    let key = |one: &VolumeSpace| {
        let (member, pool) = (one.member.clone(), one.pool.clone());
        (member, pool, Reverse(one.used_bytes), one.name.clone())
    };
    space.volumes.sort_by_cached_key(key);
    let pools = space.members.iter().flat_map(|(member, usage)| {
        let fills = usage.pool_bytes.iter();
        fills.map(move |(pool, fill)| (member, pool, fill))
    });
    if args.json {
        let object = |(member, pool, fill): Pool<'_>| json!({ "member": member, "pool": pool, "size_bytes": fill.total, "used_bytes": fill.used, "free_bytes": fill.free() });
        let pools = Vec::from_iter(pools.map(object));
        return Ok(output::json(
            &json!({ "pools": pools, "volumes": space.volumes }),
        )?);
    }
    let mut tables = vec![table(
        ["MEMBER", "POOL", "FREE", "FULL", "USED", "SIZE"],
        pools.map(pool_cells),
    )];
    if !space.volumes.is_empty() {
        tables.push(table(
            ["VOLUME", "USED", "PURPOSE", "OF", "MEMBER", "POOL"],
            space.volumes.iter().map(volume_cells),
        ));
    }
    Ok(tables.join("\n\n"))
}

fn table(head: [&str; 6], rows: impl Iterator<Item = [String; 6]>) -> String {
    text::table([head.map(str::to_owned)].into_iter().chain(rows).collect())
}

fn pool_cells((member, pool, fill): Pool<'_>) -> [String; 6] {
    [
        member.clone(),
        pool.clone(),
        size(fill.free()),
        format!("{}%", fill.percent()),
        size(fill.used),
        size(fill.total),
    ]
}

fn volume_cells(volume_space: &VolumeSpace) -> [String; 6] {
    let over = if volume_space.is_lower_bound {
        "over "
    } else {
        ""
    };
    [
        Some(volume_space.name.clone()),
        (volume_space.used_bytes).map(|bytes| format!("{over}{}", size(bytes))),
        Some(volume_space.purpose.clone()),
        volume_space.object.clone(),
        volume_space.member.clone(),
        Some(volume_space.pool.clone()),
    ]
    .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
}
