//! Defines the checks of `homelabctl doctor --try`, a self-test that runs throw-away apps on each member.

pub mod project;
mod results;
pub mod specs;
#[cfg(test)]
mod tests;

use crate::usage::Fill;

pub use results::{Results, Subject};

/// A member needs this much free space, so that the throw-away apps can't fill the pool of the user's apps.
const MIN_FREE_BYTES: u64 = 128 << 20;

/// The checks, in the order in which they run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    Space,
    Hooks,
    Start,
    Logs,
    ExitCodes,
    Volume,
    Service,
    Isolation,
    PrivateNetwork,
    Copy,
    Move,
}

impl Check {
    pub const ALL: [Self; 11] = [
        Self::Space,
        Self::Hooks,
        Self::Start,
        Self::Logs,
        Self::ExitCodes,
        Self::Volume,
        Self::Service,
        Self::Isolation,
        Self::PrivateNetwork,
        Self::Copy,
        Self::Move,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Space => "free space",
            Self::Hooks => "hooks",
            Self::Start => "start",
            Self::Logs => "logs",
            Self::ExitCodes => "exit codes",
            Self::Volume => "volume",
            Self::Service => "service",
            Self::Isolation => "isolation",
            Self::PrivateNetwork => "private network",
            Self::Copy => "copy",
            Self::Move => "move",
        }
    }

    /// The checks that must have passed on the same member.
    fn prerequisites(self) -> &'static [Self] {
        match self {
            Self::Space => &[],
            Self::Hooks | Self::Start => &[Self::Space],
            Self::Logs | Self::ExitCodes | Self::Volume => &[Self::Start],
            Self::Service | Self::Isolation | Self::PrivateNetwork => &[Self::Start, Self::Hooks],
            Self::Copy | Self::Move => &[Self::Volume, Self::Hooks],
        }
    }

    /// The fallback advice for a failure whose cause has no specific advice.
    fn help(self) -> &'static str {
        match self {
            Self::Start => {
                "The members must reach the registry, and the image needs `sh`, `httpd` and `wget` of BusyBox. `--image` names another one."
            }
            _ => {
                "Correct the cause, and run the command again. If the member has no fault, report a bug with this output."
            }
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    Failed {
        cause: String,
        help: Option<String>,
    },
    /// The reason, worded to follow "because".
    NotTried(String),
}

impl Outcome {
    pub fn failed(cause: impl Into<String>) -> Self {
        Self::Failed {
            cause: cause.into(),
            help: None,
        }
    }

    pub fn failed_with_help(cause: impl Into<String>, help: impl Into<String>) -> Self {
        Self::Failed {
            cause: cause.into(),
            help: Some(help.into()),
        }
    }

    pub fn of_space(pool: &str, fill: Fill) -> Self {
        let free = fill.total.saturating_sub(fill.used);
        // Some drivers report no size.
        if free >= MIN_FREE_BYTES || fill.total == 0 {
            return Self::Passed;
        }
        Self::failed_with_help(
            format!("the pool {pool} is full: it has {} MiB free", free >> 20),
            format!(
                "Delete data or enlarge the pool. `incus storage info {pool}` shows what uses it."
            ),
        )
    }
}
