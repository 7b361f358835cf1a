//! The end of a story: the faults end, and the user does what `status` prints until everything is as declared.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use domain_automation::agent::report;
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::fence::confirmations;
use domain_protection::recovery::{Fate, Outlook};
use reconcile::{snapshot, status};
use tokio::time::{Instant, sleep};

use crate::checks::{Failure, fail};
use crate::faults::Cause;
use crate::fleet::AGENT;
use crate::seconds;
use crate::story::{App, Command};
use crate::user::advice::{self, Advice};
use crate::world::World;

/// How long the user follows advice. The agent's longest wait is twenty minutes, for a member that reboots.
const RECOVERY_TIMEOUT: Duration = seconds(25 * 60);
/// How long the user leaves a problem to the agent.
const PATIENCE: Duration = seconds(20);
/// The longest time between two looks at `status`. The user must have time left after the agent's longest wait.
/// It differs from the standby's interval, or each look could hit the second in which a copy freezes the app.
const MAX_PAUSE: Duration = seconds(53);
/// The collector waits while a workload restarts.
const COLLECTOR_TIMEOUT: Duration = seconds(3 * 60);
const FAILOVER_TIMEOUT: Duration = seconds(10 * 60);

pub(crate) async fn run(world: &Rc<World>) -> Result<(), Failure> {
    tracing::info!("the faults end");
    world.calm.cancel();
    world.resume_all();
    world.traffic.clocks().correct_all();
    expect_failover(world).await?;
    while !world.outages.borrow().is_empty() {
        for outage in world
            .outages
            .borrow()
            .values()
            .filter(|outage| matches!(outage.cause, Cause::Power | Cause::Cable))
        {
            outage.end.cancel();
        }
        sleep(seconds(1)).await;
    }
    if world.setup.is_pinned {
        world.replace_members();
    }
    for app in App::ALL {
        world.set_protection(app, false).await;
    }
    let _ = world.user().run(Command::Collect).await;
    recover(world).await?;
    collect_all(world).await?;
    if world.setup.has_networks {
        world.check_networks().await?;
    }
    world.visit_apps();
    world.check_stores()
}

/// Checks that the collector deletes or rescues each retired volume of a healthy fleet.
async fn collect_all(world: &Rc<World>) -> Result<(), Failure> {
    let retired = || {
        let names = world.volumes().into_iter().map(|volume| volume.name);
        BTreeSet::from_iter(names.filter(|name| name.starts_with("homelab.retired.")))
    };
    let (mut left, began) = (retired(), Instant::now());
    while !left.is_empty() {
        let outcome = world.user().run(Command::Collect).await;
        left = &left & &retired();
        if began.elapsed() > COLLECTOR_TIMEOUT {
            return fail(
                "a retired volume never goes",
                format!("{left:?}: {outcome:?}"),
            );
        }
        if !left.is_empty() {
            sleep(PATIENCE).await;
        }
    }
    Ok(())
}

/// Keeps a fenced member off for as long as `homelabctl what-if` promises that `db` restarts elsewhere. A hold is
/// no excuse, because the user ends each hold of `homelabctl hold`, and no other one may block a failover.
async fn expect_failover(world: &Rc<World>) -> Result<(), Failure> {
    let began = Instant::now();
    while world.reachable(App::Db).is_empty() && is_failover_promised(world).await {
        if began.elapsed() > FAILOVER_TIMEOUT {
            return fail(
                "a promised failover doesn't happen",
                format!("{:#?}", status(world).await.problems),
            );
        }
        let _ = world.user().run(Command::Unhold).await;
        world.set_protection(App::Db, false).await;
        sleep(seconds(5) + began.elapsed() / 2).await;
    }
    Ok(())
}

async fn is_failover_promised(world: &Rc<World>) -> bool {
    let away = Vec::from_iter(world.outages.borrow().keys().cloned());
    let [member] = &away[..] else {
        return false;
    };
    let Ok(snapshot) = snapshot::read_basic(&world.user().context.cluster).await else {
        return false;
    };
    let view = snapshot.view("default");
    let is_fenced = confirmations(view.fleet, view.outages).contains_key(member);
    let mut fates = Outlook::of(&view, member).workloads.into_iter();
    fates.any(|(app, _, fate)| match fate {
        Fate::FailsOver { is_confirmed, .. } => is_confirmed,
        Fate::Waits(reason) => is_fenced && app == App::Db.name() && reason.contains("on hold"),
        _ => false,
    })
}

/// Returns the report of `homelabctl status`. Data without protection and an unfinished move count as problems.
async fn status(world: &Rc<World>) -> Report {
    let problem = |summary: String| Finding {
        summary,
        ..Finding::default()
    };
    let snapshot = match status::read(&world.user().context.cluster).await {
        Ok(snapshot) => snapshot,
        Err(error) => {
            return Report {
                problems: vec![problem(error.describe())],
                ..Report::default()
            };
        }
    };
    let mut report = report::complete(
        &snapshot.view("default"),
        &snapshot.volume_findings("default"),
    );
    let moves = Vec::from_iter(
        snapshot
            .fleet
            .moves
            .values()
            .map(|(_, record)| record.activity()),
    );
    report.problems.extend(
        report
            .notes
            .extract_if(.., |note| moves.contains(&note.summary)),
    );
    report.problems.extend(
        report
            .data
            .iter()
            .filter(|line| line.contains(" has no "))
            .cloned()
            .map(problem),
    );
    report
}

