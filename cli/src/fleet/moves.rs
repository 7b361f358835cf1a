//! `homelabctl move`: prints the dry run of a move, asks, and makes the move.

mod home;

use std::io::{self, Write as _};

use clap::Args;
use domain_fleet::moves::MoveRecord;
use domain_fleet::moves::method::Method;
use domain_fleet::unit::Unit;
use domain_protection::moves::{Plan, Request};
use domain_spec::value::issue::Issue;
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use reconcile::protection::moves;
use serde_json::json;

use super::connection::Connection;
use super::data::find_unit;
use super::steps::Steps;
use super::{Result, interruptible, text};
use crate::output;

#[derive(Args)]
pub(crate) struct Move {
    /// The name of the app, or with --stack of the stack
    #[arg(required_unless_present = "home")]
    name: Option<String>,
    /// The member that it moves to
    #[arg(required_unless_present_any = ["abort", "home"])]
    member: Option<String>,
    /// Move back what a failover, an evacuation or a reboot has moved away: everything, or only the named app or stack
    #[arg(long, conflicts_with_all = ["member", "abort", "replica", "json"])]
    home: bool,
    /// End an unfinished move, restore or failover, and return to the member and the data from before it
    #[arg(long, conflicts_with_all = ["member", "replica", "allow_stop", "json"])]
    abort: bool,
    /// Move a stack with all its apps
    #[arg(long, requires = "name", conflicts_with = "replica")]
    stack: bool,
    /// Move only this replica: its number, counted from 0
    #[arg(long, value_name = "REPLICA")]
    replica: Option<String>,
    /// Allow the brief stop that an exclusive app or a stack needs, also without `allow_stop` in its declaration
    #[arg(long)]
    allow_stop: bool,
    /// Only print what the move would do
    #[arg(long)]
    dry_run: bool,
    /// Print the dry run as a JSON object
    #[arg(long, requires = "dry_run")]
    json: bool,
    /// Don't ask first
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Move) -> Result<String> {
    let cluster = args.connection.cluster()?;
    let name = match args.name {
        Some(name) if !args.home => name,
        name => {
            let fleet = reconcile::store::read_fleet(&cluster).await?;
            super::check_known(&cluster, &fleet, None)?;
            let only = name.map(|name| find_unit(&cluster, &fleet, &name, args.stack));
            let only = only.transpose()?;
            return home::run(&cluster, only.as_ref(), args.dry_run, args.yes).await;
        }
    };
    let unit = if args.stack {
        Unit::Stack(name)
    } else {
        Unit::App(name)
    };
    let fleet = reconcile::store::read_fleet(&cluster).await?;
    if let Unit::App(name) = &unit
        && fleet.has_job(name)
    {
        return Err(format!("{name} is a job, and runs where its stack, its app or its `placement` says. Move or change that instead").into());
    }
    let Some(member) = args.member else {
        // A move can outlive the destroy of its app.
        let unit = if fleet.moves.contains_key(&unit) {
            unit
        } else {
            find_unit(&cluster, &fleet, unit.name(), args.stack)?
        };
        return abort(&cluster, &unit, args.dry_run, args.yes).await;
    };
    if let Unit::App(name) = &unit
        && !fleet.apps.contains_key(name)
    {
        super::check_known(&cluster, &fleet, Some(name))?;
    }
    let request = Request {
        allow_stop: args.allow_stop || unit.allows_stop(&fleet),
        unit,
        to: member,
        from: None,
        replica: args.replica,
        reason: "`homelabctl move`".to_owned(),
    };
    let Request { unit, to, .. } = &request;
    if let Some((_, unfinished)) = fleet
        .moves
        .get(unit)
        .filter(|(_, record)| record.owns_apps())
    {
        if args.json {
            return to_json(&request, None, Some(unfinished));
        }
        text::print([describe_earlier(unfinished)])?;
    } else {
        let (plan, site) = moves::dry_run(&cluster, &request).await?;
        let is_known = !site.apps.is_empty() || args.stack && fleet.stack(unit.name()).is_some();
        if is_known && plan.workloads.is_empty() && plan.first_source(&site).is_none() {
            return match &request.replica {
                Some(key)
                    if !site
                        .apps
                        .iter()
                        .flat_map(|(_, observation)| &observation.workloads)
                        .any(|one| one.place.key() == *key) =>
                {
                    Err(format!("{unit} has no workload for replica {key:?}").into())
                }
                _ if args.json => to_json(&request, None, None),
                _ => home::stay(&cluster, &request, args.dry_run).await,
            };
        }
        let problems = plan.issues.iter().flat_map(describe_problem);
        if !args.json {
            let earlier = fleet
                .moves
                .get(unit)
                .map(|(_, record)| describe_earlier(record));
            text::print(
                earlier
                    .into_iter()
                    .chain(plan.describe())
                    .chain(site.fleet.stopped_notice(&request.unit))
                    .chain(problems),
            )?;
        } else if plan.issues.is_empty() {
            return to_json(&request, Some(&plan), None);
        } else {
            writeln!(io::stdout(), "{}", to_json(&request, Some(&plan), None)?)?;
        }
        if !plan.issues.is_empty() {
            return Err(format!("{unit} can't move to {to}. Nothing was changed").into());
        }
    }
    if args.dry_run {
        return Ok("This was a dry run. Nothing was changed.".to_owned());
    }
    text::confirm(unit.name(), args.yes)?;
    let steps = Steps::begin(&format!("Moving {unit} to {to}"));
    moves::run(
        &interruptible(&cluster, moves::TIMEOUT),
        &request,
        &|activity| steps.show(activity),
    )
    .await
    .map_err(|error| describe_failure(&request, &error))?;
    // A move also ends when nothing is left to move, as after a destroy.
    let site = moves::site(&cluster, unit).await?;
    if !site.is_on(unit, to) {
        return Err(format!("{unit} is not on {to}. `homelabctl status` shows its state").into());
    }
    Ok(format!("The {unit} has moved to {to}."))
}

