//! The language of stories. An event is `wait SECONDS`, `at POINT` or `FAULT [MEMBERS] [SECONDS]`.
//!
//! `home` is the workload's member, `+1` the next member, `+1+2` the next two, and `it` the agent at the last point.

use std::fmt;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::world::{Millis, SECOND};

#[derive(Debug, Clone)]
pub(crate) struct Story {
    /// Chooses all delays and losses. With an odd seed, all generations have one MAC address.
    pub(crate) seed: u64,
    /// If the story has a `join`, only three of them are members at first.
    pub(crate) machines: usize,
    pub(crate) events: Vec<String>,
}

#[derive(Debug, Clone)]
pub(crate) enum Event {
    Wait(Millis),
    /// Waits for a point, for at most a minute.
    At(Point),
    Fault(Fault, Target, Millis),
}

#[derive(Debug, Clone)]
pub(crate) enum Target {
    /// Members, counted from `home`.
    Members(Vec<usize>),
    It,
}

/// What is about to happen, or has just happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Point {
    Open,
    Claim,
    Arm,
    Disarm,
    Wrote,
    Hook,
    Unhook,
    Lock,
    Fence,
    Fenced,
    Proven,
    Committed,
    Start,
    Started,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Fault {
    /// Cuts the members off from all others.
    Cable,
    /// Cuts only their connections to Incus.
    Incus,
    /// Cuts only their agents' frames.
    Frames,
    /// The others don't hear their agents.
    Mute,
    /// Their newest agents miss the beats of `home`.
    Deaf,
    /// Frames to them take up to 20 s.
    Late,
    /// The LAN loses, delays and duplicates frames.
    Lossy,
    /// Ends all faults of the LAN, except `incus`.
    Heal,
    /// All requests to Incus may take long.
    Slow,
    /// Incus lists them as offline, although they reach the database.
    NoHeartbeat,
    /// The agent's next change takes effect this much later.
    LateWrite,
    /// The next start of a workload reaches its member this much later.
    LateStart,
    Power,
    Pause,
    /// One of the agent's two sequences of requests waits, while its beats go on.
    Stall,
    Crash,
    /// Starts a second agent, and ends the first one after this time.
    Upgrade,
    CardStall,
    CardLoss,
    /// The card loses some commands and answers.
    CardNoise,
    /// An administrator flushes nftables.
    Flush,
    Hold,
    /// Turns the automatic failover off.
    Manual,
    NoCopies,
    Join,
    /// A person releases the leases, if they can truthfully guarantee what that requires.
    Release,
    Move,
    Rollout,
    /// A person starts all workloads of the member, also abandoned ones.
    Start,
    /// The member becomes the database leader.
    Lead,
    /// Only this member's agents fail over.
    Act,
    /// The agents poll even a holder that they hear.
    Suspect,
    /// `home` becomes the member that has the workload now.
    Follow,
}

impl Story {
    pub(crate) fn new(seed: u64, machines: usize, text: &str) -> Self {
        Self {
            seed,
            machines,
            events: split(text).collect(),
        }
    }
}

pub(crate) fn split(text: &str) -> impl Iterator<Item = String> {
    text.split(',').map(|event| event.trim().to_owned())
}

impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seed, machines, events) = (self.seed, self.machines, self.events.join(", "));
        write!(f, "Story::new({seed}, {machines}, {events:?})")
    }
}

impl Event {
    pub(crate) fn parse(text: &str) -> Self {
        let words = Vec::from_iter(text.split(' '));
        let seconds = words.last().filter(|word| !word.starts_with('+'));
        let seconds = seconds.and_then(|word| word.parse::<f64>().ok());
        let time = (seconds.unwrap_or_default() * SECOND as f64) as Millis;
        let target = match words.get(1) {
            Some(&"it") => Target::It,
            Some(word) if word.starts_with('+') => {
                let offsets = word[1..].split('+').map(|one| one.parse().expect(text));
                Target::Members(offsets.collect())
            }
            _ => Target::Members(vec![0]),
        };
        match words[0] {
            "wait" => Self::Wait(time),
            "at" => Self::At(named(words[1])),
            fault => Self::Fault(named(fault), target, time),
        }
    }
}

fn named<T: DeserializeOwned>(word: &str) -> T {
    serde_json::from_value(word.into()).expect("a known word")
}
