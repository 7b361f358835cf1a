//! Waits between two passes, and decides which events start the next one.

use std::time::Duration;

use domain_automation::agent::delays::Pause;
use reconcile::context::clock;
use tokio::time::{Instant, sleep_until};

use super::{Controller, DEBOUNCE};
use crate::events::{AgentEvent, Events};

/// A pass follows this long after a workload on the agent's member has changed, so that its checks begin.
const CHECK_DELAY: Duration = Duration::from_secs(3);

/// A standby agent reads the records of copies this long after a change, because frequent copies write several each.
const DATA_DELAY: Duration = Duration::from_secs(10);

impl Controller<'_> {
    /// Waits for the end of `pause`, or until something happens that needs a pass.
    pub(super) async fn wait(&mut self, events: &mut Events, pause: Pause) {
        let (earliest, mut until) = (Instant::now() + pause.min, Instant::now() + pause.max);
        loop {
            let delay = tokio::select! {
                biased;
                Some(event) = events.next() => {
                    let is_here = self.is_here(&event);
                    let is_data = matches!(event, AgentEvent::Data) && self.addresses.are_used();
                    let later = is_here.then_some(CHECK_DELAY).or(is_data.then_some(DATA_DELAY));
                    self.handle(event).then_some(DEBOUNCE).or(later)
                }
                Some((key, version, action)) = self.tasks.next() => {
                    self.agent.schedule.finish(key, version, action, self.started_at.elapsed());
                    Some(DEBOUNCE)
                }
                () = self.addresses.lan.silence.notified() => Some(DEBOUNCE),
                () = self.network_leases.changed.notified() => Some(DEBOUNCE),
                () = sleep_until(until) => return,
            };
            if let Some(delay) = delay {
                until = until.min(Instant::now() + delay).max(earliest);
            }
        }
    }

    /// Whether an event reports a start or a change of a workload on this agent's member.
    fn is_here(&self, event: &AgentEvent) -> bool {
        let (AgentEvent::Started { instance, member } | AgentEvent::Updated { instance, member }) =
            event
        else {
            return false;
        };
        !instance.starts_with(&self.prefix) && self.member.as_ref().is_none_or(|own| own == member)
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
            AgentEvent::Data => self.is_acting || self.reporter.has_page(),
            // The agent app has the settings that every agent needs.
            AgentEvent::Published(app) => {
                is_concerned || self.prefix.strip_suffix('-') == Some(&app)
            }
            AgentEvent::Role | AgentEvent::Network => {
                self.network = None;
                true
            }
            AgentEvent::Gap => {
                self.agent.stops.forget_crashes();
                (self.cluster, self.network) = (self.config.cluster(), None);
                true
            }
        }
    }
}
