//! App types, their rollout strategies, and replica counts.

use core::fmt;
use core::str::FromStr;
use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The type of an app, which decides how a new generation replaces the old one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum AppType {
    /// A stateless app. The new generation starts while the old one still runs.
    GenericStateless,
    /// An app that holds a volume, a host port or a fixed address. The old generation stops before the new one starts.
    GenericExclusive,
    /// The fleet's agent.
    Agent,
    /// A Grafana Alloy collector of logs and metrics on each machine.
    Alloy,
}

/// The way in which a new generation replaces the old one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Strategy {
    /// Starts the new workload next to the old one, and deletes the old one once the new one is healthy.
    BlueGreen,
    /// Stops the old workload first, and keeps it for rollback until the new one is healthy.
    StopReplace,
}

impl AppType {
    /// All types, in the order in which messages list them.
    pub const ALL: [AppType; 4] = [
        AppType::GenericStateless,
        AppType::GenericExclusive,
        AppType::Agent,
        AppType::Alloy,
    ];

    /// Returns the value of the `type` attribute.
    pub fn name(self) -> &'static str {
        match self {
            AppType::GenericStateless => "generic-stateless",
            AppType::GenericExclusive => "generic-exclusive",
            AppType::Agent => "agent",
            AppType::Alloy => "alloy",
        }
    }

    /// Returns the default strategy of this type. Use `AppSpec::strategy` for a particular app, which may differ.
    pub(super) fn strategy(self) -> Strategy {
        match self {
            AppType::GenericStateless | AppType::Agent | AppType::Alloy => Strategy::BlueGreen,
            AppType::GenericExclusive => Strategy::StopReplace,
        }
    }
}

/// The number of workloads of an app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replicas {
    /// A fixed number, at least one.
    Count(u32),
    /// One on each machine of the cluster.
    PerNode,
}

/// The value of `replicas` for one workload on each machine.
pub(crate) const PER_NODE: &str = "per-node";

/// Prints the value as the user writes it.
impl fmt::Display for Replicas {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Replicas::Count(count) => write!(formatter, "{count}"),
            Replicas::PerNode => formatter.write_str(PER_NODE),
        }
    }
}

impl FromStr for Replicas {
    type Err = ParseReplicasError;

    fn from_str(text: &str) -> Result<Self, ParseReplicasError> {
        let no_replicas = || ParseReplicasError(text.to_owned());
        if text == PER_NODE {
            return Ok(Replicas::PerNode);
        }
        let count: u32 = text.parse().map_err(|_| no_replicas())?;
        let canonical = count > 0 && count.to_string() == text;
        canonical
            .then_some(Replicas::Count(count))
            .ok_or_else(no_replicas)
    }
}

/// An invalid value of `replicas`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is neither {PER_NODE:?} nor a positive whole number without leading zeros")]
pub struct ParseReplicasError(String);

impl Serialize for Replicas {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Replicas::Count(count) => serializer.serialize_u32(*count),
            Replicas::PerNode => serializer.serialize_str(PER_NODE),
        }
    }
}

impl JsonSchema for Replicas {
    fn schema_name() -> Cow<'static, str> {
        "Replicas".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The number of workloads, or per-node for one on each machine of the cluster.",
            "oneOf": [
                { "type": "integer", "minimum": 1 },
                { "const": PER_NODE },
            ],
        })
    }
}

impl<'de> Deserialize<'de> for Replicas {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Written {
            Count(u32),
            Word(String),
        }
        match Written::deserialize(deserializer)? {
            Written::Count(count) => Ok(Replicas::Count(count)),
            Written::Word(word) => word.parse().map_err(D::Error::custom),
        }
    }
}
