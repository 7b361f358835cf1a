//! What must hold whatever happens to the executor, a function and a sentence each.
//!
//! `witness.rs` shows the judge each request, and the instances that there are at that moment. A [`Violation`] ends the story.
//! Nothing is known here of steps, passes or decisions: the requests and the lists alone are judged. That each invariant
//! finds what it is there for is shown in `judge.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use domain::app::spec::place::Place;
use domain::app::spec::{AppSpec, Strategy, key};
use serde_json::Value;
use tokio::time::Instant;

use crate::act::{Act, changed};
use crate::seen::Seen;

/// An invariant that does not hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Violation {
    /// Its name.
    pub(crate) invariant: &'static str,
    /// What was seen.
    pub(crate) told: String,
}

/// Whether an invariant holds.
pub(crate) type Judged = Result<(), Violation>;

/// What is known so far.
pub(crate) struct Judge {
    strategy: Strategy,
    /// How long a workload has to be healthy before anything else goes for it.
    window: Duration,
    /// How many replicas are declared; while that changes, the fewer. None if there has been none yet.
    pub(crate) replicas: Option<u32>,
    /// What there is.
    pub(crate) seen: BTreeMap<String, Seen>,
    /// Since when instances run, and which start that was.
    running: BTreeMap<String, (String, Instant)>,
    /// The highest generation that was ever there.
    highest: BTreeMap<Place, u64>,
    /// The places that serve.
    serving: BTreeSet<Place>,
    /// What each process has recorded as decided last.
    decided: BTreeMap<char, Vec<String>>,
    /// The same, of all processes.
    last_decided: Vec<String>,
    /// A decision that a new process has found on record, and recorded again: it counts if the process acts upon it.
    repeated: Vec<String>,
    /// All steps that were recorded since [`Judge::begin`], in their order.
    pub(crate) steps: Vec<String>,
    /// What has happened that the executor has no part in.
    excuse: Excuse,
    /// How many requests have changed what runs.
    pub(crate) acts: u64,
}

pub(crate) fn hold(holds: bool, invariant: &'static str, told: impl FnOnce() -> String) -> Judged {
    match holds {
        true => Ok(()),
        false => Err(Violation {
            invariant,
            told: told(),
        }),
    }
}

impl Judge {
    pub(crate) fn new(spec: &AppSpec) -> Self {
        Self {
            strategy: spec.r#type.strategy(),
            window: spec.health.min_healthy_time,
            replicas: None,
            seen: BTreeMap::new(),
            running: BTreeMap::new(),
            highest: BTreeMap::new(),
            serving: BTreeSet::new(),
            decided: BTreeMap::new(),
            last_decided: Vec::new(),
            repeated: Vec::new(),
            steps: Vec::new(),
            excuse: Excuse::default(),
            acts: 0,
        }
    }

    /// Judges what there is when that has changed.
    pub(crate) fn see(&mut self, seen: BTreeMap<String, Seen>) -> Judged {
        self.update(seen);
        match self.strategy {
            Strategy::BlueGreen => self.what_serves_goes_only_for_a_proven_successor(),
            Strategy::StopReplace => {
                self.only_one_runs_where_only_one_may()?;
                self.one_replica_is_down_at_a_time()
            }
        }
    }

    /// Takes note of what there is, since when it runs, and which generations there were.
    fn update(&mut self, seen: BTreeMap<String, Seen>) {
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
        if self.replicas == Some(0) && ours.clone().next().is_none() {
            // Destroyed to the last one, it begins anew.
            self.highest.clear();
        }
        for one in ours {
            let highest = self.highest.entry(one.place()).or_default();
            *highest = one.generation().max(*highest);
        }
    }

    /// Takes note of the places that serve, after each look: there an executor has found a workload healthy.
    pub(crate) fn note_what_serves(&mut self) {
        let ours = self.seen.values().filter(|one| one.is_ours());
        let known = ours.filter(|one| one.config.contains_key(key::HEALTHY_SINCE));
        let known: BTreeSet<Place> = known.map(Seen::place).collect();
        let proven = self.proven().into_iter();
        let proven = proven.filter(|place| known.contains(place));
        let replicas = self.replicas.unwrap_or_default();
        let excuse = &self.excuse;
        let judged = proven.filter(|place| is_declared(place, replicas) && !excuse.covers(place));
        self.serving.extend(judged);
    }

    /// Something else than the executor may take down what serves at this place, or anywhere.
    pub(crate) fn disturb(&mut self, place: Option<Place>) {
        match place {
            Some(place) => drop(self.excuse.places.insert(place)),
            None => self.excuse.everywhere = true,
        }
        let excuse = &self.excuse;
        self.serving.retain(|place| !excuse.covers(place));
    }

    /// A person may start a second workload at any place, or has deleted the record of what runs.
    pub(crate) fn allow_second(&mut self) {
        self.excuse.second = true;
    }

