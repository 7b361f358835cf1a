//! `homelabctl stop`, `start` and `restart`.

use std::collections::BTreeSet;

use clap::Args;
use domain_fleet::observation::Status;
use domain_fleet::store::{Fleet, Progress};
use domain_fleet::unit::Unit;
use domain_spec::value::duration;
use domain_workloads::power::Action;
use domain_workloads::power::sequence::Sequence;
use domain_workloads::rollout::grace::grace_period;
use reconcile::app::power;
use reconcile::app::power::{first_stop, together};
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use reconcile::protection::moves::TIMEOUT;
use reconcile::snapshot::{self, Snapshot};

use super::connection::Connection;
use super::steps::Steps;
use super::{Result, apps, interruptible, text};

#[derive(Args)]
pub(crate) struct Power {
    /// The names of the apps, which follow one at a time, each after its `needs`. `stop` begins with the last
    #[arg(value_name = "APP", required_unless_present = "stack")]
    apps: Vec<String>,
    /// All apps of this stack, in the order of their `needs`; repeatable
    #[arg(long, value_name = "NAME", conflicts_with = "apps")]
    stack: Vec<String>,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Args)]
pub(crate) struct Stop {
    /// The app or the stack doesn't exist yet. The apply creates it stopped, so that you can copy its data in first
    #[arg(long)]
    new: bool,
    #[command(flatten)]
    power: Power,
}

#[derive(Args)]
pub(crate) struct Restart {
    /// Leave the restart to the agent, and return at once. The agent restarts all named apps at the same time
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    power: Power,
}

impl Power {
    fn units(&self) -> Vec<Unit> {
        let apps = self.apps.iter().cloned().map(Unit::App);
        apps.chain(self.stack.iter().cloned().map(Unit::Stack))
            .collect()
    }
}

pub(super) async fn stop(Stop { new, power }: Stop) -> Result<String> {
    if !new {
        return run(power, Action::Stop, true).await;
    }
    let (units, cluster) = (power.units(), power.connection.cluster()?);
    let mut lines = Vec::new();
    for unit in units {
        first_stop::set(&cluster, &unit)
            .await
            .map_err(|error| error.describe_in_full())?;
        lines.push(format!(
            "`tofu apply` will create {unit} stopped. Then copy its data with `homelabctl cp --replace` or `homelabctl restore`, run `homelabctl start {}`, and apply again.",
            unit.argument()
        ));
    }
    Ok(text::wrap(lines))
}

pub(super) async fn start(power: Power) -> Result<String> {
    run(power, Action::Start, true).await
}

pub(super) async fn restart(Restart { no_wait, power }: Restart) -> Result<String> {
    run(power, Action::Restart, !no_wait).await
}

/// Returns the apps of all units, each once.
fn resolve(
    cluster: &Cluster,
    fleet: &Fleet,
    units: &[Unit],
    action: Action,
) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for unit in units {
        let found = apps::resolve(cluster, fleet, unit).map_err(|error| match action {
            Action::Stop => format!(
                "{error}\nTo make an apply create it stopped, run `homelabctl stop --new {}`.",
                unit.argument()
            )
            .into(),
            Action::Start | Action::Restart => error,
        })?;
        for app in found {
            all.extend((!all.contains(&app)).then_some(app));
        }
    }
    Ok(all)
}

