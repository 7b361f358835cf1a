//! Predicts what the failure of one member means for each workload and for the cluster's database.

use core::fmt;
use std::collections::BTreeSet;

use domain_fleet::member::quorum::{Voter, has_quorum};
use domain_fleet::observation::{MemberStatus, Status, Workload};
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::report::in_seconds;
use domain_fleet::store::{AppRecord, fence};
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_spec::app::Strategy;
use domain_workloads::rollout::{Inputs, placement};

use crate::failover;
use crate::readiness::Readiness;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outlook {
    /// Whether the database still has a quorum. Without one, Incus accepts no changes.
    pub keeps_quorum: bool,
    /// The app, the instance name and the fate of each workload.
    pub workloads: Vec<(String, String, Fate)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fate {
    /// The workload is on this other member.
    Stays(String),
    /// The workload belongs to a per-node app.
    StopsWithMember,
    Restarts(String),
    RestartsWhenFenced(String),
    /// The workload restarts on `to`, from a copy of this `age`.
    FailsOver {
        to: String,
        age: String,
        is_confirmed: bool,
        readiness: Readiness,
    },
    /// The workload waits for its member, for this reason.
    Waits(String),
}

impl Fate {
    /// Whether the workload restarts only after `homelabctl fence-confirm`.
    pub(super) fn needs_confirmation(&self) -> bool {
        match self {
            Self::RestartsWhenFenced(_) => true,
            Self::FailsOver { is_confirmed, .. } => !is_confirmed && !self.is_automatic_failover(),
            _ => false,
        }
    }

    pub(super) fn is_automatic_failover(&self) -> bool {
        matches!(
            self,
            Self::FailsOver {
                readiness: Readiness::Automatic,
                ..
            }
        )
    }
}

impl fmt::Display for Fate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stays(member) => write!(formatter, "stays on {member}"),
            Self::StopsWithMember => formatter.write_str("stops with its member"),
            Self::Restarts(member) => write!(formatter, "restarts on {member}"),
            Self::RestartsWhenFenced(member) => write!(
                formatter,
                "restarts on {member} after `homelabctl fence-confirm`"
            ),
            Self::FailsOver {
                to,
                age,
                is_confirmed,
                readiness,
            } => {
                let by_hand = " after `homelabctl fence-confirm`";
                let (how, condition, why) = match readiness {
                    _ if *is_confirmed => ("", "", String::new()),
                    Readiness::Automatic => (" automatically", "", String::new()),
                    Readiness::Manual => ("", by_hand, String::new()),
                    Readiness::Blocked(reason) => (
                        "",
                        by_hand,
                        format!("; not automatically, because {reason}"),
                    ),
                };
                write!(
                    formatter,
                    "restarts{how} on {to} from a copy that is {age} old{condition}, without the changes since{why}"
                )
            }
            Self::Waits(reason) => write!(formatter, "waits: {reason}"),
        }
    }
}

impl Outlook {
    /// Returns the outlook if `member` has failed, or fails now.
    pub fn of(view: &FleetView<'_>, member: &str) -> Self {
        Self {
            keeps_quorum: keeps_quorum(view, member),
            workloads: view
                .apps
                .keys()
                .flat_map(|app| Self::of_app(view, app, member))
                .collect(),
        }
    }