pub(super) fn describe_problem(issue: &Issue) -> [String; 3] {
    [
        String::new(),
        format!("Problem: {}.", issue.summary),
        format!("  {}", issue.detail),
    ]
}

/// The move repeats its dry run after the confirmation, and may find new problems.
fn describe_failure(Request { unit, to, .. }: &Request, error: &Error) -> String {
    let Error::Preflight { issues, .. } = error else {
        return error.describe();
    };
    let problems = Vec::from_iter(issues.iter().flat_map(describe_problem));
    format!("{unit} can't move to {to}.\n{}", problems.join("\n"))
}

fn describe_earlier(record: &MoveRecord) -> String {
    let (noun, activity) = (record.noun(), record.activity());
    format!("An earlier {noun} is unfinished: {activity}. This command ends that {noun} first.")
}

async fn abort(cluster: &Cluster, unit: &Unit, dry_run: bool, yes: bool) -> Result<String> {
    let plan = async || {
        moves::plan_abort(cluster, unit)
            .await
            .map_err(|error| error.describe())
    };
    let Some(shown) = plan().await?.as_ref().map(describe_abort) else {
        return Ok(format!(
            "No move of {unit} is unfinished. Nothing was changed."
        ));
    };
    text::print(shown.clone())?;
    if dry_run {
        return Ok("This was a dry run. Nothing was changed.".to_owned());
    }
    text::confirm(unit.name(), yes)?;
    // The agent may have tried the move again while the person was reading.
    let Some(planned) = plan().await?.filter(|now| describe_abort(now) == shown) else {
        return Err(format!(
            "the move of {unit} has gone on meanwhile. Nothing was changed. Run the command again"
        )
        .into());
    };
    let steps = Steps::begin(&format!("Ending the move of {unit}"));
    let context = interruptible(cluster, moves::TIMEOUT);
    moves::abort(&context, planned, &|activity| steps.show(activity))
        .await
        .map_err(|error| error.describe())?;
    Ok(format!(
        "The move of {unit} has ended. `homelabctl status` shows how it runs."
    ))
}

fn describe_abort(planned: &moves::Unfinished) -> Vec<String> {
    let (noun, unit) = (planned.record.noun(), &planned.record.unit);
    match &planned.abort {
        Some(abort) => abort.describe(&planned.site),
        None if planned.record.is_returning() => vec![format!(
            "The {unit} is on its way back already. This command finishes that."
        )],
        None => vec![format!(
            "The {noun} ends. The {unit} keeps the data that it has now."
        )],
    }
}

/// Formats a dry run. It has no `plan` if nothing has to move, or if an earlier move is `unfinished`.
fn to_json(
    request: &Request,
    plan: Option<&Plan>,
    unfinished: Option<&MoveRecord>,
) -> Result<String> {
    let method = plan.map(|plan| match plan.method {
        Method::Replace => "replace",
        Method::Live => "live",
        Method::Restart => "restart",
        Method::Copy => "copy",
    });
    let workloads = plan
        .iter()
        .flat_map(|plan| &plan.workloads)
        .map(|one| json!({ "name": one.name, "member": one.member }));
    let volumes = plan
        .iter()
        .flat_map(|plan| &plan.volumes)
        .map(|(_, one)| json!({ "pool": one.pool, "name": one.name, "member": one.member }));
    let problems = plan
        .iter()
        .flat_map(|plan| &plan.issues)
        .map(|issue| json!({ "summary": issue.summary, "help": issue.detail }));
    Ok(output::json(&json!({
        "object": request.unit.to_string(),
        "member": request.to,
        "method": method,
        "stops": plan.map(|plan| plan.method.stops()),
        "workloads": Vec::from_iter(workloads),
        "volumes": Vec::from_iter(volumes),
        "steps": plan.map(Plan::describe).unwrap_or_default(),
        "problems": Vec::from_iter(problems),
        "unfinished_move": unfinished.map(MoveRecord::activity),
    }))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_that_appears_after_the_confirmation_keeps_its_reason() {
        let request = Request {
            unit: Unit::App("db".to_owned()),
            to: "m2".to_owned(),
            from: None,
            replica: None,
            allow_stop: true,
            reason: String::new(),
        };
        let error = Error::Preflight {
            app: "db".to_owned(),
            issues: vec![Issue::new([], "App db can't move now", "A rollout runs.")],
        };
        assert_eq!(
            describe_failure(&request, &error),
            "app db can't move to m2.\n\nProblem: App db can't move now.\n  A rollout runs."
        );
    }
}
