//! A place identifies one replica of an app: by its ordinal, or by its machine for a per-node app.
//! The rollout state machine runs per place, and each place counts its own generations.

use core::fmt;
use core::str::FromStr;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::app::Replicas;

/// The `@` in a serialised place such as `@m1`. It distinguishes a machine named `0` from the ordinal 0.
const MACHINE: char = '@';

/// The identity of one replica of an app.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Place {
    /// The replica's number, counted from 0.
    Ordinal(u32),
    /// The machine of a per-node app's replica.
    Machine(String),
}

impl Place {
    /// The first replica, and the only place of an app with one replica.
    pub const FIRST: Place = Place::Ordinal(0);

    /// Returns the place's key in the OpenTofu state: the ordinal or the machine name.
    pub fn key(&self) -> String {
        match self {
            Place::Ordinal(ordinal) => ordinal.to_string(),
            Place::Machine(machine) => machine.clone(),
        }
    }

    pub fn machine(&self) -> Option<&str> {
        match self {
            Place::Ordinal(_) => None,
            Place::Machine(machine) => Some(machine),
        }
    }

    /// Whether an app with these `replicas` has this place. For a per-node app, any machine name passes, so the caller
    /// must check that the machine is still in the cluster.
    pub fn exists_in(&self, replicas: Replicas) -> bool {
        match (self, replicas) {
            (Place::Ordinal(ordinal), Replicas::Count(count)) => *ordinal < count,
            (Place::Machine(_), Replicas::PerNode) => true,
            (Place::Ordinal(_), Replicas::PerNode) | (Place::Machine(_), Replicas::Count(_)) => {
                false
            }
        }
    }
}

/// Prints the place for plans and errors.
impl fmt::Display for Place {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::Ordinal(ordinal) => write!(formatter, "replica {ordinal}"),
            Place::Machine(machine) => write!(formatter, "machine {machine}"),
        }
    }
}

/// An invalid serialised place.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is neither an ordinal nor a machine name prefixed with {MACHINE}")]
pub struct ParsePlaceError(String);

impl FromStr for Place {
    type Err = ParsePlaceError;

    fn from_str(text: &str) -> Result<Self, ParsePlaceError> {
        match text.strip_prefix(MACHINE) {
            Some(machine) if !machine.is_empty() => Ok(Place::Machine(machine.to_owned())),
            Some(_) => Err(ParsePlaceError(text.to_owned())),
            None => text
                .parse()
                .map(Place::Ordinal)
                .map_err(|_| ParsePlaceError(text.to_owned())),
        }
    }
}

impl Serialize for Place {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Place::Ordinal(ordinal) => serializer.collect_str(ordinal),
            Place::Machine(machine) => serializer.collect_str(&format_args!("{MACHINE}{machine}")),
        }
    }
}

impl<'de> Deserialize<'de> for Place {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PlaceVisitor)
    }
}

/// Accepts a string or a number. Records from before per-node apps existed store ordinals as numbers.
struct PlaceVisitor;

impl Visitor<'_> for PlaceVisitor {
    type Value = Place;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "an ordinal, or a machine name prefixed with {MACHINE}"
        )
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Place, E> {
        text.parse().map_err(E::custom)
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Place, E> {
        u32::try_from(number).map(Place::Ordinal).map_err(E::custom)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Old records with numeric places still parse, and a machine named "7" stays a machine.
    #[test]
    fn places_round_trip_through_json() {
        for (place, written) in [
            (Place::Ordinal(7), "\"7\""),
            (Place::Machine("m1".to_owned()), "\"@m1\""),
            (Place::Machine("7".to_owned()), "\"@7\""),
        ] {
            assert_eq!(serde_json::to_string(&place).expect("text"), written);
            assert_eq!(
                serde_json::from_str::<Place>(written).expect("a place"),
                place
            );
        }
        assert_eq!(
            serde_json::from_str::<Place>("3").expect("a place"),
            Place::Ordinal(3)
        );
        let record: BTreeMap<Place, u64> =
            serde_json::from_str(r#"{"0": 4, "@a": 1}"#).expect("a record");
        assert_eq!(record[&Place::FIRST], 4);
        for wrong in ["\"\"", "\"@\"", "\"x\"", "-1", "4294967296", "null"] {
            assert!(serde_json::from_str::<Place>(wrong).is_err(), "{wrong}");
        }
    }
}
