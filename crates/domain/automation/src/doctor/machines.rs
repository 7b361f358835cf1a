//! Checks each machine: whether it answers, its clock, and the updates and recovery keys of IncusOS.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::report::{Finding, Report, in_seconds};
use domain_spec::value::moment::Moment;

use super::Observation;
use crate::reboot::OsUpdate;
use crate::usage::Fill;

/// Incus warns at the same difference between two members.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub struct Machine {
    pub name: String,
    pub incus_version: String,
    pub clock: Option<ClockReading>,
    pub pools: BTreeMap<String, Fill>,
    pub incusos: Option<IncusOs>,
}

/// The time in a machine's response, and this computer's time around the request.
#[derive(Debug, Clone, Copy)]
pub struct ClockReading {
    pub sent: Moment,
    pub shown: Moment,
    pub received: Moment,
}

#[derive(Debug)]
pub struct IncusOs {
    pub update: OsUpdate,
    pub are_keys_saved: bool,
}

impl ClockReading {
    /// Describes the clock skew, if it is too large even after allowing for the request's latency.
    fn skew(self) -> Option<String> {
        if self.shown.since(self.received) > MAX_CLOCK_SKEW {
            return Some(format!(
                "{} ahead of",
                in_seconds(self.shown, self.received)
            ));
        }
        (self.sent.since(self.shown) > MAX_CLOCK_SKEW)
            .then(|| format!("{} behind", in_seconds(self.sent, self.shown)))
    }
}

pub(super) fn check(observation: &Observation, facts: &Facts, report: &mut Report) {
    if facts.server.is_restricted {
        report.notes.push(Finding::new(
            "A restricted certificate can't check the members",
            "Ask an administrator to run `homelabctl doctor`.",
        ));
    }
    for (name, error) in &observation.unreadable {
        report.problems.push(Finding {
            reason: Some(error.clone()),
            ..Finding::new(
                format!("Member {name} could not be checked"),
                "Check its power and its network, and run `homelabctl doctor` again.",
            )
        });
    }
    for machine @ Machine { name, .. } in &observation.machines {
        if let Some(skew) = machine.clock.and_then(ClockReading::skew) {
            report.problems.push(Finding::new(
                format!("The clock of {name} is {skew} this computer"),
                "Run `timedatectl set-ntp true` on the machine with the wrong time. On IncusOS, check `os.time.ntp_servers` of the member.",
            ));
        }
        if let Some(version) = machine
            .incusos
            .as_ref()
            .and_then(|os| os.update.failed_version())
        {
            report.problems.push(Finding::new(
                format!("Member {name} could not boot IncusOS {version}"),
                format!("It runs the previous image, and gets no updates of Incus. When a newer IncusOS is out, run `homelabctl reboot {name}` before you reboot the others."),
            ));
        }
    }
    let unsaved = observation
        .machines
        .iter()
        .filter(|one| one.incusos.as_ref().is_some_and(|os| !os.are_keys_saved));
    let unsaved = Vec::from_iter(unsaved.map(|one| one.name.as_str()));
    if !unsaved.is_empty() {
        report.problems.push(Finding::new(
            format!("The recovery keys of {} are not saved", unsaved.join(", ")),
            "After a firmware reset or with a new board, only these keys open the disk. Run `homelabctl recovery-keys`. It encrypts them with a key of age, as \"Recovery keys\" in the guide \"Install IncusOS\" shows.",
        ));
    }
}
