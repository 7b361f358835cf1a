//! `homelabctl what-if` and `fence-confirm`: the commands about a member's failure.

use std::time::Duration;

use clap::Args;
use domain_automation::usage::{Usage, forecast};
use domain_fleet::root_disk;
use domain_protection::recovery::{Fate, Outlook};
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::recovery;
use reconcile::snapshot::{self, Snapshot};
use reconcile::usage::Meter;
use serde_json::json;

use super::connection::Connection;
use super::{Result, text};
use crate::output;

#[derive(Args)]
pub(crate) struct WhatIf {
    /// The name of the member
    member: String,
    /// Print a JSON object
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Args)]
pub(crate) struct FenceConfirm {
    /// The name of the member
    member: String,
    /// Only print what would happen to each app
    #[arg(long)]
    dry_run: bool,
    /// Don't ask for the member's name
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn what_if(args: WhatIf) -> Result<String> {
    let (cluster, member) = (args.connection.cluster()?, &args.member);
    let snapshot = snapshot::read_basic(&cluster)
        .await?
        .with_volumes(&cluster)
        .await?;
    check_member(&snapshot, member)?;
    let view = snapshot.view(&cluster.project);
    let outlook = Outlook::of(&view, member);
    let next_step = view
        .outages
        .contains_key(member)
        .then(|| domain_protection::recovery::next_step(&view, member));
    let ages = domain_protection::report::forecasts(&view, &view.fleet.protected_units());
    let usage = Meter::new(&cluster, &view, None)
        .all(&[], &Usage::default())
        .await;
    let shortages = forecast::memory_shortages(&usage, &outlook);
    let unprotected = domain_protection::recovery::units_with_copy_on(&view, &outlook, member);
    let lost_standbys = Vec::from_iter(unprotected.iter().map(|unit| {
        format!(
            "The only copy of {unit} is on {member}, so it can't fail over while {member} is down."
        )
    }));
    let stopped = |app: &str, fate: &Fate| match fate {
        Fate::Restarts(_) | Fate::RestartsWhenFenced(_) | Fate::FailsOver { .. }
            if view.fleet.app(app).stopped().is_some() =>
        {
            "; the app stays stopped there"
        }
        _ => "",
    };
    if args.json {
        let workloads = outlook.workloads.iter().map(
            |(app, name, fate)| json!({ "app": app, "instance": name, "fate": fate.to_string() }),
        );
        return Ok(output::json(&json!({
            "member": member,
            "keeps_quorum": outlook.keeps_quorum,
            "next_step": next_step, "data": ages, "memory_shortages": shortages,
            "lost_standbys": lost_standbys,
            "workloads": Vec::from_iter(workloads),
        }))?);
    }
    let quorum = if outlook.keeps_quorum {
        format!("Without {member}, the cluster keeps its quorum.")
    } else {
        format!(
            "Without {member}, the cluster has no quorum. Workloads on other members keep running, but Incus accepts no changes."
        )
    };
    let fates = outlook
        .workloads
        .iter()
        .map(|(app, name, fate)| format!("  {name} {fate}{}", stopped(app, fate)));
    Ok(text::wrap(
        [quorum]
            .into_iter()
            .chain(fates)
            .chain(shortages)
            .chain(lost_standbys)
            .chain(ages)
            .chain(next_step),
    ))
}

pub(super) async fn confirm(args: FenceConfirm) -> Result<String> {
    let (cluster, member) = (args.connection.cluster()?, &args.member);
    let snapshot = snapshot::read_basic(&cluster)
        .await?
        .with_volumes(&cluster)
        .await?;
    check_member(&snapshot, member)?;
    recovery::check(&snapshot, member, recovery::probe).await?;
    let mut lines = vec![format!(
        "Confirm only if you have seen that {member} is off. If it runs, an app may run twice and damage its data."
    )];
    // An agent reaches its own member even if that member forwards none of its packets.
    let own = super::CONSOLE.get().map(|own| {
        snapshot
            .listing
            .urls
            .get(own.as_deref().unwrap_or_default())
    });
    let probe = async |address: String| match own.flatten() {
        Some(url) if url.strip_prefix("https://") == Some(&address) => recovery::Answer::Nothing,
        _ => recovery::probe(address).await,
    };
    if !recovery::reaches_members(&snapshot, probe).await {
        if own.is_some() {
            return Err(format!(
                "this agent reaches no other member, so it can't check whether {member} still runs. Use the console of another member, or run `homelabctl fence-confirm {member}`"
            )
            .into());
        }
        lines.insert(0, format!(
            "Nothing has checked whether {member} still runs, because this computer reaches no member at its cluster address."
        ));
    }
    let mut disks = Vec::new();
    for (app, name, fate) in Outlook::of(&snapshot.view(&cluster.project), member).workloads {
        if matches!(fate, Fate::FailsOver { .. }) {
            let observation = snapshot.app(&app);
            disks.extend(root_disk::warnings(
                &snapshot.fleet,
                &app,
                &observation,
                |one| one.name == name,
            ));
        }
        match fate {
            Fate::RestartsWhenFenced(to) => lines.push(format!("  {name} {}", Fate::Restarts(to))),
            Fate::FailsOver {
                to, age, readiness, ..
            } => lines.push(format!(
                "  {name} {}",
                Fate::FailsOver {
                    to,
                    age,
                    is_confirmed: true,
                    readiness,
                }
            )),
            Fate::Restarts(_) | Fate::Waits(_) => lines.push(format!("  {name} {fate}")),
            Fate::Stays(_) | Fate::StopsWithMember => {}
        }
    }
    text::print(lines.into_iter().chain(disks))?;
    if args.dry_run {
        return Ok("This was a dry run. Nothing was changed.".to_owned());
    }
    text::confirm(member, args.yes)?;
    let deadline = Deadline::new(Default::default(), Duration::MAX);
    recovery::confirm(&Context::new(&cluster, &deadline), member, recovery::probe).await?;
    Ok(format!(
        "Member {member} is fenced. `homelabctl status` shows the recovery."
    ))
}

/// Fails unless the cluster has this member.
pub(super) fn check_member(snapshot: &Snapshot, member: &str) -> Result<()> {
    let names: Vec<&str> = snapshot
        .listing
        .members
        .iter()
        .map(|one| one.name.as_str())
        .collect();
    match names.as_slice() {
        [] => Err("this server is not in a cluster, so it has no members".into()),
        names if names.contains(&member) => Ok(()),
        names => Err(format!(
            "the cluster has no member {member:?}. Its members are: {}",
            names.join(", ")
        )
        .into()),
    }
}
