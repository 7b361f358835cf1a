//! The helpers for the table tests of the rollout. A row has the form `spec | observed state | expected decision`. The
//! simulator's tests cover whole rollouts.

mod bridges;
mod cases;
mod exclusive;
mod exits;
mod forecasts;
mod guests;
mod health;
mod late;
mod machines;
mod phases;
mod placements;
mod reloads;
mod resizes;
mod services;
mod situations;
mod trial_times;
mod trials;
mod waits;

use domain_fleet::observation::{Member, MemberStatus, ObservedVolume, Probe};
use domain_spec::app::{AppType, Volume};
use domain_spec::image::{Image, ImageReference};
use domain_spec::value::moment::Moment;

use super::memory::Memory;
use super::step::StepOutput;
use super::*;
use crate::rollout::step::AttachedVolume;

const NOW: Moment = Moment(100_000);

/// The revision of every rollout record in the tables.
const REVISION: u64 = 5;

/// Parses a spec such as "v2 x3" or "v2 xper-node": the image and the replicas. An optional `alone` makes the app
/// exclusive, and further words name its local volumes.
fn spec(words: &str) -> AppSpec {
    let words: Vec<&str> = words.split_whitespace().collect();
    let [image, replicas, rest @ ..] = words.as_slice() else {
        panic!("an image and a count: {words:?}");
    };
    let replicas = replicas.strip_prefix('x').expect("a count");
    let image = Image::local(ImageReference::Alias((*image).to_owned()));
    let replicas = replicas.parse().expect("a count");
    let r#type = match rest {
        [] => AppType::GenericStateless,
        _ => AppType::GenericExclusive,
    };
    let mut spec = AppSpec::new("web", r#type, replicas, image);
    // The tables assume trials of 30 s for all changes.
    spec.health.is_time_declared = true;
    let volumes = rest.iter().skip(1);
    spec.volumes = volumes.map(|name| volume(name)).collect();
    spec
}

fn volume(name: &str) -> (String, Volume) {
    let volume = Volume {
        size: Some(1 << 30),
        ..Volume::local(&format!("/{name}"))
    };
    (name.to_owned(), volume)
}

/// The inputs of a decision, except the spec.
#[derive(Debug, Default)]
struct Fixture {
    /// The words of the spec after the image and the replicas, such as "alone data".
    spec_options: String,
    observation: Observation,
    rollout_record: RolloutRecord,
    memory: Memory,
}

impl Fixture {
    fn inputs<'a>(&'a self, spec: &'a AppSpec) -> Inputs<'a> {
        Inputs::new(spec, &self.observation, &self.rollout_record, NOW).with_memory(&self.memory)
    }
}

/// Parses the observed state from a comma-separated list.
///
/// A workload such as `0 g2 v1 running healthy well @m1` has a place, a generation, an image, a status and optional
/// flags. The statuses:
/// - `running`, `evacuated`, `unknown`, `lost`: the `Status` of that name.
/// - `stopped`: exited after this process started it.
/// - `never`: stopped, and never started.
/// - `unfinished`: found stopped, and not started by this process.
/// - `moving`: neither running nor stopped (`Status::Other`).
/// - `stuck`: a hung virtual machine.
/// - `carried`: being moved by an evacuation (`Status::Moving`).
///
/// The flags:
/// - `healthy`, `soaking`, `ahead`: stamped healthy long ago, ten seconds ago, or an hour in the future.
/// - `well`, `sick`: the result of this pass's health check.
/// - `ended`: seen stopped earlier, whatever its status is now.
/// - `restarted`: restarted since its stamp.
/// - `kept`: its output has been read.
/// - `refused`: its start has failed three times.
/// - `@m1`: its member.
///
/// Other items:
/// - `volume 0 data @m1`: a volume of 1 GiB.
/// - `unmade 0 g1`: a create failed and left no instance.
/// - `pending 0 g1`: an Incus operation is running on the workload.
/// - `failed 0 g1`: a recorded failure.
/// - `trial 0 g1 10m`: a trial that began ten minutes ago.
/// - `old failed …`, `old trial …`: the same for the previous revision.
/// - `record 0 g7`, `record 0 serving g1`: the highest and the serving generation in the record.
/// - `doomed 0 g1`: marked for deletion.
/// - `foreign NAME`, `foreign NAME of OWNER`: another instance has the name.
/// - `unclear NAME`: an instance of unknown owner on an unreachable member.
fn fixture(words: &str) -> Fixture {
    fixture_with("", words)
}

