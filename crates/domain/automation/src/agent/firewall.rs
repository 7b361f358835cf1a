//! Decides how to notice that a member's nftables rules were flushed, and how to load them again.
//!
//! Incus has no request that lists the rules. So [`probe`] judges them by what happens to a packet.

pub mod probe;
pub mod reload;
pub mod report;
pub mod tables;

use core::time::Duration;

use domain_fleet::health::firewall::{Firewall, Rules};

/// The pause after a restart that has not helped.
const RETRY_INTERVAL: Duration = Duration::from_secs(600);

/// The pause after the first reload. It doubles without a limit, because each reload disturbs the bridges.
const FIRST_RETRY: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repair {
    /// The agent's start hook loads the isolation.
    RestartAgent,
    ReloadIncusRules,
}

/// What an agent remembers until it restarts. It keeps a repair that doesn't help from running in a loop.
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

    /// Takes in each probe, also while the agent is on hold.
    pub fn observe(&mut self, found: Firewall) {
        self.had_isolation |= found.isolation == Rules::Loaded;
        if found.incus == Rules::Loaded {
            (self.had_incus_rules, self.last_reload) = (true, None);
        }
    }

    /// `may_restart` says that the agent has its hook, and that a restart fails no rollout.
    pub fn next(&mut self, found: Firewall, may_restart: bool, uptime: Duration) -> Option<Repair> {
        let needs_restart = match found.isolation {
            Rules::Missing => self.had_isolation || self.has_new_hook || uptime >= RETRY_INTERVAL,
            // A workload that has started since the flush has loaded the table for its own stack only.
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
