//! The invariants of a rollout, one function each. The checks see only Incus requests and instance lists, not the
//! product's internal state. A test run ends at the first [`Violation`].

mod forwards;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use domain_fleet::store::entry::RevisionName;
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Strategy, key};
use serde_json::Value;
use tokio::time::Instant;

use crate::act::{WorkloadChange, changed};
use crate::seen::{Forward, Instance, Volume};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) invariant: &'static str,
    pub(crate) detail: String,
}

pub(crate) type Judged = Result<(), Violation>;

/// Tracks the history of one app and checks the invariants.
pub(crate) struct Judge {
    strategy: Strategy,
    /// The health window: how long a new workload must be healthy before it replaces the old one.
    window: Duration,
    has_service: bool,
    /// The declared number of replicas; while scaling from 3 to 2 or from 2 to 3, it is 2. `None` before any apply.
    pub(crate) replicas: Option<u32>,
    /// The current instances, by name.
    pub(crate) seen: BTreeMap<String, Instance>,
    forwards: Vec<Forward>,
    pub(crate) volumes: Vec<Volume>,
    /// The processes that were asked to delete the app's volumes.
    pub(crate) may_delete_volumes: BTreeSet<char>,
    /// For each running instance, its `last_used_at` and when that start was first seen.
    running: BTreeMap<String, (String, Instant)>,
    /// The highest generation ever seen at each place.
    highest: BTreeMap<Place, u64>,
    /// The places that have had a healthy workload, and must keep one.
    serving: BTreeSet<Place>,
    /// The members that don't answer. The product replaces their workloads, although those may still run.
    pub(crate) unreachable: BTreeSet<String>,
    /// Whether a person has deleted the rollout record, and no process has written a new one.
    is_record_lost: bool,
    /// The steps in the latest rollout record of each process.
    decided: BTreeMap<char, Vec<String>>,
    /// The number of the latest rollout record of each process.
    record_numbers: BTreeMap<char, u64>,
    /// The steps in the latest rollout record of any process.
    last_decided: Vec<String>,
    /// Steps that a new process copied from an earlier rollout record. They are added to `steps` once executed.
    repeated: Vec<String>,
    /// All steps recorded since [`Judge::begin`], in order.
    pub(crate) steps: Vec<String>,
    /// The external events that suspend some invariants.
    excuse: Exemptions,
    /// The number of requests that created, deleted, started or stopped a workload, or changed a forward or a volume.
    pub(crate) acts: u64,
}

pub(crate) fn check(holds: bool, invariant: &'static str, told: impl FnOnce() -> String) -> Judged {
    if holds {
        Ok(())
    } else {
        Err(Violation {
            invariant,
            detail: told(),
        })
    }
}

impl Judge {
    pub(crate) fn new(spec: &AppSpec) -> Self {
        Self {
            strategy: spec.strategy(),
            window: spec.health.min_healthy_time,
            has_service: spec.service.is_some(),
            replicas: None,
            seen: BTreeMap::new(),
            forwards: Vec::new(),
            volumes: Vec::new(),
            may_delete_volumes: BTreeSet::new(),
            running: BTreeMap::new(),
            highest: BTreeMap::new(),
            serving: BTreeSet::new(),
            unreachable: BTreeSet::new(),
            is_record_lost: false,
            decided: BTreeMap::new(),
            record_numbers: BTreeMap::new(),
            last_decided: Vec::new(),
            repeated: Vec::new(),
            steps: Vec::new(),
            excuse: Exemptions::default(),
            acts: 0,
        }
    }

    /// Checks the invariants after the instances or forwards have changed.
    pub(crate) fn see(
        &mut self,
        seen: BTreeMap<String, Instance>,
        forwards: Vec<Forward>,
    ) -> Judged {
        let dangling = self.dangling();
        let before = core::mem::replace(&mut self.forwards, forwards);
        self.update(seen);
        self.no_forward_leads_to_a_deleted_workload(&dangling)?;
        self.traffic_moves_only_to_a_proven_workload(&before)?;
        self.ports_of_other_apps_stay(&before)?;
        match self.strategy {
            Strategy::BlueGreen => self.what_serves_goes_only_for_a_proven_successor(),
            Strategy::StopReplace => {
                self.a_volume_has_one_running_user()?;
                self.only_one_runs_where_only_one_may()?;
                self.one_replica_is_down_at_a_time()
            }
        }
    }