    /// The record was deleted: generations go on above what there is.
    pub(crate) fn forget_generations(&mut self) {
        self.highest.clear();
        let seen = core::mem::take(&mut self.seen);
        self.update(seen);
    }

    /// Nothing disturbs the executor from here on, and it has repaired what was disturbed.
    pub(crate) fn begin(&mut self) {
        self.excuse = Excuse::default();
        self.steps.clear();
    }

    /// A generation that nothing has had at this place.
    pub(crate) fn next_generation(&self, place: &Place) -> u64 {
        self.highest.get(place).map_or(0, |highest| highest + 1)
    }

    /// The places where a workload has run for its whole health window.
    fn proven(&self) -> BTreeSet<Place> {
        let now = Instant::now();
        let is_proven = |one: &&Seen| {
            let running = self.running.get(&one.name);
            one.is_ours() && running.is_some_and(|(_, since)| now - *since >= self.window)
        };
        let proven = self.seen.values().filter(is_proven);
        proven.map(Seen::place).collect()
    }

    /// Judges a request that changes something, when it is about to be done.
    pub(crate) fn of_request(&mut self, who: char, line: &str, body: &Value) -> Judged {
        self.nothing_of_others_is_touched(line)?;
        let Some(act) = Act::of(line, body, &self.seen) else {
            if line.starts_with("POST") && line.contains("/volumes/custom") {
                self.steps.append(&mut self.repeated);
            }
            return Ok(());
        };
        self.acts += 1;
        self.steps.append(&mut self.repeated);
        self.a_generation_never_goes_down(&act)?;
        self.replicas_are_upgraded_one_at_a_time(&act)?;
        self.what_is_done_was_recorded_first(who, &act)
    }

    /// Takes note of what a process has recorded.
    pub(crate) fn hear_of_record(&mut self, who: char, line: &str, body: &Value, status: u16) {
        let name = body["name"].as_str().unwrap_or_default();
        if line.starts_with("POST /1.0/profiles") && name.starts_with("work.") && status == 201 {
            let work = body["config"]["user.homelab-ops.work"].as_str();
            let work: Value = serde_json::from_str(work.unwrap_or_default()).unwrap_or_default();
            let lines = work["decided"].as_array().into_iter().flatten();
            let lines = lines.filter_map(|line| line.as_str().map(str::to_owned));
            let lines: Vec<String> = lines.collect();
            let told = lines.iter().filter(|line| is_told(line)).cloned();
            // A record that is written for another reason repeats the last decision. A new process may mean it.
            let is_new = !self.decided.contains_key(&who);
            self.repeated.clear();
            match lines == self.last_decided {
                true if is_new => self.repeated.extend(told),
                true => {}
                false => self.steps.extend(told),
            }
            self.last_decided.clone_from(&lines);
            self.decided.insert(who, lines);
        }
    }

    /// From now on no more than so many replicas have to serve.
    pub(crate) fn declare_at_most(&mut self, replicas: u32) {
        let fewest = self.replicas.unwrap_or(replicas).min(replicas);
        self.replicas = Some(fewest);
        self.serving.retain(|place| is_declared(place, fewest));
    }

    /// The app is gone for good: whatever comes next begins anew. Tells what is left of it.
    pub(crate) fn forget(&mut self) -> Vec<String> {
        self.replicas = None;
        let left = self.seen.values().filter(|one| one.is_ours());
        let left: Vec<String> = left.map(|one| one.name.clone()).collect();
        if left.is_empty() {
            self.highest.clear();
        }
        left
    }

    /// An apply that ends well leaves just what is declared.
    pub(crate) fn it_is_as_declared(&mut self, image: &str, replicas: usize) -> Judged {
        let ours = self.seen.values().filter(|one| one.is_ours());
        let (as_declared, others): (Vec<_>, Vec<_>) =
            ours.partition(|one| one.runs() && one.image() == image);
        let places: BTreeSet<Place> = as_declared.iter().map(|one| one.place()).collect();
        let is_so = others.is_empty() && as_declared.len() == replicas && places.len() == replicas;
        hold(is_so, "it_is_as_declared", || {
            format!("{replicas} of {image} are declared; {as_declared:?}, and {others:?}")
        })
    }

    /// An apply that nothing disturbs takes just the steps that its plan has shown.
    pub(crate) fn a_plan_tells_what_is_done(&self, planned: &[String]) -> Judged {
        let done = &self.steps;
        hold(planned == done, "a_plan_tells_what_is_done", || {
            format!("planned {planned:?}, did {done:?}")
        })
    }

    /// The executor changes no instance of somebody else, and no copy of ours.
    fn nothing_of_others_is_touched(&self, line: &str) -> Judged {
        let touched = changed(line).and_then(|name| self.seen.get(name));
        let is_ours = touched.is_none_or(Seen::is_ours);
        hold(is_ours, "nothing_of_others_is_touched", || line.to_owned())
    }