fn text(finding: &Finding) -> String {
    format!(
        "{}. {} {}",
        finding.summary,
        finding.help,
        finding.reason.as_deref().unwrap_or_default()
    )
}

/// Returns the first app that a finding names.
fn subject(finding: &Finding) -> Option<App> {
    finding
        .summary
        .split([' ', '-', ',', '.'])
        .find_map(App::named)
}

fn is_rescue(finding: &Finding) -> bool {
    finding.summary.contains("has a rescue volume") || finding.summary.ends_with("rescue volumes")
}

async fn recover(world: &Rc<World>) -> Result<(), Failure> {
    let (began, last_value) = (Instant::now(), world.checks.borrow().last_value);
    world.visit_apps();
    let mut attempts = Attempts::default();
    loop {
        let Report {
            mut problems,
            notes,
            ..
        } = status(world).await;
        let silent = App::ALL
            .into_iter()
            .filter(|app| world.reachable(*app).is_empty());
        let silent = Vec::from_iter(silent.map(|app| app.name().to_owned()));
        let commands = world.commands();
        // The user keeps the rescue volumes until all else is well.
        let is_well = problems.iter().all(is_rescue) && silent.is_empty() && commands.is_empty();
        problems.retain(|problem| is_rescue(problem) == is_well);
        let texts = Vec::from_iter(problems.iter().map(text));
        tracing::info!("status: {texts:?}");
        let is_armed = world.is_armed() || !can_arm(world);
        if is_well && problems.is_empty() && has_copy_after(world, last_value) && is_armed {
            return Ok(());
        }
        if began.elapsed() > RECOVERY_TIMEOUT {
            world
                .checks
                .borrow()
                .judge
                .check_end(&texts, &silent)
                .map_err(|violation| attempts.failure(violation.into(), problems.first()))?;
            return match commands.first() {
                Some(command) => fail("a command never ends", &command.name),
                None if !is_armed => fail("status has no problem, but the lease is not armed", ""),
                None => fail(
                    "status has no problem, but the standby gets no new data",
                    "",
                ),
            };
        }
        if is_well || began.elapsed() >= PATIENCE {
            let holds = notes.iter().filter(|note| {
                note.summary.contains("on hold") || note.summary.contains("was stopped by")
            });
            let findings = problems.iter().chain(holds);
            attempts.follow(world, findings, is_well).await;
        }
        let last_progress = attempts.progress_at.unwrap_or(began);
        sleep(MAX_PAUSE.min(seconds(10) + last_progress.elapsed() / 6)).await;
    }
}

/// Two members have no quorum without one of them, so their holder never arms.
fn can_arm(world: &World) -> bool {
    world.setup.has_auto_failover
        && world.control.members().len() > 2
        && !world.instances(AGENT).is_empty()
}

fn has_copy_after(world: &World, value: u64) -> bool {
    let content = world
        .newest_copy()
        .and_then(|point| world.content(&point, world.setup.first_volume(), &world.volumes()));
    content.is_some_and(|content| content.last() > Some(&value))
}

/// What the user has tried.
#[derive(Default)]
struct Attempts {
    counts: BTreeMap<Advice, usize>,
    /// The last error of each command, which may have advice of its own.
    errors: BTreeMap<Advice, String>,
    succeeded: BTreeSet<Advice>,
    /// When a command has last had its first success. The user then looks again soon.
    progress_at: Option<Instant>,
}

impl Attempts {
    /// Runs the advised command that the user has tried least often, or with `all` each of them.
    async fn follow(
        &mut self,
        world: &Rc<World>,
        findings: impl Iterator<Item = &Finding>,
        all: bool,
    ) {
        let mut options = Vec::new();
        for finding in findings {
            for advice in advice::parse(&text(finding), subject(finding)) {
                let error = self.errors.get(&advice).map_or("", String::as_str);
                options.push(advice);
                options.extend(advice::parse(error, subject(finding)));
            }
        }
        options.sort_by_key(|advice| self.counts.get(advice).copied());
        for advice in options.into_iter().take(if all { usize::MAX } else { 1 }) {
            *self.counts.entry(advice.clone()).or_default() += 1;
            let outcome = Box::pin(world.user().follow(advice.clone())).await;
            tracing::info!("the user has followed {advice:?}: {outcome:?}");
            if outcome.is_ok() && self.succeeded.insert(advice.clone()) {
                self.progress_at = Some(Instant::now());
            }
            match outcome {
                Ok(()) => self.errors.remove(&advice),
                Err(printed) => self.errors.insert(advice, printed.0),
            };
        }
    }

    /// Adds the first problem to the title, without its numbers, and the errors to the details.
    fn failure(&self, mut failure: Failure, first: Option<&Finding>) -> Failure {
        failure.title.extend(
            first.map(|problem| format!(": {}", problem.summary.replace(char::is_numeric, ""))),
        );
        failure.detail.extend(
            self.errors
                .iter()
                .map(|(advice, error)| format!("\n{advice:?}: {error}")),
        );
        failure
    }
}