    /// Updates the instances, their start times and the highest generations.
    fn update(&mut self, seen: BTreeMap<String, Instance>) {
        let now = Instant::now();
        self.running.retain(|name, (start, _)| {
            let there = seen.get(name);
            there.is_some_and(|one| one.runs() && one.last_used_at == *start)
        });
        for one in seen.values().filter(|one| one.runs()) {
            let since = (one.last_used_at.clone(), now);
            self.running.entry(one.name.clone()).or_insert(since);
        }
        self.seen = seen;
        let ours = self.seen.values().filter(|one| one.is_ours());
        if self.is_record_lost || self.replicas == Some(0) && ours.clone().next().is_none() {
            // Without a record, or after a complete destroy, the product knows only the generations that exist.
            self.highest.clear();
        }
        for one in ours {
            let highest = self.highest.entry(one.place()).or_default();
            *highest = one.generation().max(*highest);
        }
    }

    /// Adds a place to `serving` once its workload is stamped as healthy and has run for the whole health window.
    pub(crate) fn note_what_serves(&mut self) {
        let proven = self.seen.values().filter(|one| self.is_proven(one));
        let proven = proven.filter(|one| one.config.contains_key(key::HEALTHY_SINCE));
        let proven: Vec<Place> = proven.map(Instance::place).collect();
        let replicas = self.replicas.unwrap_or_default();
        let excuse = &self.excuse;
        let judged = proven
            .into_iter()
            .filter(|place| is_declared(place, replicas) && !excuse.covers(place));
        self.serving.extend(judged);
    }

    /// Allows an outage at this place, or with `None` at all places, because of an external event.
    pub(crate) fn disturb(&mut self, place: Option<Place>) {
        match place {
            Some(place) => drop(self.excuse.places.insert(place)),
            None => self.excuse.everywhere = true,
        }
        let excuse = &self.excuse;
        self.serving.retain(|place| !excuse.covers(place));
    }

    /// Allows two running workloads at one place, because a person started one or deleted the rollout record.
    pub(crate) fn allow_second(&mut self) {
        self.excuse.second = true;
    }

    /// Forgets the generations of deleted workloads, as the product does when its rollout record is lost.
    pub(crate) fn forget_generations(&mut self) {
        self.is_record_lost = true;
        let seen = core::mem::take(&mut self.seen);
        self.update(seen);
    }

    /// Enforces all invariants again, and clears the recorded steps.
    pub(crate) fn begin(&mut self) {
        self.excuse = Exemptions::default();
        self.steps.clear();
        // If a person has started a second workload at one place, keep allowing it: the apply has yet to stop it.
        self.excuse.second = self.only_one_runs_where_only_one_may().is_err();
    }

    /// Returns the next unused generation at this place.
    pub(crate) fn next_generation(&self, place: &Place) -> u64 {
        self.highest.get(place).map_or(0, |highest| highest + 1)
    }

    /// Returns the places where a workload has run for its whole health window.
    fn proven(&self) -> BTreeSet<Place> {
        let proven = self.seen.values().filter(|one| self.is_proven(one));
        proven.map(Instance::place).collect()
    }

    fn is_proven(&self, one: &Instance) -> bool {
        let running = self.running.get(&one.name);
        one.is_ours() && running.is_some_and(|(_, since)| since.elapsed() >= self.window)
    }

    /// Returns the app's running workloads.
    fn running(&self) -> impl Iterator<Item = &Instance> {
        self.seen.values().filter(|one| one.is_ours() && one.runs())
    }

    /// Checks a request just before Incus handles it.
    pub(crate) fn check_request(&mut self, who: char, line: &str, body: &Value) -> Judged {
        // The snapshot before an upgrade covers the whole stack. `it_is_as_declared` checks that each freeze ends.
        let is_freeze = matches!(body["action"].as_str(), Some("freeze" | "unfreeze"));
        if is_freeze || line.contains("/snapshots") {
            return Ok(());
        }
        self.nothing_of_others_is_touched(line)?;
        let is_write = !line.starts_with("GET");
        if is_write && line.contains("/forwards") {
            self.acts += 1;
            return self.a_forward_change_was_recorded_first(who, line);
        }
        if is_write && line.contains("/volumes/custom") {
            self.acts += 1;
            self.steps.append(&mut self.repeated);
            self.a_replica_gets_no_second_volume(line, body)?;
            return self.a_volume_is_deleted_only_on_request(who, line, body);
        }
        let Some(act) = WorkloadChange::of(line, body, &self.seen) else {
            return Ok(());
        };
        self.acts += 1;
        self.traffic_leaves_before_a_stop(&act)?;
        self.a_stack_stays_on_one_member(&act, line)?;
        self.steps.append(&mut self.repeated);
        self.a_generation_never_goes_down(&act)?;
        self.replicas_are_upgraded_one_at_a_time(&act)?;
        self.what_is_done_was_recorded_first(who, &act)
    }

