//! `--stack NAME`: applies a command to all apps of a stack. It is a flag because an app may have the same name.

use domain_automation::agent::report;
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::Fleet;
use domain_fleet::store::hold::Hold;
use domain_workloads::stack::{apps, step};
use reconcile::cluster::Cluster;
use reconcile::snapshot::Snapshot;
use reconcile::store::hold;
use reconcile::{clock, store};

use super::Result;

/// Returns the apps of a stack. Fails for an unknown stack, so that a mistyped name is not reported as healthy.
pub(super) fn apps_of<'a>(fleet: &'a Fleet, stack: &'a str) -> Result<Vec<&'a str>> {
    let apps: Vec<&str> = fleet.apps_of(stack).map(|(app, _)| app).collect();
    if apps.is_empty() && fleet.stack(stack).is_none() {
        let stacks = fleet
            .stacks
            .keys()
            .filter(|name| fleet.stack(name).is_some());
        let stacks: Vec<&str> = stacks.map(String::as_str).collect();
        let known = if stacks.is_empty() {
            "It has no stacks".to_owned()
        } else {
            format!("Its stacks are: {}", stacks.join(", "))
        };
        return Err(format!("the fleet has no stack {stack:?}. {known}").into());
    }
    Ok(apps)
}

/// Builds the status report for a stack and its apps.
pub(super) fn report(cluster: &Cluster, snapshot: &Snapshot, stack: &str) -> Result<Report> {
    let apps = apps_of(&snapshot.fleet, stack)?;
    let mut report = report::for_apps(&snapshot.view(&cluster.project), Some(&apps));
    let problem = |what, help| Finding {
        summary: what,
        help,
        ..Finding::default()
    };
    match apps::find(&snapshot.fleet, stack, &cluster.project) {
        Ok(spec) => {
            let steps = step::steps(spec, &snapshot.stack(stack)).into_iter();
            let what = format!("A volume of stack {stack} differs from its declaration");
            report.problems.extend(
                steps.map(|step| problem(what.clone(), format!("Run `tofu apply` to {step}."))),
            );
        }
        Err(issue) => report.problems.push(problem(issue.summary, issue.detail)),
    }
    Ok(report)
}

/// Puts each app of a stack on hold separately, because the agents read holds by app.
pub(super) async fn set_holds(cluster: &Cluster, stack: &str, hold: &Hold) -> Result<String> {
    let fleet = store::read_fleet(cluster).await?;
    let apps = apps_of(&fleet, stack)?;
    if apps.is_empty() {
        return Err(format!("stack {stack} has no apps").into());
    }
    for app in &apps {
        let app = Some((*app).to_owned());
        hold::set(
            cluster,
            &Hold {
                app,
                ..hold.clone()
            },
        )
        .await?;
    }
    let what = format!("the apps {}", apps.join(", "));
    Ok(super::hold_message(
        &what,
        &format!("--stack {stack}"),
        hold,
    ))
}

/// Ends the holds of the apps of a stack.
pub(super) async fn end_holds(cluster: &Cluster, stack: &str) -> Result<String> {
    let fleet = store::read_fleet(cluster).await?;
    let apps = apps_of(&fleet, stack)?;
    hold::end(cluster, &fleet, |hold| {
        hold.app.as_deref().is_some_and(|app| apps.contains(&app))
    })
    .await?;
    match fleet.holds.values().find(|hold| hold.app.is_none() && !hold.is_expired(clock::now())) {
        None => Ok(format!("No app of stack {stack} is on hold now.")),
        Some(hold) => Err(format!("stack {stack} stays on hold, because {} has put all apps on hold. Run `homelabctl unhold --all`", hold.by).into()),
    }
}
