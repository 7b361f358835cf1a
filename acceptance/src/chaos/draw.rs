//! Draws the events of a run from a seed. The kinds come from shuffled decks, so that half an hour has them all.
//!
//! Events come in bursts about one unit. The calm between two bursts lets the agent make copies and backups.

use fastrand::Rng;

use super::event::{Change, Event, Fault, Mishap, Place, PointKind, Timed};
use super::fleet::Unit;

const FAULTS: [Fault; 9] = [
    Fault::PowerCut,
    Fault::Blackout,
    Fault::PulledCable,
    Fault::Failover,
    Fault::Failover,
    Fault::Removal,
    Fault::PausedDaemon,
    Fault::PausedAgent,
    Fault::FullPool,
];

const OPERATIONS: [fn(&mut Rng, Place) -> Event; 13] = [
    |rng, _| Event::Apply(Change::Web, interruption(rng)),
    |rng, to| Event::Apply(Change::Environment(to.unit), interruption(rng)),
    |rng, to| Event::Apply(Change::Member(to.unit, to), interruption(rng)),
    |rng, to| Event::Move(to.unit, to, mishap(rng)),
    |rng, to| Event::Move(to.unit, to, mishap(rng)),
    |rng, to| Event::Move(to.unit, to, Some(Mishap::Killed(delay(rng)))),
    |rng, to| Event::Restore(to.unit, PointKind::Copy, mishap(rng)),
    |rng, to| {
        Event::Restore(
            to.unit,
            pick(rng, &[PointKind::Upgrade, PointKind::Rescue]),
            mishap(rng),
        )
    },
    |rng, _| Event::Restore(Unit::Db, PointKind::Backup, mishap(rng)),
    |rng, _| Event::Backup(mishap(rng)),
    |rng, _| Event::PushImage {
        is_broken: rng.u8(..3) == 0,
    },
    |rng, _| Event::RebootAll(mishap(rng)),
    |rng, to| Event::Hold {
        unit: to.unit,
        seconds: rng.u64(20..90),
    },
];

/// Returns the events of the first `seconds`, in their order.
pub(super) fn events(seed: u64, seconds: u64) -> Vec<Timed> {
    let rng = &mut Rng::with_seed(seed);
    let (mut faults, mut operations, mut events) = (Vec::new(), Vec::new(), Vec::new());
    let mut start = 0;
    while start < seconds {
        let mut add = |after, event| {
            events.push(Timed {
                second: start + after,
                event,
            })
        };
        let unit = pick(rng, &Unit::ALL);
        let (home, away) = (
            Place { unit, offset: 0 },
            Place {
                unit,
                offset: rng.usize(1..3),
            },
        );
        for _ in 0..4 {
            let (after, event) = (
                rng.u64(..50),
                deal(rng, &mut operations, &OPERATIONS)(rng, away),
            );
            // A reboot begins only while nothing else runs.
            let is_first = matches!(event, Event::RebootAll(_));
            add(if is_first { 0 } else { after }, event);
            if let Event::Move(_, _, Some(Mishap::Killed(millis))) = event {
                add(after + millis / 1000 + rng.u64(1..20), Event::Abort(unit));
            }
        }
        let fault = deal(rng, &mut faults, &FAULTS);
        let place = if fault == Fault::Failover {
            home
        } else {
            pick(rng, &[home, away])
        };
        add(
            rng.u64(20..60),
            Event::Fault {
                fault,
                place,
                seconds: rng.u64(15..60),
            },
        );
        let length = rng.u64(160..200);
        add(length - 30, Event::FollowStatus);
        start += length;
    }
    events.retain(|timed| timed.second < seconds);
    events.sort_by_key(|timed| timed.second);
    events
}

fn deal<T: Copy>(rng: &mut Rng, deck: &mut Vec<T>, cards: &[T]) -> T {
    if deck.is_empty() {
        deck.extend(cards);
    }
    deck.swap_remove(rng.usize(..deck.len()))
}

fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}

fn delay(rng: &mut Rng) -> u64 {
    rng.u64(1_000..20_000)
}

/// Draws what happens to an apply. Its clock stays right, because libfaketime can't change that of a Go program.
fn interruption(rng: &mut Rng) -> Option<Mishap> {
    let after = delay(rng);
    let mishap = pick(
        rng,
        &[
            Mishap::Killed(after),
            Mishap::CtrlC(after),
            Mishap::Paused(after),
        ],
    );
    rng.bool().then_some(mishap)
}

fn mishap(rng: &mut Rng) -> Option<Mishap> {
    if rng.u8(..3) == 0 {
        return Some(Mishap::WrongClock {
            minutes: pick(rng, &[-60, -5, 5, 60]),
        });
    }
    interruption(rng)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seed_decides_the_events() {
        assert_eq!(events(1, 1800), events(1, 1800));
        assert_ne!(events(1, 1800), events(2, 1800));
    }

    #[test]
    fn half_an_hour_has_every_operation_and_every_fault() {
        let operations = [
            "Apply",
            "Move",
            "Abort",
            "Restore",
            "Backup(",
            "PushImage",
            "RebootAll",
            "Hold",
        ];
        let faults = FAULTS.map(|fault| format!("{fault:?}"));
        for seed in 0..100 {
            let drawn = format!("{:?}", events(seed, 1800));
            for kind in faults.iter().map(String::as_str).chain(operations) {
                assert!(drawn.contains(kind), "seed {seed} lacks {kind}");
            }
        }
    }
}