    /// Once a workload has run for its whole health window at a place, there always is one that has.
    fn what_serves_goes_only_for_a_proven_successor(&self) -> Judged {
        let proven = self.proven();
        let lost = self.serving.difference(&proven).next();
        hold(
            lost.is_none(),
            "what_serves_goes_only_for_a_proven_successor",
            || format!("nothing serves at {lost:?}"),
        )
    }

    /// Where only one may run, no second one does.
    fn only_one_runs_where_only_one_may(&self) -> Judged {
        if self.excuse.second {
            return Ok(());
        }
        let mut places = BTreeSet::new();
        let running = self.seen.values().filter(|one| one.is_ours() && one.runs());
        let second = running.into_iter().find(|one| !places.insert(one.place()));
        hold(second.is_none(), "only_one_runs_where_only_one_may", || {
            format!(
                "{} runs beside another one",
                second.map_or("", |one| &one.name)
            )
        })
    }

    /// Where an upgrade begins with a stop, it does so for one replica at a time.
    fn one_replica_is_down_at_a_time(&self) -> Judged {
        let running = self.seen.values().filter(|one| one.is_ours() && one.runs());
        let running: BTreeSet<Place> = running.map(Seen::place).collect();
        let down: Vec<&Place> = self.serving.difference(&running).collect();
        hold(down.len() <= 1, "one_replica_is_down_at_a_time", || {
            format!("{down:?} are down")
        })
    }

    /// No replica gets a successor while that of another one has not proven itself.
    fn replicas_are_upgraded_one_at_a_time(&self, act: &Act) -> Judged {
        let ours = || self.seen.values().filter(|one| one.is_ours() && one.runs());
        let is_upgrade = act.verb == "create" && ours().any(|one| one.place() == act.place);
        if !is_upgrade || !matches!(act.place, Place::Ordinal(_)) {
            return Ok(());
        }
        let since = |one: &Seen| {
            self.running
                .get(&one.name)
                .map(|(_, since)| since.elapsed())
        };
        let is_on_trial = |one: &&Seen| {
            let mut others = ours().filter(|other| other.place() == one.place());
            let is_successor = others.any(|other| other.generation() < one.generation());
            is_successor && one.place() != act.place && since(one) < Some(self.window)
        };
        let trial = ours().find(is_on_trial);
        let name = "replicas_are_upgraded_one_at_a_time";
        hold(trial.is_none(), name, || {
            format!("{act:?} beside {trial:?}")
        })
    }

    /// A new workload has a higher generation than everything that was ever there. Where only one may run, the create of a
    /// recorded workload is repeated under its name, so that Incus refuses the first one if that arrives late.
    fn a_generation_never_goes_down(&self, act: &Act) -> Judged {
        let highest = self.highest.get(&act.place);
        let is_new = act.verb != "create"
            || highest.is_none_or(|highest| match self.strategy {
                Strategy::BlueGreen => act.generation > *highest,
                Strategy::StopReplace => act.generation >= *highest,
            });
        hold(is_new, "a_generation_never_goes_down", || {
            format!("{act:?} after {highest:?}")
        })
    }

    /// Whoever changes what runs has won a record that says so (docs/architecture.md, invariant 5).
    fn what_is_done_was_recorded_first(&self, who: char, act: &Act) -> Judged {
        let decided = self.decided.get(&who).map_or(&[][..], Vec::as_slice);
        let place = format!("{}: ", act.place);
        let generation = format!("generation {}", act.generation);
        let says = |line: &String| {
            let mut verbs = act.decided_as().iter();
            line.starts_with(&place)
                && line.ends_with(&generation)
                && verbs.any(|verb| line.contains(&format!("{verb} ")))
        };
        hold(
            decided.iter().any(says),
            "what_is_done_was_recorded_first",
            || format!("{who} does {act:?}, and has recorded {decided:?}"),
        )
    }
}

/// What has happened that the executor has no part in.
#[derive(Default)]
struct Excuse {
    places: BTreeSet<Place>,
    everywhere: bool,
    second: bool,
}

impl Excuse {
    fn covers(&self, place: &Place) -> bool {
        self.everywhere || self.places.contains(place)
    }
}

/// Whether a recorded step changes what runs. A plan tells no others.
fn is_told(line: &str) -> bool {
    const NOTES: [&str; 3] = [": healthy", ": not healthy", ": keep the last output"];
    !NOTES.iter().any(|note| line.ends_with(note))
}

fn is_declared(place: &Place, replicas: u32) -> bool {
    match place {
        Place::Ordinal(ordinal) => *ordinal < replicas,
        Place::Machine(_) => replicas > 0,
    }
}
