//! Decides which workloads a shutdown of the site stops, and in which order. A shutdown waits for no other operation,
//! because it may be running on battery power.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::needs::Order;
use domain_fleet::observation::{LAST_POWER, Workload};
use domain_fleet::operation::{self, State};
use domain_fleet::store::history::Author;
use domain_fleet::store::shutdown::{ShutdownRecord, agent_starts, start_order};
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_protection::autostart::Change;
use domain_workloads::power::is_up;
use domain_workloads::rollout::grace::{Grace, grace_period};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stop {
    pub workload: String,
    pub grace: Grace,
    /// The config change that makes the stopped workload start at the next boot.
    pub mark: Change,
}

/// The stops of one app or stack.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnitStops {
    /// The stops by app. The replicas of one app don't wait for each other.
    pub apps: BTreeMap<String, Vec<Stop>>,
    /// Whether a copy or a backup may freeze the unit. A frozen program can't shut down during its grace period.
    pub is_freezable: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub record: ShutdownRecord,
    /// The jobs whose current runs are ended before the workloads stop.
    pub jobs: Vec<String>,
    /// The units that have a workload to stop.
    pub stops: BTreeMap<Unit, UnitStops>,
    /// The order of the apps in `stops`.
    pub order: Order,
    /// Sentences that say what the shutdown interrupts, and what it can't do.
    pub notices: Vec<String>,
}

impl Plan {
    /// Plans a shutdown, or the remainder of one that has already started.
    pub fn new(view: &FleetView<'_>, author: &Author) -> Self {
        let earlier = view.fleet.shutdown.iter();
        let stopped = earlier.flat_map(|record| record.stopped(view));
        let runs = view.fleet.current_runs();
        let order = start_order(view).reversed();
        let mut plan = Self {
            record: ShutdownRecord {
                by: author.name.clone(),
                since: author.at,
                agents: agent_starts(view),
                workloads: stopped
                    .map(|one| (one.name.clone(), one.started_at.clone()))
                    .collect(),
                unknown: view
                    .fleet
                    .shutdown
                    .iter()
                    .flat_map(|earlier| earlier.unknown.clone())
                    .collect(),
            },
            jobs: runs.map(|(job, _)| job.to_owned()).collect(),
            stops: BTreeMap::new(),
            order: order.clone(),
            notices: Vec::from_iter(
                domain_fleet::store::shutdown::current(view)
                    .map(|earlier| format!("{} has prepared a shutdown already.", earlier.by)),
            ),
        };
        for app in order.items() {
            let (unit, stops) = (view.fleet.unit_of(app), plan.add_app(view, app));
            if stops.is_empty() {
                plan.order.retain(|other| other != app);
                continue;
            }
            let is_freezable =
                view.fleet.standby(&unit).is_some() || view.fleet.backup(&unit).is_some();
            let of_unit = plan.stops.entry(unit).or_default();
            of_unit.is_freezable = is_freezable;
            of_unit.apps.insert(app.clone(), stops);
        }
        let running = operation::in_progress(view.fleet, view.now).into_iter();
        let interrupted = running.filter(|one| !one.is_hold()).filter(|one| {
            !matches!(
                one.state,
                State::Shutdown | State::Stopped | State::Unreadable
            )
        });
        plan.notices.extend(BTreeSet::from_iter(
            interrupted.map(|one| format!("The shutdown interrupts {one}.")),
        ));
        plan
    }

    /// Records and describes the stops of an app, and returns them.
    fn add_app(&mut self, view: &FleetView<'_>, app: &str) -> Vec<Stop> {
        let (Some(spec), observation) = (view.fleet.apps[app].spec(), &view.apps[app]) else {
            return Vec::new();
        };
        let mut stops = Vec::new();
        for one in &observation.workloads {
            let name = one.name_and_member();
            if !one.status.is_reachable() {
                let notice =
                    format!("Workload {name} can't be stopped, because its member doesn't answer.");
                self.notices.push(notice);
            } else if observation.ephemeral.contains(&one.name) {
                let notice =
                    format!("Workload {name} keeps running, because a stop would delete it.");
                self.notices.push(notice);
            } else if is_up(one) {
                let start = one.started_at.clone();
                self.record.workloads.insert(one.name.clone(), start);
                stops.push(Stop {
                    workload: one.name.clone(),
                    grace: grace_period(spec, observation, one),
                    mark: mark(one),
                });
            }
        }
        if stops.is_empty() {
            return stops;
        }
        self.notices.push(match spec.address() {
            Some(address) => format!("App {app} stops, and its address {address} goes silent."),
            None => format!("App {app} stops."),
        });
        if domain_workloads::render::autostart::keys(spec).is_empty() {
            let notice = format!(
                "App {app} turns `boot.autostart` off, so Incus won't start it at the boot."
            );
            self.notices.push(notice);
        } else if !observation.started_by_agent.is_empty()
            && view.fleet.hold(app, view.now).is_some()
        {
            let notice = format!("After the boot, app {app} stays off until its hold ends.");
            self.notices.push(notice);
        }
        stops
    }
}

/// Returns the changes that let the stopped workloads start at the next boot.
pub fn marks(record: &ShutdownRecord, view: &FleetView<'_>) -> Vec<Change> {
    let is_marked = |one: &Workload| {
        let mut apps = view.apps.values();
        apps.any(|seen| seen.missed_autostart.contains(&one.name))
    };
    let unmarked = record
        .stopped(view)
        .into_iter()
        .filter(|one| !is_marked(one));
    unmarked.map(mark).collect()
}

fn mark(workload: &Workload) -> Change {
    Change {
        workload: workload.name.clone(),
        description: workload.description.clone(),
        keys: [(LAST_POWER.to_owned(), "RUNNING".to_owned())].into(),
    }
}
