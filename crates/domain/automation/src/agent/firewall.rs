//! Detects that a member's nftables rules were flushed, and decides how to reload them.
//!
//! The Incus API can't list the rules, so [`probe`] sends a packet and infers their state from the reply.

pub mod docker;
pub mod ports;
pub mod probe;
pub mod reload;
pub mod report;
pub mod tables;

use core::time::Duration;

use domain_fleet::health::firewall::{Firewall, Rules};

/// The delay before the agent restarts itself again, if the last restart didn't restore the rules.
const RETRY_INTERVAL: Duration = Duration::from_secs(600);

/// The pause after the first reload. It doubles without a limit, because each reload disturbs the bridges.
const FIRST_RETRY: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repair {
    /// Restart the agent, so that its start hook loads the isolation rules.
    RestartAgent,
    ReloadIncusRules,
}

/// The state of the firewall repairs, kept in memory until the agent restarts. It keeps an ineffective repair from
/// running in a loop.
#[derive(Debug, Default)]
pub struct Repairs {
    had_isolation: bool,
    had_incus_rules: bool,
    has_new_hook: bool,
    /// The uptime at the last reload, and the pause after it.
    last_reload: Option<(Duration, Duration)>,
}

impl Repairs {
    /// Records that the agent's hook has changed since it last ran.
    pub fn record_new_hook(&mut self) {
        self.has_new_hook = true;
    }

    /// Records the result of a probe. Call it for every probe, even while the agent is on hold.
    pub fn observe(&mut self, found: Firewall) {
        self.had_isolation |= found.isolation == Rules::Loaded;
        if found.incus == Rules::Loaded {
            (self.had_incus_rules, self.last_reload) = (true, None);
        }
    }

    /// Returns the repair to run now, if any. `may_restart` means that the agent has its start hook, and that a restart
    /// would fail no rollout.
    pub fn next(&mut self, found: Firewall, may_restart: bool, uptime: Duration) -> Option<Repair> {
        let needs_restart = match found.isolation {
            Rules::Missing => self.had_isolation || self.has_new_hook || uptime >= RETRY_INTERVAL,
            // Isolation can look loaded after a flush: a workload that has started since then loads the table, but only
            // for its own stack.
            Rules::Loaded | Rules::Unknown => self.had_incus_rules && found.incus == Rules::Missing,
        };
        if needs_restart && may_restart {
            return Some(Repair::RestartAgent);
        }
        let pause = match self.last_reload {
            _ if found.incus != Rules::Missing => return None,
            Some((at, pause)) if uptime < at + pause => return None,
            Some((_, pause)) => pause.saturating_mul(2),
            None => FIRST_RETRY,
        };
        self.last_reload = Some((uptime, pause));
        Some(Repair::ReloadIncusRules)
    }
}

#[cfg(test)]
mod tests;
