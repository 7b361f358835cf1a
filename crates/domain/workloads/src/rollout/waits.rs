//! Describes, for display, what each running rollout is waiting for. Uses only the stored records and the lists from
//! Incus, so it works in any process, including one that doesn't execute the rollout.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::{Status, Workload};
use domain_fleet::report::in_seconds;
use domain_fleet::store::{AppRecord, Progress};
use domain_fleet::view::FleetView;
use domain_spec::app::Check;
use domain_spec::app::place::Place;
use domain_spec::value::duration;
use domain_spec::value::moment::Moment;

use super::slot::{self, Slot};
use super::{Inputs, has_every_workload};
use crate::unpack;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wait {
    /// Completes the sentence "App web waits for".
    pub what: String,
    /// The progress so far, or the time left.
    pub detail: Option<String>,
}

/// What Incus is doing, and which images it lacks.
#[derive(Debug, Default)]
pub struct Activity {
    /// The running operations, by operation id.
    pub tasks: BTreeMap<String, Task>,
    /// The apps whose image the cluster doesn't have.
    pub without_image: BTreeSet<String>,
}

/// A running operation of Incus.
#[derive(Debug, Default)]
pub struct Task {
    /// A verb such as "stop", and the name of the instance that the operation acts on.
    pub action: Option<(&'static str, String)>,
    pub since: Option<Moment>,
    /// The progress text that Incus reports.
    pub progress: Option<String>,
}

/// Returns the apps whose rollout or destroy is running. A move reports its own phases.
pub fn running<'a>(view: &FleetView<'a>) -> Vec<(&'a String, &'a AppRecord)> {
    let is_running = |(name, record): &(&String, &AppRecord)| {
        let hold = view.fleet.hold(name, view.now);
        let has_executor = match record.progress() {
            Progress::WithApply(_) => hold.is_none_or(|hold| !hold.interrupted),
            Progress::WithAgent => hold.is_none(),
            _ => false,
        };
        has_executor
            && view.fleet.switching_move(name).is_none()
            && record.admission_state(name).check(view.project).is_ok()
    };
    view.fleet.apps.iter().filter(is_running).collect()
}

/// Returns the wait of each running rollout, by app.
pub fn all(view: &FleetView<'_>, activity: &Activity) -> BTreeMap<String, Wait> {
    let of_app = |(name, record): (&String, &AppRecord)| {
        let (spec, rollout_record) = (record.spec()?, record.current_record());
        let inputs = Inputs::new(
            spec,
            view.apps.get(name.as_str())?,
            &rollout_record,
            view.now,
        );
        let wait = if record.is_destroyed() {
            for_incus(&inputs, activity).unwrap_or_else(|| Wait::new("the end of its destroy"))
        } else {
            for_image(&inputs, record, activity)
                .or_else(|| for_incus(&inputs, activity))
                .or_else(|| for_network(&inputs, view))
                .unwrap_or_else(|| for_workloads(&inputs))
        };
        Some((name.clone(), wait))
    };
    running(view).into_iter().filter_map(of_app).collect()
}

impl Wait {
    fn new(what: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            detail: None,
        }
    }
}

impl Task {
    fn detail(&self, now: Moment) -> Option<String> {
        let age = self
            .since
            .map(|since| format!("{} so far", in_seconds(now, since)));
        [self.progress.clone(), age]
            .into_iter()
            .flatten()
            .reduce(|progress, age| format!("{progress}, {age}"))
    }
}

pub(super) fn for_image(
    inputs: &Inputs<'_>,
    record: &AppRecord,
    activity: &Activity,
) -> Option<Wait> {
    let spec = inputs.spec;
    let download = record
        .pull
        .as_ref()
        .filter(|pull| spec.image.digest.as_ref() == Some(&pull.digest))
        .and_then(|pull| activity.tasks.get(&pull.operation));
    let is_needed = activity.without_image.contains(&spec.name)
        && !has_every_workload(spec, inputs.observation);
    (download.is_some() || is_needed).then(|| Wait {
        what: format!("the image {}", spec.image.reference.as_str()),
        detail: download.and_then(|task| task.detail(inputs.now)),
    })
}

