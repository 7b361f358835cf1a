//! Decides whether the user may delete a rescue volume, or a retired volume before it expires. A rescue volume was live
//! before a move, a restore or a failover. A retired volume is one that nothing needs, and that the collector deletes
//! later.

use std::collections::BTreeSet;

use domain_fleet::data::point::PointKind;
use domain_fleet::observation::{Member, MemberStatus};
use domain_fleet::retired::Retirement;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_OF, ORIGIN, Role, StoredVolume, VolumeCopy, counter};

use crate::{collector, disposal, lost};

/// The volumes that the user asks to delete.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// The names of volumes, or the ids of rescue points.
    pub names: Vec<String>,
    /// The member to choose if several members have a volume of the same name.
    pub member: Option<String>,
    /// Whether to delete a volume even if it may be the last copy of some data.
    pub is_forced: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rescue {
    pub volume: StoredVolume,
    pub unit: Unit,
    /// The name that the volume had while it was live.
    pub origin: String,
    /// Why the volume may be the last copy of its data.
    pub risk: Option<String>,
}

/// The part of the cluster's state that the decision needs.
pub struct VolumeInventory<'a> {
    pub fleet: &'a Fleet,
    pub members: &'a [Member],
    pub volumes: &'a [StoredVolume],
}

/// Returns the command that deletes a rescue volume, in backticks.
pub(crate) fn delete_command(volume: &StoredVolume, all: &[StoredVolume]) -> String {
    let StoredVolume { name, member, .. } = volume;
    if all
        .iter()
        .any(|one| one.name == *name && one.member != *member)
    {
        format!("`homelabctl delete-rescue {name} --member {member}`")
    } else {
        format!("`homelabctl delete-rescue {name}`")
    }
}

/// Whether a failover or a restore has left this rescue volume on a fenced member.
pub(crate) fn is_from_outage(fleet: &Fleet, unit: &Unit, volume: &StoredVolume) -> bool {
    let record = fleet.data_of(unit).into_iter();
    let mut points = record.flat_map(|record| record.newest(PointKind::Rescue));
    Role::Rescue.set_of(volume).is_some_and(|set| {
        points.any(|point| {
            point.is_from_outage
                && point.member == volume.member
                && point.set.as_deref() == Some(set)
        })
    })
}