    /// Remembers the steps of a rollout record, if this request created one.
    pub(crate) fn note_record(&mut self, who: char, line: &str, body: &Value, status: u16) {
        let name = body["name"].as_str().unwrap_or_default();
        if line.starts_with("POST /1.0/profiles") && name.starts_with("work.") && status == 201 {
            let number = RevisionName::parse(name).map_or(0, |name| name.revision);
            let latest = self.record_numbers.entry(who).or_default();
            // A delayed request can create an old record again after its process has written newer ones.
            if number < *latest {
                return;
            }
            *latest = number;
            self.is_record_lost = false;
            let rollout_record = body["config"]["user.homelab-ops.work"].as_str();
            let rollout_record: Value =
                serde_json::from_str(rollout_record.unwrap_or_default()).unwrap_or_default();
            let lines = rollout_record["decided"].as_array().into_iter().flatten();
            let lines = lines.filter_map(|line| line.as_str().map(str::to_owned));
            let lines: Vec<String> = lines.collect();
            let told = lines
                .iter()
                .filter(|line| is_planned(line) && !self.is_draining(line));
            let told: Vec<String> = told.cloned().collect();
            // If a rollout record repeats the steps of the previous record, don't add them to `steps` again.
            // If a new process wrote the record, keep the steps in `repeated`, because it may execute them again.
            let is_new = !self.decided.contains_key(&who);
            self.repeated.clear();
            // Compare a new process's record with every process's last one: the newest write may be outdated.
            match lines == self.last_decided
                || is_new && self.decided.values().any(|old| *old == lines)
            {
                true if is_new => self.repeated.extend(told),
                true => {}
                false => self.steps.extend(told),
            }
            self.last_decided.clone_from(&lines);
            self.decided.insert(who, lines);
        }
    }

    /// Whether `step` is a `remove` that `steps` already has. Rollouts repeat `remove` while connections drain.
    fn is_draining(&self, step: &str) -> bool {
        let Some((place, generation)) = step.split_once(": remove generation") else {
            return false;
        };
        let removal = |old: &String| {
            old.starts_with(place) && old.contains("remove") && old.ends_with(generation)
        };
        self.has_service && self.steps.iter().any(removal)
    }

    /// Lowers the number of replicas that must keep serving.
    pub(crate) fn declare_at_most(&mut self, replicas: u32) {
        let fewest = self.replicas.unwrap_or(replicas).min(replicas);
        self.replicas = Some(fewest);
        self.serving.retain(|place| is_declared(place, fewest));
    }

    /// Resets the history after a destroy. Returns the names of the workloads that still exist.
    pub(crate) fn forget(&mut self) -> Vec<String> {
        self.replicas = None;
        let left = self.seen.values().filter(|one| one.is_ours());
        let left: Vec<String> = left.map(|one| one.name.clone()).collect();
        if left.is_empty() {
            self.highest.clear();
        }
        left
    }

    /// After a successful apply, exactly the declared workloads exist, and all of them run.
    pub(crate) fn it_is_as_declared(&mut self, image: &str, replicas: usize) -> Judged {
        let frozen = self.seen.values().find(|one| one.status == "Frozen");
        check(frozen.is_none(), "it_is_as_declared", || {
            format!("{frozen:?} is frozen")
        })?;
        let ours = self.seen.values().filter(|one| one.is_ours());
        let (as_declared, others): (Vec<_>, Vec<_>) =
            ours.partition(|one| one.runs() && one.image() == image);
        let places: BTreeSet<Place> = as_declared.iter().map(|one| one.place()).collect();
        let is_so = others.is_empty() && as_declared.len() == replicas && places.len() == replicas;
        check(is_so, "it_is_as_declared", || {
            format!("{replicas} of {image} are declared; {as_declared:?}, and {others:?}")
        })
    }

    /// An undisturbed apply takes exactly the steps that its plan showed.
    pub(crate) fn a_plan_tells_what_is_done(&self, planned: &[String]) -> Judged {
        // The machines of a per-node app roll out independently, so only the order on each machine counts.
        let [planned, done] = [planned, &self.steps].map(|steps| {
            let mut steps = steps.to_vec();
            steps.sort_by_key(|step| {
                Some(step.strip_prefix("machine ")?.split_once(':')?.0.to_owned())
            });
            steps
        });
        check(planned == done, "a_plan_tells_what_is_done", || {
            format!("planned {planned:?}, did {done:?}")
        })
    }

    /// Checks that the request changes no instance except the app's own workloads. A manual copy is not a workload.
    /// As an exception, the request may write the hosts file of another app in the same stack.
    fn nothing_of_others_is_touched(&self, line: &str) -> Judged {
        let touched = changed(line).and_then(|name| self.seen.get(name));
        let is_stack_hosts_file =
            |one: &Instance| one.name.starts_with("db-") && line.contains("hosts");
        let is_ours = touched.is_none_or(|one| one.is_ours() || is_stack_hosts_file(one));
        check(is_ours, "nothing_of_others_is_touched", || line.to_owned())
    }