/// Returns the words of a spec after the image and the replicas.
fn spec_options(declared: &str) -> &str {
    declared.splitn(3, ' ').nth(2).unwrap_or_default()
}

/// Like [`fixture`], for a spec with additional words such as "alone data".
fn fixture_with(beside: &str, words: &str) -> Fixture {
    let mut there = Fixture {
        spec_options: beside.to_owned(),
        ..Fixture::default()
    };
    there.rollout_record.revision = REVISION;
    for words in words
        .split(',')
        .map(str::trim)
        .filter(|words| !words.is_empty())
    {
        let words: Vec<&str> = words.split_whitespace().collect();
        match words.as_slice() {
            ["record", place, "serving", generation] => {
                there.slot(place).serving = Some(parse_generation(generation));
            }
            ["record", place, generation] => {
                there.slot(place).generation = parse_generation(generation);
            }
            ["doomed", place, generation] => {
                there.trial(place, generation, "0s", REVISION);
                let made = there.slot(place).workloads.last_mut();
                made.expect("just made").pending_delete = true;
            }
            ["volume", place, volume, member] => there.observation.volumes.push(ObservedVolume {
                name: format!("web-{volume}"),
                pool: "local".to_owned(),
                member: Some(member[1..].to_owned()),
                place: place.parse().expect("a place"),
                volume: (*volume).to_owned(),
                size: Some(1 << 30),
                owner: None,
                is_new: false,
                is_detached: false,
                instance: None,
            }),
            ["unmade", place, generation] => {
                there.trial(place, generation, "0s", REVISION);
                let name = format!("web-{place}-{generation}");
                let errors = &mut there.memory.steps.create_errors;
                errors.insert(name, "no space".to_owned());
            }
            ["pending", place, generation] => {
                there.trial(place, generation, "0s", REVISION);
                let name = format!("web-{place}-{generation}");
                there.observation.pending.insert(name);
            }
            ["failed", place, generation] => there.failed(place, generation, REVISION),
            ["old", "failed", place, generation] => there.failed(place, generation, REVISION - 1),
            ["trial", place, generation, ago] => there.trial(place, generation, ago, REVISION),
            ["old", "trial", place, generation, ago] => {
                there.trial(place, generation, ago, REVISION - 1);
            }
            ["foreign", name, owner @ ..] => {
                let owner = owner.last().map(|owner| (*owner).to_owned());
                there.observation.foreign.insert((*name).to_owned(), owner);
            }
            ["unclear", name] => {
                there.observation.unclear.insert((*name).to_owned());
            }
            [place, generation, image, status, rest @ ..] => {
                there.workload(place, generation, image, status, rest);
            }
            other => panic!("{other:?}"),
        }
    }
    there
}

/// Parses "g12" as 12.
fn parse_generation(generation: &str) -> u64 {
    generation[1..].parse().expect("a generation")
}

impl Fixture {
    /// Returns the hash that the fixture's spec would have with `image`.
    fn hash_of(&self, image: &str) -> String {
        spec(&format!("{image} x1 {}", self.spec_options)).hash()
    }

    fn slot(&mut self, place: &str) -> &mut domain_fleet::store::rollout_record::Slot {
        let place = place.parse().expect("a place");
        self.rollout_record.slots.entry(place).or_default()
    }

    fn failed(&mut self, place: &str, generation: &str, revision: u64) {
        self.rollout_record.record_failure(FailureRecord {
            place: place.parse().expect("a place"),
            generation: parse_generation(generation),
            revision,
            candidate: format!("web-{place}-{generation}"),
            image: "v".to_owned(),
            error: "it ended by itself".to_owned(),
            at: NOW,
            is_reload: false,
            is_edit: false,
        });
    }

    fn trial(&mut self, place: &str, generation: &str, ago: &str, revision: u64) {
        let ago = domain_spec::value::duration::parse(ago).expect("a duration");
        let made = domain_fleet::store::rollout_record::WorkloadRecord {
            name: format!("web-{place}-{generation}"),
            member: None,
            generation: parse_generation(generation),
            trial: Some(domain_fleet::store::rollout_record::TrialStart {
                began_at: Moment(NOW.0 - i64::try_from(ago.as_millis()).expect("a short time")),
                revision,
            }),
            pending_delete: false,
            uuid: None,
            root_pool: None,
            stop: None,
            unknown: Default::default(),
        };
        let slot = self.slot(place);
        slot.generation = slot.generation.max(made.generation);
        slot.workloads.push(made);
    }

