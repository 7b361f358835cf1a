//! Decides how long the agent waits before it reruns a task or retries a failed read.

use core::time::Duration;

use domain_fleet::store::rollout_record::restarts;
use domain_protection::duty::Duty;
use domain_workloads::stack::hosts::CHECK_INTERVAL;

use super::RETRY_INTERVAL;
use super::order::Task;
use super::schedule::Action;
use crate::reboot;

/// The pause after a task whose record says when it is due again.
const SHORT_PAUSE: Duration = Duration::from_secs(1);

/// The longest pause after a slow read. A longer one would delay repairs after Incus elects a new database leader.
const MAX_READ_PAUSE: Duration = Duration::from_secs(10);

/// When a task runs again after it ends.
#[derive(Debug, Clone, Copy)]
pub struct Requeue {
    pub on_success: Action,
    pub on_failure: Action,
}

impl Task {
    /// Returns when to run this task again. `backoff` is the task's current delay, which grows with each run.
    pub fn requeue(&self, backoff: Duration) -> Requeue {
        let always = |delay| (Some(delay), delay);
        let (on_success, on_failure) = match self {
            Self::Note { .. } => (None, backoff),
            // If the start fails, a rollout takes over at once.
            Self::Start { .. } => (None, Duration::ZERO),
            // These wait after a success too, so that a crashing workload isn't restarted in a loop.
            Self::Resume { .. } | Self::Move { .. } | Self::Join(_) => always(backoff),
            Self::Restart { .. } => always(restarts::FLEET_PAUSE),
            Self::Protect {
                duty: Duty::FailOver | Duty::RestoreTest | Duty::Sweep(_),
                ..
            }
            | Self::RecoverStack(_)
            | Self::DeleteHookRunner(_)
            | Self::LookUp(_)
            | Self::Run(_) => (Some(SHORT_PAUSE), backoff),
            // Copies, backups and updates keep their retry delays in their own records.
            Self::Protect { .. } | Self::Update { .. } => (Some(SHORT_PAUSE), RETRY_INTERVAL),
            Self::SetAutostart(_)
            | Self::ContinueReboot
            | Self::EndShutdown(_)
            | Self::Log { .. } => always(RETRY_INTERVAL),
            Self::CheckCopies => (Some(domain_protection::lost::CHECK_INTERVAL), backoff),
            Self::Collect => always(domain_protection::collector::INTERVAL),
            Self::BeginReboot => always(reboot::CHECK_INTERVAL),
            Self::SyncHosts { .. } => always(CHECK_INTERVAL),
            Self::SyncNames(_) => (Some(CHECK_INTERVAL), RETRY_INTERVAL),
            Self::CheckNetwork(_) => always(super::networks::PROBE_INTERVAL),
        };
        Requeue {
            on_success: on_success.map_or(Action::AwaitChange, Action::Requeue),
            on_failure: Action::Requeue(on_failure),
        }
    }
}

/// The time between two passes. An event shortens it down to `min`.
#[derive(Debug, Clone, Copy)]
pub struct Pause {
    pub min: Duration,
    pub max: Duration,
}

impl Pause {
    fn up_to(max: Duration) -> Self {
        Self {
            min: Duration::ZERO,
            max,
        }
    }

    /// Returns the pause after a pass whose read lasted `took`. The minimum keeps a burst of events from occupying
    /// Incus with reads. The first slow read is retried at once, because it may only have waited for a dead member.
    pub fn after_pass(took: Duration, wait: Duration, slow_reads: u32) -> Self {
        match slow_reads {
            0 => Self {
                min: took.min(SHORT_PAUSE).min(wait),
                max: wait,
            },
            1 => Self::up_to(Duration::ZERO),
            _ => Self::after_slow_read(slow_reads - 1),
        }
    }

    /// Returns the pause after this many failed passes in a row.
    pub fn after_failure(failures: u32) -> Self {
        Self::up_to(RETRY_INTERVAL.min(SHORT_PAUSE * failures))
    }

    /// Returns an exponential backoff that events can't shorten, because every extra read slows an overloaded member
    /// further.
    pub fn after_slow_read(failures: u32) -> Self {
        let time =
            MAX_READ_PAUSE.min(SHORT_PAUSE * 2_u32.saturating_pow(failures.saturating_sub(1)));
        Self {
            min: time,
            max: time,
        }
    }
}