impl VolumeInventory<'_> {
    /// Returns the deletable rescue volumes that outages have left on `member`, and a refusal for each one that must
    /// stay. If outages have left no volumes there, returns one refusal that explains why.
    pub fn plan_outage(&self, member: &str, is_forced: bool) -> (Vec<Rescue>, Vec<String>) {
        let (mut rescues, mut refusals) = (Vec::new(), Vec::new());
        let here = self.volumes.iter().filter(|one| one.member == member);
        for rescue in here.filter_map(|volume| self.rescue(volume)) {
            if is_from_outage(self.fleet, &rescue.unit, &rescue.volume) {
                match self.check(&rescue, is_forced) {
                    Ok(()) => rescues.push(rescue),
                    Err(reason) => refusals.push(reason),
                }
            }
        }
        if rescues.is_empty() && refusals.is_empty() {
            refusals.push(self.why_none(member));
        }
        (rescues, refusals)
    }

    /// Says why `member` has no rescue volume of an outage.
    fn why_none(&self, member: &str) -> String {
        let mut stale = self.fleet.data.values().flat_map(|(_, one)| &one.stale);
        let names = Vec::from_iter(self.members.iter().map(|one| one.name.as_str()));
        if stale.any(|one| one.member == member) {
            format!(
                "member {member} still has its data from before the outage. The agent turns it into rescue volumes after \
                 the member has returned; run this command again then"
            )
        } else if names.is_empty() || names.contains(&member) {
            format!(
                "no outage has left a rescue volume on {member}. `homelabctl status` lists all rescue volumes"
            )
        } else {
            let names = names.join(", ");
            format!("the cluster has no member {member:?}. Its members are: {names}")
        }
    }

    /// Returns the volumes to delete, or the reason for each that must stay.
    pub fn plan(&self, request: &Request) -> Result<Vec<Rescue>, Vec<String>> {
        let (mut rescues, mut refusals) = (Vec::new(), Vec::new());
        for name in request.names.iter().flat_map(|name| self.expand(name)) {
            let found = self.find(&name, request.member.as_deref());
            match found.and_then(|one| self.check(&one, request.is_forced).map(|()| one)) {
                Ok(rescue) => rescues.push(rescue),
                Err(reason) => refusals.push(reason),
            }
        }
        if refusals.is_empty() {
            Ok(rescues)
        } else {
            Err(refusals)
        }
    }

    /// Returns the volume names of the rescue point with the id `name`. If there is no such point, returns `name`
    /// itself.
    fn expand(&self, name: &str) -> BTreeSet<String> {
        let points = self
            .fleet
            .data
            .values()
            .flat_map(|(_, record)| &record.points);
        let sets = points
            .filter(|one| one.kind == PointKind::Rescue && one.id == name)
            .filter_map(|one| one.set.as_deref());
        let mut prefixes = Vec::from_iter(sets.map(|set| VolumeCopy::prefix(Role::Rescue, set)));
        prefixes.push(VolumeCopy::prefix(Role::Retired, name));
        let names = self.volumes.iter().map(|one| one.name.clone());
        let found = BTreeSet::from_iter(
            names.filter(|one| prefixes.iter().any(|prefix| one.starts_with(prefix))),
        );
        if found.is_empty() {
            [name.to_owned()].into()
        } else {
            found
        }
    }

    /// `name` may begin with the pool, as `status` prints it.
    fn find(&self, name: &str, member: Option<&str>) -> Result<Rescue, String> {
        let named = self.volumes.iter().filter(|one| {
            (one.name == name || name.split_once('/') == Some((&one.pool, &one.name)))
                && member.is_none_or(|member| one.is_on(member))
        });
        let mut found = named.filter_map(|volume| self.rescue(volume));
        match (found.next(), found.next()) {
            (Some(only), None) => Ok(only),
            (Some(one), Some(other)) => Err(format!(
                "both {} and {} have a volume {name}. Choose one with --member",
                one.volume.member, other.volume.member
            )),
            (None, _) => Err(format!(
                "{name:?} is no rescue volume. `homelabctl status` lists them"
            )),
        }
    }

    fn rescue(&self, volume: &StoredVolume) -> Option<Rescue> {
        let unit = Unit::parse(volume.config.get(DATA_OF)?)?;
        let origin = volume.config.get(ORIGIN)?.clone();
        let risk = if disposal::is_rescue(self.fleet, &unit, volume) {
            self.risk(&unit, volume, &origin)
        } else {
            Role::Retired.set_of(volume)?;
            self.risk_of_retired(volume, &origin)
        };
        Some(Rescue {
            volume: volume.clone(),
            unit,
            origin,
            risk,
        })
    }

    fn check(&self, rescue: &Rescue, is_forced: bool) -> Result<(), String> {
        let Rescue { volume, unit, .. } = rescue;
        let name = &volume.name;
        if let Some(record) = self.fleet.unreadable_of(unit) {
            return Err(record.refusal());
        }
        if self.fleet.moving_units().any(|other| other == *unit) {
            return Err(format!(
                "a move or a restore of {unit} may need {name}. Try again when `homelabctl status` no longer shows it"
            ));
        }
        if !volume.users.is_empty() {
            return Err(format!(
                "{name} is in use by {}. Detach it there first",
                volume.users.join(", ")
            ));
        }
        if self.is_offline(volume) {
            return Err(format!(
                "{name} is on {}, which is offline. Start that member first",
                volume.member
            ));
        }
        match &rescue.risk {
            Some(risk) if !is_forced => Err(format!(
                "{name} may have the last data of {unit}, because {risk}. To give that data up, add --force"
            )),
            _ => Ok(()),
        }
    }

    fn risk(&self, unit: &Unit, volume: &StoredVolume, origin: &str) -> Option<String> {
        let mut all = self.volumes.iter();
        let Some(live) = all.find(|one| one.name == origin && !self.fleet.is_outdated(one)) else {
            return Some(format!("volume {origin} is gone"));
        };
        if self.is_offline(live) {
            return Some(format!(
                "volume {origin} is on {}, which is offline",
                live.member
            ));
        }
        if self.was_recreated(unit, volume, live) {
            return Some(format!(
                "volume {origin} was created again without its data"
            ));
        }
        // Any lost volume of the unit is a risk, because a unit's volumes are restored together.
        lost::problem(self.fleet, unit, self.volumes)
            .map(|_| "`homelabctl status` reports lost data".to_owned())
    }

    fn risk_of_retired(&self, volume: &StoredVolume, origin: &str) -> Option<String> {
        let lineage = Retirement::of(volume)?.successor?;
        match collector::successor(self.fleet, self.volumes, volume, &lineage) {
            Some(successor) => self.is_offline(successor).then(|| {
                format!(
                    "its newer data is on {}, which is offline",
                    successor.member
                )
            }),
            None => Some(format!("volume {origin} has lost its newer data")),
        }
    }

    /// Whether `live` was created again without its data: a restore or a failover has replaced `volume`, but `live` is
    /// not the result of either.
    fn was_recreated(&self, unit: &Unit, volume: &StoredVolume, live: &StoredVolume) -> bool {
        let record = self.fleet.data_of(unit).into_iter();
        let mut points = record.flat_map(|record| record.newest(PointKind::Rescue));
        counter(&live.config) == 0
            && points.any(|point| {
                let mut sources = point.volumes.iter();
                sources.any(|old| point.holder(old, self.volumes) == Some(volume))
            })
    }

    fn is_offline(&self, volume: &StoredVolume) -> bool {
        let mut members = self.members.iter();
        members.any(|one| one.name == volume.member && one.status == MemberStatus::Offline)
    }
}

