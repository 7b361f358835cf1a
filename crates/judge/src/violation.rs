//! The broken promises that the judge reports.

use std::fmt;
use std::net::Ipv4Addr;

use crate::{Values, Workload};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Violation {
    ValuesLost {
        app: String,
        values: Values,
    },
    StartedEmpty {
        app: String,
    },
    StartedOnOlderData {
        app: String,
        missing: Values,
    },
    TwoWorkloads {
        app: String,
        workloads: Vec<Workload>,
    },
    NoWayOut {
        problems: Vec<String>,
    },
    OutageNotReported {
        apps: Vec<String>,
    },
    WrongName {
        workload: String,
        name: String,
        addresses: Vec<Ipv4Addr>,
    },
    SharedAddress {
        network: String,
        workloads: [String; 2],
    },
    AddressChanged {
        app: String,
        network: String,
    },
}

impl Violation {
    /// Names the violation without its details, so that a test can group failures.
    pub fn title(&self) -> &'static str {
        match self {
            Self::ValuesLost { .. } => "confirmed values are gone",
            Self::StartedEmpty { .. } => "an app started empty",
            Self::StartedOnOlderData { .. } => "an app started on older data",
            Self::TwoWorkloads { .. } => "two workloads of an exclusive app are reachable",
            Self::NoWayOut { .. } => "the advice of status doesn't end its problems",
            Self::OutageNotReported { .. } => "status has no problem, but an app doesn't answer",
            Self::WrongName { .. } => "a name doesn't lead to the serving workloads",
            Self::SharedAddress { .. } => "two live workloads share an address",
            Self::AddressChanged { .. } => "an exclusive app has lost its lasting address",
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.title())?;
        match self {
            Self::ValuesLost { app, values } => write!(f, "{} of {app}", ranges(values)),
            Self::StartedEmpty { app } => f.write_str(app),
            Self::StartedOnOlderData { app, missing } => {
                write!(f, "{app} lacks {}", ranges(missing))
            }
            Self::TwoWorkloads { app, workloads } => {
                let describe = |Workload { name, member }: &Workload| format!("{name} on {member}");
                let all: Vec<String> = workloads.iter().map(describe).collect();
                write!(f, "{app} has {}", all.join(" and "))
            }
            Self::NoWayOut { problems } => f.write_str(&problems.join("\n")),
            Self::OutageNotReported { apps } => f.write_str(&apps.join(", ")),
            Self::WrongName {
                workload,
                name,
                addresses,
            } => write!(f, "{workload} finds {name} at {addresses:?}"),
            Self::SharedAddress { network, workloads } => {
                write!(f, "{} on {network}", workloads.join(" and "))
            }
            Self::AddressChanged { app, network } => write!(f, "{app} on {network}"),
        }
    }
}

impl std::error::Error for Violation {}

/// Formats values as `1-3, 7`.
fn ranges(values: &Values) -> String {
    let values: Vec<u64> = values.iter().copied().collect();
    let format = |run: &[u64]| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    };
    let runs: Vec<String> = values.chunk_by(|a, b| a + 1 == *b).map(format).collect();
    runs.join(", ")
}