    /// A place in `serving` always has a running workload that has run for its whole health window.
    fn what_serves_goes_only_for_a_proven_successor(&self) -> Judged {
        let proven = self.proven();
        let lost = self.serving.difference(&proven).next();
        check(
            lost.is_none(),
            "what_serves_goes_only_for_a_proven_successor",
            || format!("nothing serves at {lost:?}"),
        )
    }

    /// An exclusive app never runs two workloads at one place.
    fn only_one_runs_where_only_one_may(&self) -> Judged {
        if self.excuse.second {
            return Ok(());
        }
        let mut places = BTreeSet::new();
        let second = self.running().find(|one| !places.insert(one.place()));
        check(second.is_none(), "only_one_runs_where_only_one_may", || {
            format!(
                "{} runs beside another one",
                second.map_or("", |one| &one.name)
            )
        })
    }

    /// An exclusive app has at most one replica down during an upgrade.
    fn one_replica_is_down_at_a_time(&self) -> Judged {
        let running: BTreeSet<Place> = self.running().map(Instance::place).collect();
        let down: Vec<&Place> = self.serving.difference(&running).collect();
        check(down.len() <= 1, "one_replica_is_down_at_a_time", || {
            format!("{down:?} are down")
        })
    }

    /// A replica is not upgraded while another replica's new workload is still in its health window.
    fn replicas_are_upgraded_one_at_a_time(&self, act: &WorkloadChange) -> Judged {
        let is_predecessor =
            |one: &Instance| one.place() == act.place && !self.unreachable.contains(&one.location);
        let is_upgrade = act.verb == "create" && self.running().any(is_predecessor);
        if !is_upgrade || !matches!(act.place, Place::Ordinal(_)) {
            return Ok(());
        }
        let since = |one: &Instance| {
            self.running
                .get(&one.name)
                .map(|(_, since)| since.elapsed())
        };
        let is_on_trial = |one: &&Instance| {
            let mut others = self.running().filter(|other| other.place() == one.place());
            let is_successor = others.any(|other| other.generation() < one.generation());
            let stays = is_declared(&one.place(), self.replicas.unwrap_or(u32::MAX));
            is_successor && stays && one.place() != act.place && since(one) < Some(self.window)
        };
        let trial = self.running().find(is_on_trial);
        let name = "replicas_are_upgraded_one_at_a_time";
        check(trial.is_none(), name, || {
            format!("{act:?} beside {trial:?}")
        })
    }

    /// A new workload has a higher generation than all earlier workloads at its place. An exclusive app may reuse the
    /// highest generation to retry a create. Both requests then have the same instance name, so only one can succeed.
    fn a_generation_never_goes_down(&self, act: &WorkloadChange) -> Judged {
        let highest = self.highest.get(&act.place);
        let is_new = act.verb != "create"
            || highest.is_none_or(|highest| match self.strategy {
                Strategy::BlueGreen => act.generation > *highest,
                Strategy::StopReplace => act.generation >= *highest,
            });
        check(is_new, "a_generation_never_goes_down", || {
            format!("{act:?} after {highest:?}")
        })
    }

    /// A process changes a workload only after it has written a rollout record with that step.
    fn what_is_done_was_recorded_first(&self, who: char, act: &WorkloadChange) -> Judged {
        let decided = self.decided.get(&who).map_or(&[][..], Vec::as_slice);
        let place = format!("{}: ", act.place);
        let generation = format!("generation {}", act.generation);
        let says = |line: &String| {
            let mut verbs = act.decided_as().iter();
            line.starts_with(&place)
                && line.ends_with(&generation)
                && verbs.any(|verb| line.contains(&format!("{verb} ")))
        };
        check(
            decided.iter().any(says),
            "what_is_done_was_recorded_first",
            || format!("{who} does {act:?}, and has recorded {decided:?}"),
        )
    }
}

/// The invariants that external events have suspended.
#[derive(Default)]
struct Exemptions {
    places: BTreeSet<Place>,
    everywhere: bool,
    second: bool,
}

impl Exemptions {
    fn covers(&self, place: &Place) -> bool {
        self.everywhere || self.places.contains(place)
    }

    fn is_empty(&self) -> bool {
        !self.everywhere && self.places.is_empty()
    }
}

/// Whether a plan lists this recorded step.
fn is_planned(line: &str) -> bool {
    const UNPLANNED: [&str; 6] = [
        ": keep as up to date",
        "healthy",
        ": keep the last output",
        ": pin the address",
        ": release the addresses",
        forwards::STEP,
    ];
    !UNPLANNED.iter().any(|words| line.contains(words))
}

fn is_declared(place: &Place, replicas: u32) -> bool {
    match place {
        Place::Ordinal(ordinal) => *ordinal < replicas,
        Place::Machine(_) => replicas > 0,
    }
}
