//! Generates a story from a seed. A story is a sequence of applies and destroys of one app, with injected faults.
//! If a story fails, this module searches for a shorter story that fails too.

use core::fmt;
use std::time::Duration;

use crate::happening::ExternalEvent;
use crate::invariants::Violation;
use crate::random::Random;
use crate::stage;
use crate::witness::{Faults, Moment};

/// A story about one app on three members.
#[derive(Debug, Clone)]
pub(crate) struct Story {
    pub(crate) kind: Kind,
    pub(crate) setup: Setup,
    /// How long Incus takes for every change.
    pub(crate) latency: Duration,
    /// The extra time that creating an instance takes.
    pub(crate) unpacking: Duration,
    pub(crate) acts: Vec<Act>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Stateless,
    /// An exclusive app with a volume.
    Exclusive,
    PerNode,
}

/// Whether the app under test has a network, and whether it is in a stack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setup {
    /// The app has no NIC.
    Plain,
    /// The app has a NIC on the bridge, and usually a `service`.
    Bridge,
    /// Like `Bridge`, and the app is in a stack with a shared volume and a second app.
    Stack,
}

impl Setup {
    /// Returns an app declaration that is valid for this `Setup`.
    pub(crate) fn wish(self, image: &'static str, replicas: u32) -> Declaration {
        Declaration {
            image,
            replicas: if self == Self::Stack { 1 } else { replicas },
            gib: 1,
            port: (self != Self::Plain).then_some(53),
        }
    }
}

/// One step of a story. Steps follow each other without a pause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Act {
    Apply(Declaration, Faults),
    /// Two concurrent applies. The second starts this many milliseconds after the first.
    Race([(Declaration, Faults); 2], u64),
    Destroy {
        deletes_volumes: bool,
        trouble: Faults,
    },
    /// An external event while no apply runs.
    Happens(ExternalEvent),
    /// All members come back, and manually created instances are deleted.
    Repair,
}

/// The parts of the app's declaration that vary between applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Declaration {
    pub(crate) image: &'static str,
    pub(crate) replicas: u32,
    /// The size of an exclusive app's volume.
    pub(crate) gib: u64,
    /// The port of the `service`, if the app has one.
    pub(crate) port: Option<u16>,
}

/// Images whose workloads keep running.
pub(crate) const GOOD: [&str; 2] = ["good-1", "good-2"];

/// Images whose workloads exit or fail to start.
pub(crate) const BAD: [&str; 2] = ["ends", "fails"];

/// The upper bound for the number of the request that gets a fault. A whole rollout sends about this many requests.
const REQUESTS: u64 = 150;

pub(crate) fn story(seed: u64) -> Story {
    let mut random = Random::new(seed);
    let latency = Duration::from_millis(random.pick(&[0, 20, 400]));
    let unpacking = Duration::from_secs(random.pick(&[0, 3, 30]));
    let kind = random.pick(&[Kind::Stateless, Kind::Exclusive, Kind::PerNode]);
    let setup = match kind {
        Kind::PerNode => random.pick(&[Setup::Plain, Setup::Bridge]),
        _ => random.pick(&[Setup::Plain, Setup::Bridge, Setup::Stack]),
    };
    let acts = 1 + random.below(5);
    Story {
        kind,
        setup,
        latency,
        unpacking,
        acts: (0..acts).map(|_| act(&mut random, setup)).collect(),
    }
}

/// Returns a story in which all members lose power during an upgrade, at the request and moment given by `killed`.
pub(crate) fn cut(kind: Kind, setup: Setup, replicas: u32, killed: (u64, Moment)) -> Story {
    let [before, after] = GOOD.map(|image| setup.wish(image, replicas));
    let trouble = Faults {
        killed: Some(killed),
        power_cut: true,
        ..Faults::default()
    };
    with_default_timing(
        kind,
        setup,
        vec![
            Act::Apply(before, Faults::default()),
            Act::Apply(after, trouble),
        ],
    )
}

/// Returns a story with four applies: one with a good image, then three with the broken `image`.
pub(crate) fn failing(kind: Kind, image: &'static str) -> Story {
    let images = [GOOD[0], image, image, image];
    let wishes = images.map(|image| Setup::Bridge.wish(image, 2));
    let acts = wishes.map(|wish| Act::Apply(wish, Faults::default()));
    with_default_timing(kind, Setup::Bridge, acts.into())
}

