//! The requests that a device answers directly: a ping, and a command with limits on its time and output.

use core::time::Duration;

use domain_spec::app::health::milliseconds;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

/// The size limit of stdout, and separately of stderr.
pub const MAX_OUTPUT_BYTES: usize = 64 << 10;

/// The longest timeout of a command. A device's NATS permissions let it reply for one minute longer.
pub const MAX_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// How long after the ping a command may still start.
pub const DELIVERY: Duration = Duration::from_secs(15);

/// The answer to a ping.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pong {
    /// By the device's clock.
    pub now: Moment,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    pub command: Vec<String>,
    #[serde(with = "milliseconds")]
    pub timeout: Duration,
    /// The deadline by the device's clock. A request may be delayed in a stalled connection, and must not run after
    /// this time.
    pub expires: Moment,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    Refused(String),
    Ran {
        stdout: Output,
        stderr: Output,
        end: End,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Output {
    pub bytes: Vec<u8>,
    pub is_truncated: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum End {
    /// The exit code, or 128 plus the number of the signal.
    Exited(u8),
    TimedOut,
}

impl Request {
    /// Returns why the device doesn't run the command.
    pub fn refusal(&self, is_allowed: bool, is_busy: bool, now: Moment) -> Option<&'static str> {
        if !is_allowed {
            Some(
                "it doesn't allow commands. Run `homelabctl device install` there again, with --allow-exec",
            )
        } else if now > self.expires {
            Some("the request has arrived too late. Try again")
        } else if self.command.is_empty() || self.timeout > MAX_TIMEOUT {
            Some("the command is empty, or its time limit is above 10m")
        } else {
            is_busy.then_some("another command is running. Try again when that one has ended")
        }
    }
}

impl Output {
    pub fn push(&mut self, bytes: &[u8]) {
        let room = MAX_OUTPUT_BYTES.saturating_sub(self.bytes.len());
        self.is_truncated |= bytes.len() > room;
        self.bytes.extend(bytes.iter().take(room));
    }
}