async fn run(args: Power, action: Action, waits: bool) -> Result<String> {
    let (units, cluster) = (args.units(), args.connection.cluster()?);
    let snapshot = snapshot::read_basic(&cluster).await?;
    let awaits_apply = |unit: &Unit| {
        unit.apps(&snapshot.fleet).is_empty() && snapshot.fleet.first_stops.contains_key(unit)
    };
    match (action, &units[..]) {
        (Action::Stop, [Unit::App(name)]) if snapshot.fleet.has_job(name) => {
            return super::run::stop(&cluster, name).await;
        }
        (Action::Start, _) if units.iter().all(awaits_apply) => {
            let mut lines = Vec::new();
            for unit in &units {
                first_stop::end(&cluster, &snapshot.fleet, unit).await?;
                lines.push(format!("The {unit} will start when an apply creates it."));
            }
            return Ok(text::wrap(lines));
        }
        _ => {}
    }
    let mut apps = resolve(&cluster, &snapshot.fleet, &units, action)?;
    let context = interruptible(&cluster, TIMEOUT);
    let runs = |app: &String| !snapshot.fleet.app(app).must_stay_off();
    if action == Action::Restart && apps.iter().any(runs) {
        apps.retain(runs);
    }
    let mut refusals = Vec::from_iter(apps.iter().filter_map(|app| {
        Some(
            power::plan(&context, &snapshot, app, action)
                .err()?
                .describe(),
        )
    }));
    if action != Action::Stop && crate::project::exists(".".as_ref()) {
        let record = super::migrate::journal::read()?;
        refusals.extend(apps.iter().find_map(|app| record.check_start(app).err()));
    }
    // The console can't read the journal of `migrate`, whose old containers may still run.
    let is_new = |app: &&String| {
        snapshot
            .fleet
            .first_stops
            .contains_key(&snapshot.fleet.unit_of(app))
    };
    if action != Action::Stop && super::CONSOLE.get().is_some() {
        refusals.extend(apps.iter().filter(is_new).map(|app| {
            format!("app {app} has never run, and waits for its data. Start it with `homelabctl`")
        }));
    }
    refusals.dedup();
    if !refusals.is_empty() {
        return Err(format!("{}. Nothing was changed", refusals.join("; ")).into());
    }
    let siblings = BTreeSet::from_iter(
        apps.iter()
            .flat_map(|app| snapshot.fleet.unit_of(app).apps(&snapshot.fleet)),
    );
    for other in siblings.into_iter().filter(|other| {
        action != Action::Stop
            && snapshot.fleet.app(other).stopped().is_some()
            && !apps.contains(other)
    }) {
        text::print([format!("App {other} of the same stack stays stopped.")])?;
    }
    for line in domain_workloads::power::interruption::of_power(
        &snapshot.view(&cluster.project),
        &apps,
        action,
    ) {
        text::print([line])?;
    }
    for owner in apps.iter().filter(|_| action != Action::Start) {
        for (client, _) in snapshot
            .fleet
            .network_clients(owner)
            .filter(|(client, _)| runs(client) && !apps.contains(client))
        {
            text::print([format!(
                "App {client} uses the network of app {owner}, and stops with it."
            )])?;
        }
    }
    let (mut lines, mut evacuated) = (Vec::new(), Vec::new());
    let (mut partial, mut with_agent) = (Vec::new(), Vec::new());
    for app in apps.iter().filter(|_| !waits) {
        let left = Box::pin(power::restart_by_agent(&context, app)).await;
        if left.map_err(|error| describe(&error, app, action))? {
            lines.push(format!(
                "The agent restarts app {app}. `homelabctl status {app}` says \"as declared\" again once it is healthy."
            ));
            with_agent.push(app.clone());
        } else {
            text::print([format!(
                "No agent can restart app {app} now, so the command waits."
            )])?;
        }
    }
    apps.retain(|app| !with_agent.contains(app));
    let sequence = Sequence::new(&snapshot.fleet, &units, &apps, action);
    let offers_agent = waits && super::CONSOLE.get().is_none() && snapshot.fleet.agent().is_some();
    let spinner = Steps::begin(&match (action, &apps[..]) {
        (Action::Stop, _) => "Waiting for the stop".to_owned(),
        (_, [app]) => format!("Waiting until it is healthy; see `homelabctl logs {app} -f`"),
        _ => "Waiting until the apps are healthy; see `homelabctl logs APP -f`".to_owned(),
    });
    // A closed stdout must not stop the change.
    let on_begin = |app: &str, step| {
        spinner.suspend(|| drop(text::print(announce(&snapshot, app, step, offers_agent))));
    };
    let outcomes = Box::pin(together::run_all(&context, &sequence, action, &on_begin)).await;
    drop(spinner);
    let (mut errors, mut untouched) = (Vec::new(), Vec::new());
    for (app, outcome) in outcomes {
        match outcome {
            Some(Ok(skipped)) => {
                evacuated.extend(skipped.evacuated);
                partial.extend((!skipped.warnings.is_empty()).then_some(app));
                lines.extend(skipped.warnings);
            }
            Some(Err(error)) => errors.push(describe(&error, &app, action)),
            None => untouched.push(app),
        }
    }
    if !untouched.is_empty() {
        let (verb, apps) = (action.verb(), untouched.join(", "));
        text::print([format!("The command didn't {verb} these apps: {apps}.")])?;
    }
    if !errors.is_empty() {
        return Err(errors.join("\n").into());
    }
    if !evacuated.is_empty() {
        return Err(format!("{} can't start on an evacuated member. Run `homelabctl evacuate MEMBER --end`, and then this command again", evacuated.join(", ")).into());
    }
    for unit in &units {
        let has_any = |names: &[String]| {
            unit.apps(&snapshot.fleet)
                .iter()
                .any(|app| names.contains(app))
        };
        lines.extend((!has_any(&with_agent)).then(|| outcome(unit, action, has_any(&partial))));
    }
    Ok(text::wrap(lines))
}

