//! The `service` of an app: ports that stay the same through rollouts, implemented with Incus network forwards.

use core::fmt;
use core::str::FromStr;
use core::time::Duration;
use std::net::Ipv4Addr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::issue::{Issue, Step};

/// The default time that an old workload gets to finish its open connections before it is stopped.
pub const DRAIN: Duration = Duration::from_secs(30);

/// The limit for the number of ports of one app.
pub const MAX_PORTS: usize = 100;

/// The ports at which users reach an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Service {
    /// The ports, in the declared order.
    pub ports: Vec<Port>,
    /// How long open connections may take to finish before an old workload stops, in milliseconds.
    #[serde(with = "crate::app::health::milliseconds")]
    #[schemars(with = "u64")]
    pub drain: Duration,
    /// The app's own LAN address. Without one, users connect to the address of a member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<Ipv4Addr>,
}

/// One forwarded port.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(deny_unknown_fields)]
pub struct Port {
    /// The port that users connect to.
    pub listen: u16,
    /// The port in the workload.
    pub target: u16,
    /// TCP or UDP.
    pub protocol: Transport,
}

/// The protocol of a port.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Transport {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
}

impl Transport {
    /// Returns the protocol's name in the Incus API.
    pub fn as_str(self) -> &'static str {
        match self {
            Transport::Tcp => "tcp",
            Transport::Udp => "udp",
        }
    }
}

impl Port {
    /// Whether `self` and `other` listen on the same port number and protocol.
    pub fn collides(self, other: Port) -> bool {
        self.listen == other.listen && self.protocol == other.protocol
    }
}

/// Prints the listen port: `80` or `53/udp`.
impl fmt::Display for Port {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.protocol {
            Transport::Tcp => write!(formatter, "{}", self.listen),
            Transport::Udp => write!(formatter, "{}/udp", self.listen),
        }
    }
}

/// An invalid entry in `service.ports`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ParsePortError {
    #[error("Ranges aren't supported: list each port")]
    Range,
    #[error("The protocol must be tcp or udp")]
    Protocol,
    #[error("A port is a number from 1 to 65535")]
    Number,
}

impl FromStr for Port {
    type Err = ParsePortError;

    fn from_str(text: &str) -> Result<Self, ParsePortError> {
        let (numbers, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
        let protocol = match protocol.to_ascii_lowercase().as_str() {
            "tcp" => Transport::Tcp,
            "udp" => Transport::Udp,
            _ => return Err(ParsePortError::Protocol),
        };
        let number = |text: &str| match text.parse() {
            Ok(number @ 1..) if !text.starts_with('+') => Ok(number),
            _ if text.trim_start_matches('-').contains(['-', ',']) => Err(ParsePortError::Range),
            _ => Err(ParsePortError::Number),
        };
        let (listen, target) = numbers.split_once(':').unwrap_or((numbers, numbers));
        Ok(Self {
            listen: number(listen)?,
            target: number(target)?,
            protocol,
        })
    }
}

/// Hashes `text`, to choose an address or a port. The result is the same in every process.
pub fn stable_hash(text: &str) -> u32 {
    use sha2::{Digest as _, Sha256};
    let digest = Sha256::digest(text.as_bytes());
    u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]])
}

/// Returns the issue for a port that `holder` uses.
pub fn port_in_use(port: Port, holder: &str, why: &str) -> Issue {
    Issue::new(
        [Step::Attribute("service"), Step::Attribute("ports")],
        format!("Port {port} is used by {holder}"),
        format!(
            "{why} Choose another listen port (the number before the colon), as in \"{}:{}\".",
            port.listen % 10_000 + 20_000,
            Port {
                listen: port.target,
                ..port
            }
        ),
    )
}