fn with_default_timing(kind: Kind, setup: Setup, acts: Vec<Act>) -> Story {
    Story {
        kind,
        setup,
        latency: Duration::from_millis(20),
        unpacking: Duration::from_secs(3),
        acts,
    }
}

fn act(random: &mut Random, setup: Setup) -> Act {
    match random.below(12) {
        0 => Act::Destroy {
            deletes_volumes: random.pick(&[false, true]),
            trouble: trouble(random),
        },
        8 | 9 => Act::Happens(ExternalEvent::between(random, &GOOD)),
        10 => Act::Repair,
        1 => {
            let both = [(); 2].map(|()| (wish(random, setup), trouble(random)));
            Act::Race(both, random.below(10_000))
        }
        _ => Act::Apply(wish(random, setup), trouble(random)),
    }
}

fn wish(random: &mut Random, setup: Setup) -> Declaration {
    let images = match random.below(6) {
        0 => BAD,
        _ => GOOD,
    };
    let wish = setup.wish(random.pick(&images), random.pick(&[1, 2, 3]));
    let port = random.pick(&[Some(53), Some(53), Some(53), Some(53), Some(5353), None]);
    Declaration {
        gib: random.pick(&[1, 1, 2]),
        port: wish.port.and(port),
        ..wish
    }
}

fn trouble(random: &mut Random) -> Faults {
    let moment = random.pick(&[Moment::Before, Moment::After]);
    let killed = (1 + random.below(REQUESTS), moment);
    let weather = random.number() | 1;
    let mut troubles = || {
        let at = 1 + random.below(REQUESTS);
        (random.below(5) == 0).then(|| (at, ExternalEvent::meanwhile(random)))
    };
    let meanwhile = [troubles(), troubles()];
    Faults {
        killed: (random.below(2) == 0).then_some(killed),
        network_seed: if random.below(3) == 0 { weather } else { 0 },
        meanwhile,
        requests_are_held: random.below(3) == 0,
        power_cut: random.below(4) == 0,
    }
}

/// Returns simpler variants of a story: without the act at `index`, or with one fault less in that act.
fn shorter(story: &Story, index: usize) -> impl Iterator<Item = Story> + use<> {
    let mut without = story.clone();
    let act = without.acts.remove(index);
    let calmer = match act {
        Act::Apply(wish, trouble) => with_one_fault_less(trouble)
            .map(|trouble| Act::Apply(wish, trouble))
            .collect(),
        Act::Destroy {
            deletes_volumes,
            trouble,
        } => with_one_fault_less(trouble)
            .map(|trouble| Act::Destroy {
                deletes_volumes,
                trouble,
            })
            .collect(),
        _ => Vec::new(),
    };
    let story = story.clone();
    let with = calmer.into_iter().map(move |act| {
        let mut calmer = story.clone();
        calmer.acts[index] = act;
        calmer
    });
    core::iter::once(without).chain(with)
}

fn with_one_fault_less(trouble: Faults) -> impl Iterator<Item = Faults> {
    let mut parts = [trouble; 5];
    parts[0].killed = None;
    parts[1].network_seed = 0;
    parts[2].power_cut = false;
    parts[3].meanwhile[0] = None;
    parts[4].meanwhile[1] = None;
    parts.into_iter().filter(move |part| *part != trouble)
}

/// The result of a failed story: the invariant that it broke, and its log.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) violation: Violation,
    pub(crate) told: Vec<String>,
}

/// Plays the story of a seed and returns its log. If an invariant breaks, panics with the shortest story that still
/// breaks it.
pub(crate) fn run(seed: u64) -> Vec<String> {
    let mut story = story(seed);
    let mut failure = match stage::play(&story) {
        Ok(told) => return told,
        Err(failure) => failure,
    };
    let mut index = 0;
    while index < story.acts.len() {
        let found = shorter(&story, index).find_map(|shorter| {
            let same = stage::play(&shorter).err()?;
            let is_same = same.violation.invariant == failure.violation.invariant;
            is_same.then_some((shorter, same))
        });
        match found {
            Some(found) => (story, failure) = found,
            None => index += 1,
        }
    }
    panic!(
        "seed {seed}: {story:#?}\n{failure}\nreplay: EXECUTOR_SEEDS={seed} cargo test -p simulator --test executor"
    );
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Violation {
            invariant,
            detail: told,
        } = &self.violation;
        write!(
            formatter,
            "{}\n{invariant} does not hold: {told}",
            self.told.join("\n")
        )
    }
}
