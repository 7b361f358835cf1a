//! Builds the status messages of a move: what it is doing, how it has ended, and how to recover when it is blocked.

use domain_spec::value::moment::Moment;

use super::abort::ABORTED;
use super::{MoveRecord, Phase};
use crate::observation::{Member, MemberStatus};
use crate::report::Finding;
use crate::store::history::{Author, Event, EventKind};
use crate::view::FleetView;
use crate::volume_copy::VolumeCopy;

impl MoveRecord {
    /// Describes the current phase as a sentence without a full stop.
    pub fn activity(&self) -> String {
        if let Some(restore) = &self.restore {
            return restore.activity(self);
        }
        let (
            unit,
            VolumeCopy {
                from, to, rounds, ..
            },
        ) = (&self.unit, &self.copy);
        match self.phase {
            Phase::Copying => format!(
                "Copying the data of {unit} from {from} to {to} while it runs (round {})",
                rounds + 1
            ),
            Phase::Switching => {
                format!("Stopping {unit} on {from}, and copying the last changes to {to}")
            }
            Phase::Committed => format!("Switching {unit} to its volumes on {to}"),
            Phase::Starting => format!("Starting {unit} on {to}"),
            Phase::RollingBack => {
                format!("Keeping {unit} on {from}, because its move has not finished")
            }
            Phase::CleaningUp => {
                format!("Deleting what the move of {unit} has left on {from} and {to}")
            }
        }
    }

    /// Returns the status problem for an app that the move may have stopped.
    pub fn finding(&self, app: &str, view: &FleetView<'_>) -> Finding {
        let what = match &self.restore {
            Some(restore) if restore.is_failover => "is failing over",
            Some(_) => "gets other data",
            None => "is being moved",
        };
        self.describe(format!("App {app} {what}. {}", self.activity()), view)
    }

    /// Returns a status note, if the move doesn't affect its apps now.
    pub fn note(&self, view: &FleetView<'_>) -> Option<Finding> {
        (!self.owns_apps()).then(|| self.describe(self.activity(), view))
    }

    fn describe(&self, summary: String, view: &FleetView<'_>) -> Finding {
        let noun = self.noun();
        let mut help = match self.run {
            _ if view.fleet.agent().is_none() && self.phase == Phase::CleaningUp => format!(
                "{} has begun the {noun}. If that process has ended, `homelabctl move {} --abort` finishes the clean-up.",
                self.by,
                self.unit.argument()
            ),
            _ if view.fleet.agent().is_none() => {
                let command = if self.owns_apps() {
                    "tofu apply".to_owned()
                } else {
                    format!("homelabctl move {} --abort", self.unit.argument())
                };
                format!(
                    "{} has begun the {noun}. If that process has ended, run `{command}`.",
                    self.by
                )
            }
            Some(_) => format!(
                "{} has begun the {noun}. If that process has ended, the agent continues within two minutes.",
                self.by
            ),
            None if self.owns_apps() => format!(
                "The agent continues the {noun}. `homelabctl move` and `tofu apply` continue it too."
            ),
            None if self.phase == Phase::CleaningUp => {
                "The agent finishes the clean-up.".to_owned()
            }
            None => format!("The agent continues the {noun}."),
        };
        if self.obstacle.is_some() && self.owns_apps() {
            let way_out = self.way_out(view.members);
            // The move can't continue if its member was removed, so show only the recovery advice.
            help = if self.check_home(view.members).is_err() {
                way_out
            } else {
                format!("{help} {way_out}")
            };
        }
        Finding {
            reason: self.obstacle.clone().or(self.error.clone()),
            ..Finding::new(summary, help).since(self.since)
        }
    }

    /// Returns recovery advice for a move that is blocked while its apps are stopped.
    fn way_out(&self, members: &[Member]) -> String {
        let status = |name: &str| {
            members
                .iter()
                .find(|one| one.name == name)
                .map(|one| one.status)
        };
        let is_offline = |name: &str| status(name) == Some(MemberStatus::Offline);
        let bring_back = |name: &str| {
            format!(
                "Bring {name} back. If it is lost for good, remove it from the cluster by force."
            )
        };
        let unit = self.unit.argument();
        let abort = format!("`homelabctl move {unit} --abort`");
        let way_back = self
            .committed_copy()
            .filter(|copy| copy.from.is_empty() || status(&copy.from).is_some());
        let VolumeCopy { from, to, .. } = &self.copy;
        if self.is_leaving()
            && !self.abandons()
            && is_offline(from)
            && status(to) == Some(MemberStatus::Online)
        {
            return format!(
                "Bring {from} back. If it stays off, run `homelabctl fence-confirm {from}`, and the {} continues without it.",
                self.noun()
            );
        }
        match way_back {
            Some(VolumeCopy { from, .. }) if is_offline(&from) && !self.abandons() => {
                bring_back(&from)
            }
            Some(VolumeCopy { from, to, .. }) if is_offline(&to) && !is_offline(&from) => format!(
                "Bring {to} back. If it stays off, run `homelabctl fence-confirm {to}`, and then {abort} to return to the data on {from}."
            ),
            Some(VolumeCopy { from, .. }) if !is_offline(&from) => format!(
                "To return to the data from before the {}, run {abort}.",
                self.noun()
            ),
            _ if is_offline(self.home()) => bring_back(self.home()),
            _ => format!(
                "To use other data, choose it with `homelabctl snapshots {unit}`, and run `homelabctl restore {unit} ID`."
            ),
        }
    }

    /// Returns the event for the history, once the clean-up begins. `print` formats a time.
    pub fn event(&self, at: Moment, print: fn(Moment) -> String) -> Event {
        let VolumeCopy { from, to, .. } = &self.copy;
        let (kind, text) = match &self.error {
            None if self.abandons() => (
                EventKind::Failover,
                format!("has failed over from {from} to {to}"),
            ),
            None if self.restore.is_some() => (EventKind::Restore, "was restored".to_owned()),
            None => (EventKind::Move, format!("has moved from {from} to {to}")),
            Some(error) if error == ABORTED => (
                EventKind::Restore,
                "has returned to its earlier data".to_owned(),
            ),
            Some(_) if self.restore.is_some() => (
                EventKind::Failure,
                format!("the {} has failed", self.noun()),
            ),
            Some(_) if from == to => (EventKind::Move, "was unlocked".to_owned()),
            Some(_) => (
                EventKind::Failure,
                format!("could not move between {from} and {to}"),
            ),
        };
        let author = Author {
            name: self.by.clone(),
            at,
        };
        let event = author
            .event(kind, self.unit.to_string(), text)
            .because(self.error.as_ref().unwrap_or(&self.reason));
        Event {
            reason: self.loss(print).or(event.reason),
            ..event
        }
    }
}