    fn workload(
        &mut self,
        place: &str,
        generation: &str,
        image: &str,
        status: &str,
        rest: &[&str],
    ) {
        let name = format!("web-{place}-{generation}");
        let hash = self.hash_of(image);
        let Memory { steps, health, .. } = &mut self.memory;
        let start = Step::Start {
            place: Place::FIRST,
            generation: 0,
            name: name.clone(),
            with_files: false,
            volumes: Vec::new(),
            with_released: false,
        };
        if status == "stopped" {
            steps.record_success(&start, StepOutput::None);
            steps.exited.insert(name.clone());
        }
        let mut workload = Workload {
            generation: parse_generation(generation),
            image: image.to_owned(),
            spec: hash,
            status: match status {
                "running" => Status::Running,
                "stopped" | "never" | "unfinished" => Status::Stopped,
                "moving" => Status::Other,
                "stuck" => Status::Failed,
                "evacuated" => Status::Evacuated,
                "carried" => Status::Moving,
                "unknown" => Status::Unknown,
                "lost" => Status::Lost,
                other => panic!("{other}"),
            },
            ever_started: status != "never",
            ..Workload::running(&name, place.parse().expect("a place"), None)
        };
        for word in rest {
            let (name, text) = (name.clone(), (*word).to_owned());
            match *word {
                "healthy" => workload.healthy_since = Some(Moment(0)),
                "soaking" => workload.healthy_since = Some(Moment(NOW.0 - 10_000)),
                "ahead" => workload.healthy_since = Some(Moment(NOW.0 + 3_600_000)),
                "well" => drop(health.probes.insert(name, Probe::Healthy)),
                "sick" => drop(health.probes.insert(name, Probe::Unhealthy(text))),
                "ended" => drop(steps.exited.insert(name)),
                "restarted" => workload.restarted = true,
                "kept" => drop(steps.outputs.insert(name, text)),
                "refused" => {
                    (0..3).for_each(|_| steps.record_failure(&start, word).expect("a retry"))
                }
                member => workload.member = Some(member[1..].to_owned()),
            }
        }
        self.observation.workloads.push(workload);
    }
}

/// Formats a decision like the last column of a table.
fn summarize(decision: &Decision) -> String {
    let mut words: Vec<String> = decision.steps.iter().map(ToString::to_string).collect();
    words.push(match &decision.next {
        Next::Again => "again".to_owned(),
        Next::Wait(time) => format!("wait {}", domain_spec::value::duration::format(*time)),
        Next::Converged => "converged".to_owned(),
        Next::Failed(failure) => match &failure.serving {
            Some(serving) => format!("failed, {serving} serves"),
            None => "failed".to_owned(),
        },
        Next::Conflict(conflict) => match &conflict.owner {
            Some(owner) => format!("{} is {owner}'s", conflict.name),
            None => format!("{} is somebody's", conflict.name),
        },
        Next::NoAddress(workload) => format!("{workload} has no address"),
        Next::NoMember(_) => "no member".to_owned(),
        Next::OutOfReach(workloads) => format!("{} is out of reach", workloads[0].name),
    });
    words.join("; ")
}

fn decide_on(declared: &str, there: &Fixture) -> Decision {
    decide(&there.inputs(&spec(declared)))
}

fn outcome(declared: &str, there: &Fixture) -> String {
    summarize(&decide_on(declared, there))
}

/// Returns a failure of `image` in an earlier revision.
fn earlier_failure(image: &str) -> FailureRecord {
    FailureRecord {
        place: Place::FIRST,
        revision: 0,
        candidate: String::new(),
        generation: 1,
        image: image.to_owned(),
        error: String::new(),
        at: NOW,
        is_reload: false,
        is_edit: false,
    }
}

/// Splits a table into rows of `N` columns. Lines that start with # are comments.
fn rows<const N: usize>(table: &str) -> Vec<[&str; N]> {
    let mut rows = Vec::new();
    let lines = table.lines().map(str::trim);
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let columns: Vec<&str> = line.split('|').map(str::trim).collect();
        rows.push(columns.try_into().expect("a row with all columns"));
    }
    assert!(!rows.is_empty(), "an empty table");
    rows
}

/// Checks a table with rows of `spec | observed state | expected decision`.
fn check(table: &str) {
    for row @ [declared, state, expected] in rows(table) {
        let there = fixture_with(spec_options(declared), state);
        assert_eq!(outcome(declared, &there), expected, "{row:?}");
    }
}
