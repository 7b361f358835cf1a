//! Chooses the standby of a unit (an app or a stack), and checks that its volumes can be copied. The standby is the
//! member that gets scheduled copies of the unit's data, so that the unit can fail over to it. A *round* refreshes
//! those copies once.

use core::time::Duration;

use domain_fleet::observation::{Member, MemberStatus, Observation};
use domain_fleet::operation::{self, State, running};
use domain_fleet::site::Site;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_fleet::volume_copy::{DATA_OF, Role, StoredVolume, VolumeCopy};
use domain_spec::app::AppSpec;
use domain_spec::image::supports_architecture;
use domain_spec::protection::Standby;
use domain_spec::value::moment::Moment;

use crate::failover;

/// A unit gets another standby this long after the history has recorded the failure of the old one. That record comes
/// about 50 seconds after a power cut. Counting from the last heartbeat instead would include the time during which the
/// whole site was without power.
const PATIENCE: Duration = Duration::from_secs(90);

/// Where the next round sends its copies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    Member(String),
    /// The standby has been offline for too long. The first of these members that has room replaces it.
    Replacement(Vec<String>),
}

/// A standby that is offline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Absence {
    pub member: String,
    pub remedy: Remedy,
}

/// What the agent does about an [`Absence`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remedy {
    /// The agent chooses another standby at this time. `None` until the history has recorded the member's failure.
    Replace(Option<Moment>),
    /// The agent waits, because the unit's configuration names the standby.
    AwaitNamed,
    /// The agent waits, because no other member could run the unit.
    AwaitOnly,
    /// The agent waits until the unit's own member is online.
    AwaitHome,
    /// The agent waits until the rolling reboot has ended.
    AwaitReboot,
}

impl Absence {
    pub fn is_replaceable(&self, now: Moment) -> bool {
        matches!(self.remedy, Remedy::Replace(Some(at)) if at <= now)
    }

    pub fn reason(&self) -> String {
        format!("the standby {} is offline", self.member)
    }
}

/// Returns where the copies of `unit` go, or why they can go nowhere.
pub fn target(site: &Site, unit: &Unit, standby: &Standby) -> Result<Target, String> {
    let choice = Choice {
        fleet: &site.fleet,
        members: &site.members,
        specs: site.specs().collect(),
        home: &site.home(unit),
        now: site.now,
        unit,
        standby,
    };
    choice.target()
}

/// Returns the offline member that the copies of `unit` wait for.
pub fn absence(view: &FleetView<'_>, unit: &Unit) -> Option<Absence> {
    let standby = view.fleet.standby(unit)?;
    let mut members = view.members.iter();
    members.find(|one| one.status == MemberStatus::Offline)?;
    let specs = view.fleet.specs_of(unit);
    let choice = Choice {
        fleet: view.fleet,
        members: view.members,
        specs: specs
            .filter_map(|spec| Some((spec, view.apps.get(spec.name.as_str())?)))
            .collect(),
        home: failover::home(view, unit)?,
        now: view.now,
        unit,
        standby,
    };
    choice.absence()
}

/// All inputs to the choice of a standby. The agent's scheduling pass and the round of copies both use it, so that they
/// agree.
struct Choice<'a> {
    fleet: &'a Fleet,
    members: &'a [Member],
    specs: Vec<(&'a AppSpec, &'a Observation)>,
    home: &'a str,
    now: Moment,
    unit: &'a Unit,
    standby: &'a Standby,
}