/// Returns the lines that are printed when `action` begins for `app`.
fn announce(snapshot: &Snapshot, app: &str, action: Action, offers_agent: bool) -> Vec<String> {
    let doing = match action {
        Action::Stop => "Stopping",
        Action::Start => "Starting",
        Action::Restart => "Restarting",
    };
    let has_failed = matches!(snapshot.fleet.app(app).progress(), Progress::Failed(_));
    let dropped = has_failed.then(|| {
        "Its last change has failed, and is no longer tried. The next plan shows it again."
            .to_owned()
    });
    let times = describe_stop_time(snapshot, app, action);
    let offer = if offers_agent && action == Action::Restart {
        " With --no-wait, the agent does the waiting."
    } else {
        ""
    };
    let first = format!("{doing} app {app}.{times}{offer}");
    [first].into_iter().chain(dropped).collect()
}

/// Says how long the app may take to stop. The sentence begins with a space.
fn describe_stop_time(snapshot: &Snapshot, app: &str, action: Action) -> String {
    let (record, observation) = (snapshot.fleet.app(app), snapshot.app(app));
    let Some(spec) = record.spec() else {
        return String::new();
    };
    let running = observation
        .workloads
        .iter()
        .filter(|one| action != Action::Start && one.status == Status::Running);
    let grace = running
        .map(|one| grace_period(spec, &observation, one).period)
        .max();
    let stop = grace.map(|period| {
        format!(
            " It has up to {} to stop (`workload.stop_grace_period`).",
            duration::format(period)
        )
    });
    stop.unwrap_or_default()
}

fn outcome(unit: &Unit, action: Action, is_partial: bool) -> String {
    let extent = if is_partial {
        " on the members that answer"
    } else {
        ""
    };
    match action {
        Action::Stop => format!(
            "The {unit} is stopped{extent}. It stays off until you run `homelabctl start {}`.",
            unit.argument()
        ),
        Action::Start | Action::Restart => format!("The {unit} runs."),
    }
}

fn describe(error: &Error, app: &str, action: Action) -> String {
    if let Error::Stopped { .. } = error {
        return format!(
            "the {} of app {app} was interrupted. Run the command again, or let the agent finish it",
            action.verb()
        );
    }
    let reason = error.describe_in_full();
    format!(
        "the {} of app {app} has failed: {reason}\n`homelabctl status {app}` shows what runs now.",
        action.verb()
    )
}
