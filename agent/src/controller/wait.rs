//! Waits between two passes, and decides which events start the next one.

use std::time::Duration;

use domain_automation::agent::delays::Pause;
use domain_automation::agent::event::AgentEvent;
use domain_automation::agent::schedule::TaskKey;
use reconcile::clock;
use tokio::time::{Instant, sleep_until};

use super::{Controller, DEBOUNCE};
use crate::events::Events;

/// A pass follows this long after a workload on the agent's member has changed, so that its checks begin.
const CHECK_DELAY: Duration = Duration::from_secs(3);

/// A pass follows this long after a copy has changed its record or frozen a workload, because each copy does so often.
const DATA_DELAY: Duration = Duration::from_secs(10);

/// While apps are down, a pass follows this long after an event that can wait. A failover causes several events a
/// second, and the reads of each pass slow its starts down.
const RECOVERY_DELAY: Duration = Duration::from_secs(3);

impl Controller<'_> {
    /// Waits for the end of `pause`, or until something happens that needs a pass.
    pub(super) async fn wait(&mut self, events: &mut Events, pause: Pause) {
        let (earliest, mut until) = (Instant::now() + pause.min, Instant::now() + pause.max);
        loop {
            let delay = tokio::select! {
                biased;
                Some(event) = events.next() => {
                    let later = match &event {
                        AgentEvent::Data(_) if self.addresses.are_used() || self.reporter.has_page() => Some(DATA_DELAY),
                        AgentEvent::Frozen { member } if self.is_own(member) => Some(DATA_DELAY),
                        AgentEvent::Started { instance, member } | AgentEvent::Updated { instance, member } => {
                            (self.is_own(member) && !instance.starts_with(&self.prefix)).then_some(CHECK_DELAY)
                        }
                        _ => None,
                    };
                    let can_wait = self.is_recovering && event.can_wait(|member| self.is_own(member));
                    let soon = if can_wait { RECOVERY_DELAY } else { DEBOUNCE };
                    self.handle(event).then_some(soon).or(later)
                }
                Some((key, version, action)) = self.tasks.next() => {
                    // The pass that begins the next copy also sees the result of this one.
                    let is_routine = matches!(key, TaskKey::Copy(_)) && !self.agent.has_waiting_tasks();
                    self.agent.finish(key, version, action, self.started_at.elapsed());
                    Some(if is_routine { CHECK_DELAY } else { DEBOUNCE })
                }
                () = self.addresses.lan.silence.notified() => {
                    self.forwards = None;
                    Some(DEBOUNCE)
                }
                () = self.network_leases.changed.notified() => Some(DEBOUNCE),
                () = sleep_until(until) => return,
            };
            if let Some(delay) = delay {
                until = until.min(Instant::now() + delay).max(earliest);
            }
        }
    }

    fn is_own(&self, member: &str) -> bool {
        self.member.as_ref().is_none_or(|own| own == member)
    }

    /// Handles an event. Returns whether it needs a pass at once. Standby agents ignore most events about apps, unless
    /// an address may have to move, or they serve the status page.
    fn handle(&mut self, event: AgentEvent) -> bool {
        let has_addresses = self.addresses.are_used();
        let is_concerned = self.is_acting || has_addresses || self.reporter.has_page();
        match event {
            AgentEvent::Stopped { instance, by } => {
                self.agent.stops.record_stop(&instance, by, clock::now());
                is_concerned || instance.starts_with(&self.prefix)
            }
            AgentEvent::Started { instance, .. } => {
                self.agent.stops.forget(&instance);
                has_addresses || instance.starts_with(&self.prefix)
            }
            AgentEvent::Deleted(instance) => {
                self.agent.stops.forget(&instance);
                is_concerned
            }
            // An agent may have marked itself as ready, or published the health of its workloads.
            AgentEvent::Updated { instance, .. } => {
                is_concerned && instance.starts_with(&self.prefix)
            }
            AgentEvent::Changed => is_concerned,
            // A standby agent too must disarm the lease of a held app. Otherwise a split would cut that app off.
            AgentEvent::Hold => true,
            AgentEvent::Frozen { .. } => false,
            // A pass follows the end of this agent's own copy.
            AgentEvent::Data(unit) => {
                let is_copy =
                    |key: &TaskKey| matches!(key, TaskKey::Copy(own) if own.key() == unit);
                self.is_acting && !self.agent.running().any(is_copy)
            }
            AgentEvent::NetworkChanged => {
                self.cluster.forget_networks();
                self.forwards = None;
                true
            }
            // The agent app has the settings that every agent needs.
            AgentEvent::Published(app) => {
                is_concerned || self.prefix.strip_suffix('-') == Some(&app)
            }
            AgentEvent::Role | AgentEvent::Forward { .. } => {
                self.forwards = None;
                true
            }
            AgentEvent::Gap => {
                self.agent.stops.forget_crashes();
                (self.cluster, self.forwards) = (self.config.cluster(), None);
                true
            }
        }
    }
}