impl Choice<'_> {
    fn target(&self) -> Result<Target, String> {
        if let Some(absence) = self.absence() {
            let names = self.candidates().into_iter().map(|one| one.name.clone());
            return absence
                .is_replaceable(self.now)
                .then(|| Target::Replacement(names.collect()))
                .ok_or_else(|| absence.reason());
        }
        match self
            .current()?
            .or_else(|| self.candidates().first().copied())
        {
            None => Err("no second member is online that could run it".to_owned()),
            Some(one) if !self.is_suitable(one) => Err(format!(
                "the standby {} has another architecture, lacks a device, or is not in an allowed cluster group",
                one.name
            )),
            Some(one) => Ok(Target::Member(one.name.clone())),
        }
    }

    fn absence(&self) -> Option<Absence> {
        let is_only = self.candidates().is_empty();
        let awaited = || self.others(MemberStatus::Offline).find(|_| is_only);
        let member = self.current().ok()?.or_else(awaited);
        let member = member.filter(|one| one.status == MemberStatus::Offline)?;
        let is_home = |one: &Member| one.name == self.home && one.status == MemberStatus::Online;
        let operations = running::on(self.fleet, operation::Target::AllMembers, self.now);
        let mut states = operations.iter().map(|one| one.state);
        let remedy = if self.standby.member.is_some() {
            Remedy::AwaitNamed
        } else if is_only {
            Remedy::AwaitOnly
        } else if !self.members.iter().any(is_home) {
            Remedy::AwaitHome
        } else if states.any(|state| matches!(state, State::RollingReboot | State::MemberReboot)) {
            Remedy::AwaitReboot
        } else {
            let failed_at = self.fleet.failed_at(&member.name);
            Remedy::Replace(failed_at.map(|at| at.plus(PATIENCE)))
        };
        Some(Absence {
            member: member.name.clone(),
            remedy,
        })
    }

    /// Returns the standby that the declaration or the last round has chosen, unless the unit needs a new one.
    fn current(&self) -> Result<Option<&Member>, String> {
        let member = |name: &String| {
            let mut all = self.members.iter();
            all.find(|one| one.name == *name && one.name != self.home)
        };
        let record = self.fleet.data_of(self.unit);
        let last = record.and_then(|record| Some(&record.standby.as_ref()?.copy));
        // Replace an evacuated standby if possible. Nothing can fail over to it, and the user is about to switch it
        // off.
        let is_kept = |one: &&Member| {
            self.is_suitable(one)
                && (one.status != MemberStatus::Evacuated || self.candidates().is_empty())
        };
        Ok(match &self.standby.member {
            Some(name) if name != self.home => {
                Some(member(name).ok_or_else(|| format!("the cluster has no member {name}"))?)
            }
            // The data has moved to the standby, so the two members swap roles.
            Some(_) => last.and_then(|copy| member(&copy.to).or_else(|| member(&copy.from))),
            None => last.and_then(|copy| member(&copy.to)).filter(is_kept),
        })
    }

    /// Returns the members that could become the standby now, the one with the fewest copies first.
    fn candidates(&self) -> Vec<&Member> {
        let copies = |name: &String| {
            let records = self.fleet.data.values();
            let states = records.filter_map(|(_, record)| record.standby.as_ref());
            states.filter(|state| state.copy.to == *name).count()
        };
        let is_leaving = |one: &&Member| {
            let entry = self.fleet.members.get(&one.name);
            entry.is_some_and(|entry| entry.deleted.is_some())
        };
        let online = self.others(MemberStatus::Online);
        let mut all = Vec::from_iter(online.filter(|one| !is_leaving(one)));
        all.sort_by_cached_key(|one| (!one.schedulable, copies(&one.name), one.name.clone()));
        all
    }

    fn others(&self, status: MemberStatus) -> impl Iterator<Item = &Member> {
        let all = self.members.iter();
        all.filter(move |one| {
            one.name != self.home && one.status == status && self.is_suitable(one)
        })
    }

    fn is_suitable(&self, one: &Member) -> bool {
        let source = self.members.iter().find(|member| member.name == self.home);
        source.is_none_or(|source| supports_architecture(&one.architecture, &source.architecture))
            && self.specs.iter().all(|(spec, seen)| {
                !seen.forbidden.contains(&one.name)
                    && spec
                        .group()
                        .is_none_or(|group| one.groups.iter().any(|one| one == group))
            })
    }
}

/// Fails if `volumes` can't be copied.
pub fn check_volumes(site: &Site, unit: &Unit, volumes: &[StoredVolume]) -> Result<(), String> {
    // Refuse if a volume is lost, because new copies would replace the last copy that has its data.
    site.check_complete(unit)?;
    let home = site.home(unit);
    let is_twice = |one: &&StoredVolume| {
        volumes
            .iter()
            .filter(|other| other.name == one.name)
            .count()
            > 1
    };
    if let Some(one) = volumes.iter().find(is_twice) {
        return Err(format!("there are several volumes {}", one.name));
    }
    match volumes.iter().find(|volume| volume.member != home) {
        Some(one) => Err(format!(
            "volume {} is not a local volume of {home}",
            one.name
        )),
        None => Ok(()),
    }
}

/// Whether the unit has copies that don't belong to `set`.
pub fn has_other_sets(site: &Site, set: &VolumeCopy) -> bool {
    site.volumes.iter().any(|volume| {
        volume.config.get(DATA_OF) == Some(&set.owner)
            && Role::Standby.set_of(volume).is_some_and(|id| id != set.id)
    })
}

#[cfg(test)]
mod tests;
