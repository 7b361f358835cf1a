//! Tracks the home of a unit: the member that it ran on before a failover, an evacuation or a reboot moved it away.

use domain_spec::app::place::Place;

use crate::data::DataRecord;
use crate::moves::MoveRecord;
use crate::store::Fleet;
use crate::unit::Unit;

impl DataRecord {
    /// Updates the home after a committed move, restore or failover. It is idempotent.
    ///
    /// A unit that has to leave several members in a row keeps its first home. A move that a user has chosen clears the
    /// home.
    pub fn note_home(&mut self, moving: &MoveRecord, fleet: &Fleet) {
        let (from, to) = (&moving.copy.from, &moving.copy.to);
        if moving.error.is_some() || from == to {
            return;
        }
        let place = moving.place.as_ref().unwrap_or(&Place::FIRST).key();
        if (!moving.abandons() || moving.moves_live_data()) && !moving.empties_member {
            self.homes.remove(&place);
        } else if fleet.declared_member(&moving.unit) == Some(from) {
            // The user may have declared that member while the unit was away from an earlier home.
            self.homes.insert(place, from.clone());
        } else {
            self.homes.entry(place).or_insert_with(|| from.clone());
        }
    }
}

impl Fleet {
    /// Returns the member that the unit's configuration names, even if the unit now runs elsewhere.
    pub fn declared_member(&self, unit: &Unit) -> Option<&str> {
        match unit {
            Unit::App(name) => {
                let placement = self.apps.get(name)?.spec()?.placement.as_ref()?;
                let moved_from = placement.moved_from.as_deref();
                moved_from.or(placement.member.as_deref())
            }
            Unit::Stack(name) => {
                let entry = self.stack(name)?;
                let spec = entry.spec.as_ref()?;
                let declaration = entry.applied.as_ref()?.declaration.parse();
                let member = spec.moved_from.as_deref().or(spec.member.as_deref());
                member.filter(|_| declaration["member"].is_string())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use domain_spec::value::moment::Moment;

    use super::*;
    use crate::store::history::Author;
    use crate::volume_copy::VolumeCopy;

    fn chosen(from: &str, to: &str) -> MoveRecord {
        let unit = Unit::App("db".to_owned());
        let copy = VolumeCopy {
            id: "1".to_owned(),
            owner: unit.key(),
            from: from.to_owned(),
            to: to.to_owned(),
            volumes: Vec::new(),
            rounds: 0,
        };
        let author = Author {
            name: "anna".to_owned(),
            at: Moment(1),
        };
        MoveRecord::new(&unit, "default", copy, &author, None)
    }

    fn evacuated(from: &str, to: &str) -> MoveRecord {
        MoveRecord {
            empties_member: true,
            ..chosen(from, to)
        }
    }

    #[test]
    fn a_unit_keeps_its_first_home_until_a_chosen_move_succeeds() {
        let failed = |record| MoveRecord {
            error: Some("the app has exited".to_owned()),
            ..record
        };
        let second_replica = |record| MoveRecord {
            place: Some(Place::Ordinal(1)),
            ..record
        };
        let away = || evacuated("m1", "m2");
        for (moves, expected) in [
            (vec![chosen("m1", "m2")], ""),
            (vec![failed(away())], ""),
            (vec![away()], "0:m1"),
            (vec![away(), evacuated("m2", "m3")], "0:m1"),
            (vec![away(), evacuated("m2", "m1")], "0:m1"),
            (vec![away(), chosen("m2", "m3")], ""),
            (vec![away(), failed(chosen("m2", "m1"))], "0:m1"),
            // A restore on the same member.
            (vec![away(), chosen("m2", "m2")], "0:m1"),
            (vec![away(), second_replica(chosen("m3", "m1"))], "0:m1"),
            (vec![second_replica(evacuated("m3", "m2"))], "1:m3"),
        ] {
            let mut record = DataRecord::default();
            for moving in moves.iter().flat_map(|one| [one, one]) {
                record.note_home(moving, &Fleet::default());
            }
            let homes = record.homes.iter();
            let homes = String::from_iter(homes.map(|(place, home)| format!("{place}:{home}")));
            assert_eq!(homes, expected, "{moves:#?}");
        }
    }
}