pub(super) fn for_incus(inputs: &Inputs<'_>, activity: &Activity) -> Option<Wait> {
    let app = &inputs.spec.name;
    activity.tasks.values().find_map(|task| {
        let (verb, name) = task.action.as_ref()?;
        let what = if *name == unpack::instance_name(app) {
            "Incus to unpack its image".to_owned()
        } else if inputs.rollout_record.by_name(name).is_some()
            || inputs.observation.workload(name).is_some()
        {
            format!("Incus to {verb} {name}")
        } else {
            return None;
        };
        Some(Wait {
            what,
            detail: task.detail(inputs.now),
        })
    })
}

fn for_network(inputs: &Inputs<'_>, view: &FleetView<'_>) -> Option<Wait> {
    let owner = inputs.spec.networking.network_of.as_ref()?;
    let is_healthy = |one: &Workload| one.status == Status::Running && one.healthy_since.is_some();
    let is_ready = view
        .apps
        .get(owner.as_str())
        .is_some_and(|observation| observation.workloads.iter().any(is_healthy));
    (!is_ready && !inputs.rollout_record.is_stopped)
        .then(|| Wait::new(format!("app {owner}, whose network it uses")))
}

pub(super) fn for_workloads(inputs: &Inputs<'_>) -> Wait {
    if let Some(workload) = inputs.to_stop().next() {
        return Wait::new(format!("the stop of {}", workload.name));
    }
    let mut slots = slot::all(inputs);
    // Sort outdated replicas last: they only wait for the replica that is being replaced.
    slots.sort_by_key(|(_, slot)| matches!(slot, Slot::Outdated(_)));
    slots
        .iter()
        .find_map(|(place, slot)| for_slot(inputs, place, slot))
        .unwrap_or_else(|| Wait::new("the last steps of its rollout"))
}

fn for_slot(inputs: &Inputs<'_>, place: &Place, slot: &Slot<'_>) -> Option<Wait> {
    Some(Wait::new(match slot {
        Slot::Converged | Slot::Skipped => return None,
        Slot::OnTrial { candidate, .. } => return Some(for_trial(inputs, candidate)),
        Slot::Unknown(one) | Slot::Unreachable(one) => {
            format!("{}, which is out of reach", one.name_and_member())
        }
        Slot::Missing | Slot::Pending => format!("a workload for {place}"),
        Slot::Outdated(one) | Slot::Unclaimed(one) => format!("the update of {}", one.name),
        Slot::Stopped { workload, .. }
            if workload.ever_started && inputs.rollout_record.is_on_trial(workload) =>
        {
            format!("another start of {}, which has ended", workload.name)
        }
        Slot::Stopped { workload, .. } | Slot::Hung(workload) => {
            format!("the start of {}", workload.name)
        }
        Slot::Reloading { workload, .. } => {
            format!("{} to be healthy with its new files", workload.name)
        }
        Slot::OldStillRunning(one) => format!("the stop of {}", one.name),
        Slot::StaleCandidate(one) => format!("the removal of {}", one.name),
        Slot::Leftovers(all) => format!("the removal of {}", all.first()?.name),
        Slot::Failed { .. } | Slot::Reverting(_) => format!("the rollback of {place}"),
    }))
}

fn for_trial(inputs: &Inputs<'_>, candidate: &Workload) -> Wait {
    let (health, name) = (&inputs.spec.health, &candidate.name);
    let trial_time = inputs.trial_time(candidate);
    let healthy_since = candidate.healthy_since.filter(|_| !candidate.restarted);
    let (goal, end) = match healthy_since {
        Some(since) => (
            format!("stay healthy for {}", duration::format(trial_time)),
            since.plus(trial_time),
        ),
        None => (
            match &health.check {
                Check::Running {} => "become healthy".to_owned(),
                Check::Exec { .. } => "pass its health command".to_owned(),
                Check::Image {} => "pass the HEALTHCHECK of its image".to_owned(),
                Check::Http { port, .. } => format!("pass its HTTP check on port {port}"),
                Check::Tcp { port } => format!("listen on port {port}"),
                Check::HeartbeatFile { path } => format!("update {path}"),
            },
            inputs.trial_start(candidate).plus(health.healthy_deadline),
        ),
    };
    let lease = if inputs.spec.networking.uses_dhcp() && healthy_since.is_none() {
        "have an address from the LAN's DHCP server and "
    } else {
        ""
    };
    Wait {
        what: format!("{name} to {lease}{goal}"),
        detail: (end > inputs.now).then(|| format!("{} left", in_seconds(end, inputs.now))),
    }
}
