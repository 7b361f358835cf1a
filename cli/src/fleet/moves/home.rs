//! `homelabctl move --home`: prints the moves back, asks once, and makes them.

use domain_fleet::unit::Unit;
use domain_protection::moves::Request;
use domain_protection::moves::home::WayHome;
use reconcile::cluster::Cluster;
use reconcile::protection::moves;
use reconcile::protection::moves::home;

use super::describe_problem;
use crate::fleet::steps::Steps;
use crate::fleet::{Result, interruptible, text};

pub(super) async fn run(
    cluster: &Cluster,
    only: Option<&Unit>,
    dry_run: bool,
    yes: bool,
) -> Result<String> {
    let ways = home::read(cluster, only).await?;
    if ways.is_empty() {
        return Ok(only.map_or_else(
            || "No app or stack is away from its home.".to_owned(),
            |unit| format!("The {unit} is not away from its home."),
        ));
    }
    let (ready, mut left) = show(cluster, ways).await?;
    if ready.is_empty() {
        return Err("nothing can move home now. Nothing was changed".into());
    }
    if dry_run {
        return match &left.join(", ")[..] {
            "" => Ok("This was a dry run. Nothing was changed.".to_owned()),
            left => Err(format!("these can't move home now: {left}. Nothing was changed").into()),
        };
    }
    text::confirm("move", yes)?;
    let steps = Steps::begin("Moving home");
    let context = interruptible(cluster, moves::TIMEOUT);
    let failures = home::run(&context, &ready, &|activity| steps.show(activity)).await;
    drop(steps);
    for (way, error) in failures {
        let (subject, to) = (way.subject(), &way.request.to);
        let line = format!("The {subject} has not moved to {to}:");
        text::print([line, format!("  {}", error.describe_in_full())])?;
        left.push(subject);
    }
    if left.is_empty() {
        return Ok("All moves have succeeded.".to_owned());
    }
    Err(format!(
        "these have not moved home: {}. Correct the cause, and run the command again",
        left.join(", ")
    )
    .into())
}

/// Prints the dry run of each move. Returns the moves that can work, and the subjects of the others.
async fn show(cluster: &Cluster, ways: Vec<WayHome>) -> Result<(Vec<WayHome>, Vec<String>)> {
    let (mut ready, mut left, mut stopping) = (Vec::new(), Vec::new(), Vec::new());
    for way in ways {
        let (subject, from, to) = (way.subject(), &way.member, &way.request.to);
        let mut issues = Vec::from_iter(way.obstacle.clone());
        if issues.is_empty() {
            let (plan, site) = moves::dry_run(cluster, &way.request).await?;
            if plan.issues.is_empty() {
                let details = plan.describe().into_iter();
                let details = details.chain(site.fleet.stopped_notice(&way.request.unit));
                text::print(
                    [format!("The {subject} moves from {from} back to {to}.")]
                        .into_iter()
                        .chain(details.map(|line| format!("  {line}"))),
                )?;
                let mut apps = way.request.unit.apps(&site.fleet);
                apps.retain(|app| plan.method.stops() && !site.fleet.apps[app].must_stay_off());
                stopping.extend(apps);
                ready.push(way);
                continue;
            }
            issues = plan.issues;
        }
        let problems = issues.iter().flat_map(describe_problem);
        let problems = problems.filter(|line| !line.is_empty());
        text::print(
            [format!(
                "The {subject} stays on {from}, and can't move to {to} now."
            )]
            .into_iter()
            .chain(problems.map(|line| format!("  {line}"))),
        )?;
        left.push(subject);
    }
    stopping.dedup();
    if !stopping.is_empty() {
        let apps = stopping.join(", ");
        text::print([format!("These apps stop briefly: {apps}.")])?;
    }
    Ok((ready, left))
}

/// Answers a move to the member that the unit is on. The person has chosen that member, so the unit is no longer away.
pub(super) async fn stay(cluster: &Cluster, request: &Request, dry_run: bool) -> Result<String> {
    let Request { unit, to, .. } = request;
    let mut text = format!("Nothing of {unit} is on another member than {to}.");
    let context = interruptible(cluster, moves::TIMEOUT);
    let is_away = !dry_run && !home::read(cluster, Some(unit)).await?.is_empty();
    if is_away && home::forget(&context, unit, request.replica.as_deref()).await? {
        text += " `homelabctl move --home` leaves it there from now on.";
    }
    Ok(text)
}
