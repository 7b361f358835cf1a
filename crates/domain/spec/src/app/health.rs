//! The health check of an app, and its time limits.

use core::time::Duration;
use std::net::Ipv4Addr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The default time that a workload with a new image must stay healthy. It is part of the spec hash, so another value
/// would restart every app.
pub const MIN_HEALTHY_TIME: Duration = Duration::from_secs(30);
/// The default deadline by which a new workload must have been healthy for `min_healthy_time`.
pub const HEALTHY_DEADLINE: Duration = Duration::from_secs(600);
/// The default timeout of a health command, and the fixed timeout of HTTP and TCP checks.
pub const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// The minimum value of `interval`.
pub(crate) const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// Caps the time for which a workload that keeps exiting is restarted, if `healthy_deadline` has its default. Otherwise
/// the user would wait ten minutes to learn of a wrong setting.
const DEFAULT_RESTART_TIME: Duration = Duration::from_secs(120);

/// The conditions under which a workload counts as healthy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Health {
    /// The check to run.
    pub check: Check,
    /// How long the check must pass without interruption, in milliseconds.
    #[serde(with = "milliseconds")]
    #[schemars(with = "u64")]
    pub min_healthy_time: Duration,
    /// The deadline for reaching `min_healthy_time`, in milliseconds from the workload's start.
    #[serde(with = "milliseconds")]
    #[schemars(with = "u64")]
    pub healthy_deadline: Duration,
    /// The time between two checks after the rollout, in milliseconds. The default depends on the kind of check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<u64>,
    /// What the agent does with an unhealthy workload.
    #[serde(default, skip_serializing_if = "OnFailure::is_default")]
    pub on_failure: OnFailure,
    /// Where an HTTP or TCP check connects, instead of the address that Incus lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<Ipv4Addr>,
    /// Whether the user has declared no check, and the provider has chosen the HEALTHCHECK of the image.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_implied: bool,
    /// Whether the user has declared a `min_healthy_time` that equals the default.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_time_declared: bool,
}

impl Default for Health {
    fn default() -> Self {
        Self {
            check: Check::Running {},
            min_healthy_time: MIN_HEALTHY_TIME,
            healthy_deadline: HEALTHY_DEADLINE,
            interval: None,
            on_failure: OnFailure::Report,
            address: None,
            is_implied: false,
            is_time_declared: false,
        }
    }
}

impl Health {
    /// Returns the settings as the user declared them, without a check that the provider took from the image's
    /// HEALTHCHECK.
    #[must_use]
    pub fn declared(&self) -> Self {
        let mut health = self.clone();
        if core::mem::take(&mut health.is_implied) {
            health.check = Check::Running {};
        }
        health
    }

    /// Whether the user has declared `min_healthy_time`.
    pub fn has_declared_time(&self) -> bool {
        self.is_time_declared || self.min_healthy_time != MIN_HEALTHY_TIME
    }

    /// Returns the time between two checks after the rollout. Checks that go through Incus cost more, and run less often.
    pub fn check_interval(&self) -> Duration {
        let default = match self.check {
            Check::Exec { .. } | Check::Image {} | Check::HeartbeatFile { .. } => {
                Duration::from_secs(30)
            }
            Check::Running {} | Check::Http { .. } | Check::Tcp { .. } => Duration::from_secs(10),
        };
        self.interval
            .map_or(default, Duration::from_millis)
            .max(MIN_INTERVAL)
    }

    /// Returns for how long a workload that keeps exiting is started again.
    pub fn restart_time(&self) -> Duration {
        let limit = self.healthy_deadline.saturating_sub(self.min_healthy_time);
        if self.healthy_deadline == HEALTHY_DEADLINE {
            limit.min(DEFAULT_RESTART_TIME)
        } else {
            limit
        }
    }
}

/// The agent's reaction to an unhealthy workload. Traffic leaves the workload in either case.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum OnFailure {
    /// The status shows the workload.
    #[default]
    Report,
    /// The agent also restarts the workload.
    Restart,
}

impl OnFailure {
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// A kind of health check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Check {
    /// Passes while the instance runs.
    Running {},
    /// Passes if a command inside the instance exits with 0.
    Exec {
        /// Program and arguments.
        command: Vec<String>,
        /// The timeout in milliseconds. A command that runs longer counts as failed.
        #[serde(with = "milliseconds")]
        #[schemars(with = "u64")]
        timeout: Duration,
    },
    /// Passes if an HTTP GET to the workload's own address returns success or a redirect.
    Http {
        /// The TCP port.
        port: u16,
        /// The request path, with a leading slash and an optional query.
        path: String,
    },
    /// Passes if a port at the workload's own address accepts connections.
    Tcp {
        /// The TCP port.
        port: u16,
    },
    /// Passes while the workload keeps updating a file.
    HeartbeatFile {
        /// The absolute path of the file in the workload.
        path: String,
    },
    /// Passes if the HEALTHCHECK of the OCI image does.
    Image {},
}

impl Check {
    /// Returns the port of an HTTP or TCP check.
    pub fn port(&self) -> Option<u16> {
        match self {
            Check::Http { port, .. } | Check::Tcp { port } => Some(*port),
            Check::Running {}
            | Check::Exec { .. }
            | Check::Image {}
            | Check::HeartbeatFile { .. } => None,
        }
    }
}

/// Serialises a duration as whole milliseconds.
pub mod milliseconds {
    use core::time::Duration;

    use serde::{Deserialize as _, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
        u64::deserialize(deserializer).map(Duration::from_millis)
    }
}
