//! Keeps the outcomes of a self-test, chooses the members of each check, and writes the report.

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::observation::{Member, MemberStatus};
use domain_fleet::report::{Finding, Report};
use domain_spec::app::Extension;
use domain_spec::value::url::redact_logins;

use super::{Check, Outcome};

/// The features that the self-test never tries, because they would disturb the cluster or need something from the user.
const NEVER_TRIED: &str = "the agent, a failover, a backup, a NAS, a virtual machine, and an app with its own address on the LAN";

/// The member on which a check runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    /// The member's position among all members, which numbers its apps.
    pub index: usize,
    pub member: String,
}

/// The outcome of each check on each member.
#[derive(Debug, Clone)]
pub struct Results {
    pub members: Vec<String>,
    outcomes: BTreeMap<(Check, usize), Outcome>,
}

impl Results {
    /// Records the checks that this cluster can't run, or refuses the whole self-test. On a standalone server,
    /// `members` is empty and `names` holds only the server's name.
    pub fn new(names: Vec<String>, members: &[Member], facts: &Facts) -> Result<Self, String> {
        if facts.server.is_restricted {
            return Err("the command creates a project, which a restricted certificate may not do. Use an administrator's certificate".to_owned());
        }
        if let Some(offline) = members
            .iter()
            .find(|one| one.status == MemberStatus::Offline)
        {
            return Err(format!(
                "{} is offline. Incus deletes no image and no bridge meanwhile, so the command couldn't clean up. Start or remove that member first",
                offline.name
            ));
        }
        let lacks = |extension: Extension| {
            (!facts.server.extensions.contains(extension.name))
                .then(|| format!("that needs Incus {} or newer", extension.since))
        };
        let of_cluster = |check| match check {
            _ if lacks(Extension::OCI_PROCESS).is_some() => Some(format!(
                "Incus {} can't run OCI images",
                facts.server.version
            )),
            Check::Isolation | Check::PrivateNetwork => lacks(Extension::PORT_FORWARD),
            _ => None,
        };
        let mut outcomes = BTreeMap::new();
        for (index, name) in names.iter().enumerate() {
            let member = members.iter().find(|one| one.name == *name);
            let of_member = member.and_then(|one| match one.status {
                MemberStatus::Online => None,
                MemberStatus::Evacuated => Some(format!("{name} is evacuated")),
                MemberStatus::Offline | MemberStatus::Other => {
                    Some(format!("{name} takes no new workloads"))
                }
            });
            for check in Check::ALL {
                let reason = of_member.clone().or_else(|| of_cluster(check));
                outcomes.extend(reason.map(|reason| ((check, index), Outcome::NotTried(reason))));
            }
        }
        Ok(Self {
            members: names,
            outcomes,
        })
    }

    /// Whether any check has no outcome yet.
    pub fn has_work(&self) -> bool {
        self.outcomes.len() < Check::ALL.len() * self.members.len()
    }

    /// Returns the members that can try `check`, and records why the others can't.
    pub fn begin(&mut self, check: Check) -> Vec<Subject> {
        let mut ready = Vec::new();
        for (index, member) in self.members.clone().into_iter().enumerate() {
            if self.outcome(check, index).is_some() {
                continue;
            }
            let mut earlier = check.prerequisites().iter();
            let obstacle = earlier.find_map(|one| match self.outcome(*one, index)? {
                Outcome::Passed => None,
                Outcome::Failed { .. } => {
                    Some(format!("the check \"{}\" has failed there", one.name()))
                }
                Outcome::NotTried(reason) => Some(reason.clone()),
            });
            match obstacle.or_else(|| self.bridge_obstacle(check)) {
                Some(reason) => self.record(check, index, Outcome::NotTried(reason)),
                None => ready.push(Subject { index, member }),
            }
        }
        if let (Check::Copy | Check::Move, [only]) = (check, &ready[..]) {
            let reason = "that needs a second member with a working volume".to_owned();
            self.record(check, only.index, Outcome::NotTried(reason));
            return Vec::new();
        }
        ready
    }

    /// Returns why a check that needs a bridge can't run. Every member must be able to create and remove the bridge.
    fn bridge_obstacle(&self, check: Check) -> Option<String> {
        let (&(failed, index), _) = self.outcomes.iter().find(|((earlier, _), outcome)| {
            matches!(
                (earlier, outcome),
                (Check::Space | Check::Hooks, Outcome::Failed { .. })
            )
        })?;
        matches!(check, Check::Isolation | Check::PrivateNetwork).then(|| {
            format!(
                "that needs a bridge on every member, and the check \"{}\" has failed on {}",
                failed.name(),
                self.members[index]
            )
        })
    }

    pub fn record(&mut self, check: Check, index: usize, outcome: Outcome) {
        self.outcomes.insert((check, index), outcome);
    }

    pub fn outcome(&self, check: Check, index: usize) -> Option<&Outcome> {
        self.outcomes.get(&(check, index))
    }

    /// Returns a problem for each cause of a failure, and notes about all that was not tried.
    pub fn report(&self) -> Report {
        let mut report = Report::default();
        let mut groups = Vec::<(&Outcome, Vec<&str>, Vec<&str>, Check)>::new();
        for ((check, index), outcome) in &self.outcomes {
            let member = self.members[*index].as_str();
            match groups.iter_mut().find(|(other, ..)| *other == outcome) {
                Some((_, checks, members, _)) => {
                    checks.extend((!checks.contains(&check.name())).then_some(check.name()));
                    members.extend((!members.contains(&member)).then_some(member));
                }
                None => groups.push((outcome, vec![check.name()], vec![member], *check)),
            }
        }
        for (outcome, checks, members, first) in groups {
            let what = format!("on {}: {}", members.join(", "), checks.join(", "));
            match outcome {
                Outcome::Passed => {}
                Outcome::Failed { cause, help } => report.problems.push(Finding {
                    reason: Some(redact_logins(cause)),
                    ..Finding::new(
                        format!("Failed {what}"),
                        help.as_deref().unwrap_or(first.help()),
                    )
                }),
                Outcome::NotTried(reason) => report.notes.push(Finding {
                    reason: Some(reason.clone()),
                    ..Finding::new(format!("Not tried {what}"), "")
                }),
            }
        }
        report
            .notes
            .push(Finding::new(format!("Never tried: {NEVER_TRIED}"), ""));
        report
    }
}