    pub(super) fn of_app(
        view: &FleetView<'_>,
        app: &str,
        member: &str,
    ) -> Vec<(String, String, Fate)> {
        let record = view
            .fleet
            .apps
            .get(app)
            .filter(|record| !record.is_destroyed());
        let (Some(record), Some(spec), Some(observation)) =
            (record, record.and_then(AppRecord::spec), view.apps.get(app))
        else {
            return Vec::new();
        };
        let mut after = observation.clone();
        for failed in after.members.iter_mut().filter(|one| one.name == member) {
            failed.status = MemberStatus::Offline;
            after.architecture = Some(failed.architecture.clone());
        }
        let mut fates = Vec::new();
        for (index, workload) in observation.workloads.iter().enumerate() {
            let is_replaced = || {
                observation
                    .workloads
                    .iter()
                    .any(|one| one.place == workload.place && one.generation > workload.generation)
            };
            let fate = match &workload.member {
                Some(other) if other != member => Fate::Stays(other.clone()),
                _ if is_replaced() => continue,
                _ if record.stopped().is_some() && spec.strategy() == Strategy::BlueGreen => {
                    Fate::Waits("the app is stopped".to_owned())
                }
                _ => fate(
                    view,
                    &Inputs::new(spec, &after, &record.rollout_record, view.now),
                    workload,
                ),
            };
            // Count the workload on its new member, so that the next replica is placed as it would be in a real
            // failure.
            if let Fate::Restarts(to) | Fate::RestartsWhenFenced(to) = &fate {
                let moved = &mut after.workloads[index];
                (moved.member, moved.status) = (Some(to.clone()), Status::Running);
            }
            fates.push((app.to_owned(), workload.name.clone(), fate));
        }
        fates
    }
}

fn keeps_quorum(view: &FleetView<'_>, failed: &str) -> bool {
    let voters = view.members.iter().map(|one| Voter {
        votes: view.voters.contains(&one.name),
        online: one.name != failed && one.status != MemberStatus::Offline,
    });
    has_quorum(&voters.collect::<Vec<_>>())
}

fn fate(view: &FleetView<'_>, inputs: &Inputs<'_>, workload: &Workload) -> Fate {
    let (spec, home) = (inputs.spec, workload.member.as_deref().unwrap_or_default());
    if workload.place.machine().is_some() {
        return Fate::StopsWithMember;
    }
    let is_stateless = spec.strategy() == Strategy::BlueGreen && spec.stack.is_none();
    let unit = Unit::of(spec);
    let copy = view
        .fleet
        .standby(&unit)
        .map(|_| failover::copy(view, &unit, home));
    let destination = if let Some(copy) = &copy {
        copy.clone().map(|point| point.member.clone())
    } else if is_stateless {
        let chosen = placement::choose(inputs, &workload.place).ok().flatten();
        chosen.ok_or_else(|| "its `placement` allows no other member that is online".to_owned())
    } else if let Some(stack) = &spec.stack {
        super::stack::destination(view, stack, home, &BTreeSet::new())
    } else {
        placement::recovery_destination(inputs, workload)
    };
    let (kind, target) = if copy.is_some() || spec.stack.is_some() {
        (Kind::Failover, Target::Unit(&unit))
    } else {
        (Kind::Repair, Target::App(&spec.name))
    };
    let blocker = operation::blocker(view.fleet, kind, &[target], view.now);
    // Report the data loss of a later failover now. A `fence-confirm` given now still counts once the obstacle is gone.
    let later = copy
        .as_ref()
        .and(failover::newest_copy(view.fleet, &unit, home));
    let waits = |reason: &str| {
        Fate::Waits(match later {
            Some(point) => format!(
                "{reason}. A later failover would use a copy that is {} old, without the changes since",
                in_seconds(view.now, point.at)
            ),
            None => reason.to_owned(),
        })
    };
    match destination {
        Err(reason) => waits(&reason),
        Ok(_) if !keeps_quorum(view, home) => waits("the cluster has no quorum without the member"),
        Ok(_) if view.fleet.agent().is_none() => waits("the fleet has no agent"),
        Ok(_)
            if view
                .fleet
                .agent()
                .and_then(|(_, agent)| agent.spec()?.primary.as_deref())
                == Some(home) =>
        {
            waits("only the agent on that member may act")
        }
        Ok(_) if blocker.as_ref().is_some_and(|one| one.is_hold()) => waits("the app is on hold"),
        Ok(_) if let Some(blocker) = blocker => waits(&format!("{blocker} is in the way")),
        Ok(to) if let Some(Ok(point)) = copy => Fate::FailsOver {
            to,
            age: in_seconds(view.now, point.at),
            is_confirmed: fence::is_confirmed(view, home),
            readiness: Readiness::of(view, &unit),
        },
        Ok(to) if is_stateless || super::fence(view, home).is_some() => Fate::Restarts(to),
        Ok(to) => Fate::RestartsWhenFenced(to),
    }
}
