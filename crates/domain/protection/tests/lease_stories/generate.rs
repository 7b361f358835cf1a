//! Generates a story from a seed. Purely random faults seldom meet the narrow moments, so most stories alter and mix the
//! named cases.

use fastrand::Rng;

use crate::cases::RULES;
use crate::story::{Story, split};

/// The design excludes a flush between a member's last contact and its failover, so no random story has one.
const FAULTS: &str = "cable, cable, incus, frames, mute, deaf, late, lossy, heal, slow, no-heartbeat, late-write, late-start, \
    power, power, pause, stall, crash, upgrade, card-stall, card-loss, card-noise, hold, manual, no-copies, join, release, move, \
    rollout, rollout, start, lead, suspect, follow";

const TARGETS: &str = "home, home, home, home, it, it, +1, +2, +1+2, +3+4, +1+2+3, +0+1";

const POINTS: &str = "open, claim, arm, disarm, wrote, hook, unhook, lock, fence, fenced, proven, committed, start, started";

/// Further beginnings, in which `?` is a random fault.
const PATTERNS: [&str; 12] = [
    "hold 3, at disarm, ?, at arm, ?, wait 8, cable home 50",
    "manual 4, at unhook, ?, at arm, ?, wait 8, power home 20, at started, wait 15, start home",
    "?, manual 300, at disarm, ?, at unhook, ?, rollout, ?",
    "power home 0, at started, ?, rollout, manual 300",
    "rollout, at hook, ?, at arm, ?, cable home 50",
    "power home 0, at claim, ?, at arm, ?, cable home 50",
    "cable home 70, at lock, ?, at fenced, ?, heal, at claim, ?, cable home 40",
    "cable home 70, at proven, ?, ?, wait 5, heal",
    "move +1, ?, at started, move home, ?, at started, cable home 50",
    "stall home 70, move +1, at started, wait 12, move home, at started, wait 12, cable home 50",
    "lead home, hold 4, at wrote, wait 1, incus home 70, at started, ?, power home 0, wait 12, start home",
    "join, ?, at disarm, ?, at arm, incus home 70, deaf +1+2 70, suspect 70",
];

pub(crate) fn story(seed: u64) -> Story {
    let mut rng = Rng::with_seed(!seed);
    let (mut machines, mut events) = ([3, 5][rng.usize(..2)], Vec::new());
    for _ in 0..=rng.usize(..2) {
        let rule = &RULES[rng.usize(..RULES.len())];
        let (text, extras) = match rng.u8(..5) {
            0 | 1 if !rule.story.contains("flush") => {
                machines = machines.max(rule.machines);
                (rule.story, rng.usize(..4))
            }
            2 | 3 => (PATTERNS[rng.usize(..PATTERNS.len())], rng.usize(..3)),
            _ => ("?", rng.usize(4..14)),
        };
        let mut part = Vec::from_iter(split(text).map(|event| vary(&event, &mut rng)));
        for _ in 0..extras {
            part.insert(rng.usize(..=part.len()), event(&mut rng));
        }
        if !events.is_empty() {
            events.extend([format!("wait {}", rng.u8(5..50)), "follow".to_owned()]);
        }
        events.extend(part);
    }
    Story {
        seed,
        machines,
        events,
    }
}

fn pick(list: &str, rng: &mut Rng) -> String {
    let mut all = Vec::from_iter(split(list));
    all.swap_remove(rng.usize(..all.len()))
}

fn seconds(rng: &mut Rng) -> f64 {
    [4.0, 25.0, 70.0][rng.usize(..3)] * rng.f64()
}

fn fault(rng: &mut Rng) -> String {
    format!(
        "{} {} {:.1}",
        pick(FAULTS, rng),
        pick(TARGETS, rng),
        seconds(rng)
    )
}

fn event(rng: &mut Rng) -> String {
    match rng.u8(..8) {
        0 => format!("at {}", pick(POINTS, rng)),
        1 | 2 => format!("wait {:.1}", seconds(rng) / 2.0),
        3 => "cable home 30".to_owned(),
        _ => fault(rng),
    }
}

fn vary(event: &str, rng: &mut Rng) -> String {
    let timed = event
        .rsplit_once(' ')
        .filter(|(_, last)| !last.starts_with('+'));
    match timed.and_then(|(start, last)| Some((start, last.parse::<f64>().ok()?))) {
        Some((start, time)) => format!("{start} {:.1}", time * (0.85 + 0.3 * rng.f64())),
        None if event == "?" => fault(rng),
        None => event.to_owned(),
    }
}