#[cfg(test)]
mod tests {
    use domain_fleet::data::DataRecord;
    use domain_fleet::data::point::Point;
    use domain_fleet::volume_copy::{COUNTER, ROLE};
    use domain_spec::value::moment::Moment;

    use super::*;

    const NAME: &str = "homelab.rescue.7.0";

    fn volume(name: &str, member: &str, keys: &[(&str, &str)]) -> StoredVolume {
        StoredVolume {
            name: name.to_owned(),
            member: member.to_owned(),
            config: keys
                .iter()
                .map(|&(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
            ..StoredVolume::default()
        }
    }

    fn rescue(member: &str) -> StoredVolume {
        volume(
            NAME,
            member,
            &[(ROLE, "rescue"), (DATA_OF, "app-db"), (ORIGIN, "db-data")],
        )
    }

    fn live(member: &str) -> StoredVolume {
        volume("db-data", member, &[(COUNTER, "1")])
    }

    /// Returns a fleet that has the rescue volume on m1 on record.
    fn fleet() -> Fleet {
        let mut record = DataRecord::default();
        record.points.push(Point {
            member: "m1".to_owned(),
            set: Some("7".to_owned()),
            volumes: vec![(&volume("db-data", "m1", &[])).into()],
            ..Point::new("7".to_owned(), PointKind::Rescue, Moment(7))
        });
        Fleet {
            data: [(Unit::App("db".to_owned()), (1, record))].into(),
            ..Fleet::default()
        }
    }

    fn refusal(fleet: &Fleet, volumes: &[StoredVolume], is_forced: bool) -> String {
        let members = &[Member::with_status("off", MemberStatus::Offline)];
        let request = Request {
            names: vec![NAME.to_owned()],
            member: None,
            is_forced,
        };
        let planned = VolumeInventory {
            fleet,
            members,
            volumes,
        }
        .plan(&request);
        planned.err().unwrap_or_default().concat()
    }

    #[test]
    fn the_last_holder_of_data_goes_only_by_force() {
        assert_eq!(refusal(&fleet(), &[rescue("m1"), live("m2")], false), "");
        for (other, reason) in [
            (volume("web-data", "m1", &[]), "db-data is gone"),
            (live("off"), "which is offline"),
            (volume("db-data", "m1", &[]), "created again"),
        ] {
            let volumes = [rescue("m1"), other];
            assert!(
                refusal(&fleet(), &volumes, false).contains(reason),
                "{reason}"
            );
            assert_eq!(refusal(&fleet(), &volumes, true), "");
        }
    }

    #[test]
    fn the_id_of_a_rescue_stands_for_its_volumes_and_no_others() {
        let named = |name: &str| StoredVolume {
            name: name.to_owned(),
            ..rescue("m1")
        };
        let volumes = &[
            rescue("m1"),
            named("homelab.rescue.7.1"),
            named("homelab.rescue.77.0"),
            live("m2"),
        ];
        let inventory = VolumeInventory {
            fleet: &fleet(),
            members: &[],
            volumes,
        };
        let request = Request {
            names: vec!["7".to_owned()],
            ..Request::default()
        };
        let planned = inventory.plan(&request).expect("two volumes");
        let names = Vec::from_iter(planned.into_iter().map(|one| one.volume.name));
        assert_eq!(names, [NAME, "homelab.rescue.7.1"]);
    }

    #[test]
    fn an_outage_stands_for_the_volumes_that_it_has_left_and_keeps_the_last_holders() {
        let named = |name: &str, origin: &str| {
            let keys = [(ROLE, "rescue"), (DATA_OF, "app-db"), (ORIGIN, origin)];
            volume(name, "m1", &keys)
        };
        let volumes = &[
            rescue("m1"),
            named("homelab.rescue.7.1", "db-lost"),
            // A restore has left this one.
            named("homelab.rescue.8.0", "db-data"),
            live("m2"),
        ];
        for (is_from_outage, member, is_forced, expected) in [
            (true, "m1", false, (vec![NAME], 1)),
            (true, "m1", true, (vec![NAME, "homelab.rescue.7.1"], 0)),
            (true, "m2", true, (vec![], 1)),
            (false, "m1", true, (vec![], 1)),
        ] {
            let mut fleet = fleet();
            for (_, record) in fleet.data.values_mut() {
                record.points[0].is_from_outage = is_from_outage;
            }
            let inventory = VolumeInventory {
                fleet: &fleet,
                members: &[],
                volumes,
            };
            let (rescues, refusals) = inventory.plan_outage(member, is_forced);
            let names = Vec::from_iter(rescues.iter().map(|one| one.volume.name.as_str()));
            assert_eq!((names, refusals.len()), expected, "{refusals:?}");
        }
    }

    #[test]
    fn force_deletes_no_volume_that_is_in_use_or_in_doubt() {
        let attached = StoredVolume {
            users: vec!["shell".to_owned()],
            ..rescue("m1")
        };
        let mut moving = fleet();
        moving.locked.insert(Unit::App("db".to_owned()));
        for (fleet, volumes, reason) in [
            (fleet(), vec![attached], "in use by shell"),
            (moving, vec![rescue("m1")], "may need"),
            (fleet(), vec![rescue("off")], "Start that member"),
            (fleet(), vec![rescue("m1"), rescue("m2")], "--member"),
            (fleet(), vec![volume(NAME, "m1", &[])], "no rescue volume"),
        ] {
            assert!(refusal(&fleet, &volumes, true).contains(reason), "{reason}");
        }
    }
}
