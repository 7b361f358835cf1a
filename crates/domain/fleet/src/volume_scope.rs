//! Decides from a volume's name alone whether the work for one unit (an app or a stack) needs to read that volume.
//!
//! Only names are cheap to list, because Incus searches all instances and profiles for the users of each volume that it
//! returns in full. A volume whose owner is unknown is always in a unit's scope, because it may be a leftover of that
//! unit.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_spec::app::volume_name;
use domain_spec::stack;

use crate::data::point::Point;
use crate::store::Fleet;
use crate::unit::Unit;
use crate::volume_copy::{Source, cache_name, is_retired, set_in_name};

/// After a member has been without a heartbeat for this long, none of our requests to it is still in flight.
const LONG_SILENCE: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Default)]
pub struct VolumeScope {
    /// The name prefixes of the live volumes.
    prefixes: Vec<String>,
    /// The sets of copies, and the live volumes under other names, that the unit's own records refer to.
    own: BTreeSet<String>,
    /// The sets of copies and the volumes of other units. If `None`, the scope contains no copies.
    others: Option<BTreeSet<String>>,
    /// Whether the unit is a stack. A stack keeps the volumes of its destroyed apps, and only their config shows that
    /// they belong to it.
    is_stack: bool,
    /// Whether to select the retired volumes of all units. They can't be selected by unit, because no record lists
    /// them.
    has_retired: bool,
}

impl VolumeScope {
    /// Selects the live volumes of the app or the stack with this name.
    pub fn live(name: &str) -> Self {
        Self {
            prefixes: vec![volume_name(name, None, ""), stack::volume_name(name, "")],
            ..Self::default()
        }
    }

    /// Selects the volumes with this name, and their copies.
    pub fn of_volume(fleet: &Fleet, project: &str, name: &str) -> Self {
        let scope = Self {
            prefixes: vec![name.to_owned()],
            ..Self::default()
        };
        scope.with_copies(fleet, project, None)
    }

    /// Selects the live volumes of a unit, and all its copies, clones and rescue volumes.
    pub fn of_unit(fleet: &Fleet, project: &str, unit: &Unit) -> Self {
        let names = unit.apps(fleet).into_iter().chain([unit.name().to_owned()]);
        let scope = Self {
            prefixes: names.flat_map(|name| Self::live(&name).prefixes).collect(),
            is_stack: matches!(unit, Unit::Stack(_)),
            ..Self::default()
        };
        scope.with_copies(fleet, project, Some(unit))
    }

    /// Adds the volumes of a point, which may belong to another unit.
    #[must_use]
    pub fn with_point(mut self, point: &Point) -> Self {
        self.add_own(point.set.as_ref(), &point.volumes);
        self
    }

    #[must_use]
    pub fn with_retired(mut self) -> Self {
        self.has_retired = true;
        self
    }

    pub fn contains(&self, name: &str) -> bool {
        let set = set_in_name(name);
        if is_retired(name) {
            return self.has_retired || set.is_some_and(|set| self.own.contains(set));
        }
        let is_unknown = self.others.as_ref().is_some_and(|others| {
            (set.is_some() || self.is_stack)
                && !others.contains(name)
                && set.is_none_or(|set| !others.contains(set))
        });
        is_unknown || self.has_prefix(name) || self.own.contains(set.unwrap_or(name))
    }

    fn has_prefix(&self, name: &str) -> bool {
        self.prefixes.iter().any(|prefix| name.starts_with(prefix))
    }

    fn add_own(&mut self, set: Option<&String>, sources: &[Source]) {
        self.own.extend(set.cloned());
        self.own.extend(sources.iter().map(|one| one.name.clone()));
    }

    fn with_copies(mut self, fleet: &Fleet, project: &str, unit: Option<&Unit>) -> Self {
        let mut others = BTreeSet::new();
        for (owner, set, sources) in recorded_sets(fleet) {
            // An app keeps its copies when it joins or leaves a stack.
            if Some(owner) == unit {
                self.add_own(set, sources);
            } else if sources.iter().any(|one| self.has_prefix(&one.name)) {
                self.own.extend(set.cloned());
            } else {
                others.extend(set.cloned());
            }
        }
        let owners = fleet.data.keys().filter(|owner| Some(*owner) != unit);
        others.extend(owners.map(|owner| cache_name(owner, project)));
        if self.is_stack {
            others.extend(declared_names(fleet));
        }
        self.others = Some(others);
        self
    }
}

/// Returns the sets of copies that the records name, each with its unit and the live volumes that it was made from.
fn recorded_sets(fleet: &Fleet) -> impl Iterator<Item = (&Unit, Option<&String>, &[Source])> {
    let of_data = fleet.data.iter().flat_map(|(unit, (_, record))| {
        let points = record.points.iter();
        let standby = record.standby.iter().map(|state| &state.copy);
        points
            .map(|point| (point.set.as_ref(), &point.volumes))
            .chain(standby.map(|copy| (Some(&copy.id), &copy.volumes)))
            .map(move |(set, sources)| (unit, set, &sources[..]))
    });
    let of_moves = fleet.moves.iter().flat_map(|(unit, (_, record))| {
        let point = record.restore.iter().map(|restore| &restore.point);
        point
            .map(|point| (point.set.as_ref(), &point.volumes))
            .chain([(Some(&record.copy.id), &record.copy.volumes)])
            .map(move |(set, sources)| (unit, set, &sources[..]))
    });
    of_data.chain(of_moves)
}

/// Returns the names of the live volumes that apps and stacks declare.
fn declared_names(fleet: &Fleet) -> Vec<String> {
    let mut names = Vec::new();
    for record in fleet.apps.values().filter(|record| !record.is_destroyed()) {
        for (spec, place) in record.spec().into_iter().flat_map(|spec| {
            let places = record.rollout_record.slots.keys();
            places.map(move |place| (spec, place))
        }) {
            names.extend(spec.volumes.keys().map(|key| spec.volume_name(place, key)));
        }
    }
    for spec in fleet
        .stacks
        .values()
        .filter_map(|entry| entry.spec.as_ref())
    {
        let keys = spec.volumes.keys();
        names.extend(keys.map(|key| stack::volume_name(&spec.name, key)));
    }
    names
}

impl Fleet {
    /// Whether the volumes of an offline member can't change until it returns. `silence` is how long it has been
    /// offline. A member that is only overloaded may still execute requests, but no unit fails over from such a member.
    pub fn has_volumes_at_rest(&self, member: &str, silence: Duration) -> bool {
        let mut moves = self.moves.values();
        let mut stale = self.data.values().flat_map(|(_, record)| &record.stale);
        silence >= LONG_SILENCE
            || moves.any(|(_, record)| record.abandons() && record.copy.from == member)
            || stale.any(|stale| stale.member == member)
    }
}

#[cfg(test)]
mod tests {
    use domain_spec::value::moment::Moment;

    use super::*;
    use crate::data::DataRecord;
    use crate::data::point::PointKind;

    fn copy(set: &str, source: &str) -> Point {
        Point {
            set: Some(set.to_owned()),
            volumes: vec![Source {
                pool: "local".to_owned(),
                name: source.to_owned(),
                keys: Default::default(),
            }],
            ..Point::new(set.to_owned(), PointKind::Copy, Moment(0))
        }
    }

    /// `db` has the set 1. The stack `old` has the set 2 from when `db` was in it, and `web` has the set 3.
    fn fleet() -> Fleet {
        let mut fleet = Fleet::default();
        for (unit, set, source) in [
            (Unit::App("db".to_owned()), "1", "db-data"),
            (Unit::Stack("old".to_owned()), "2", "db-data"),
            (Unit::App("web".to_owned()), "3", "web-data"),
        ] {
            let record = DataRecord {
                points: vec![copy(set, source)],
                ..DataRecord::default()
            };
            fleet.data.insert(unit, (1, record));
        }
        fleet
    }

    #[test]
    fn a_unit_reads_its_own_volumes_and_the_copies_of_unknown_owners() {
        let (db, web) = (Unit::App("db".to_owned()), Unit::App("web".to_owned()));
        let scope = VolumeScope::of_unit(&fleet(), "default", &db);
        for (name, expected) in [
            ("db-data", true),
            ("db-1-data", true),
            ("homelab.standby.1.0", true),
            ("homelab.rescue.2.0", true),
            ("homelab.clone.99.0", true),
            (&cache_name(&db, "default"), true),
            (&cache_name(&web, "default"), false),
            ("homelab.standby.3.0", false),
            ("web-data", false),
            ("dbx-data", false),
            ("photos", false),
        ] {
            assert_eq!(scope.contains(name), expected, "{name}");
        }
        let restore = scope.with_point(&copy("3", "web-data"));
        assert!(restore.contains("homelab.standby.3.0") && restore.contains("web-data"));
    }

    #[test]
    fn a_stack_reads_the_volumes_that_a_destroyed_app_may_have_left() {
        let scope = VolumeScope::of_unit(&fleet(), "default", &Unit::Stack("new".to_owned()));
        assert!(scope.contains("gone-data") && scope.contains("stack.new.files"));
        assert!(!scope.contains("homelab.standby.3.0"));
    }

    #[test]
    fn a_rollout_reads_no_copies() {
        let scope = VolumeScope::live("db");
        assert!(scope.contains("db-data") && !scope.contains("homelab.standby.1.0"));
    }
}
