//! Brings a member back, and decides which instances it starts when it boots.

use std::sync::Arc;

use tokio::time::Instant;

use super::super::Incus;
use super::super::instance::{Instance, Power, power};
use super::super::state::{Key, State};
use super::POWER;

/// Makes a member reachable again. If it was off, it boots and starts instances, unless it is evacuated.
pub(in super::super) fn come_back(incus: &Arc<Incus>, name: &str) {
    let starting = {
        let mut state = incus.state();
        let mut members = state.members.iter_mut();
        let Some(member) = members.find(|member| member.name == name) else {
            return;
        };
        member.silent_since = None;
        let boots = std::mem::take(&mut member.is_off);
        if boots {
            member.booted_at = Some(Instant::now());
        }
        if !boots || member.is_evacuated {
            return;
        }
        state.stopped_on(name, starts_at_boot)
    };
    for of in starting {
        // An instance with a broken image stays stopped.
        let _ = power::switch_on(incus, &of);
    }
}

fn starts_at_boot(instance: &Instance) -> bool {
    match instance
        .expanded
        .0
        .get("boot.autostart")
        .map(String::as_str)
    {
        None | Some("" | "last-state") => was_running(instance),
        Some(value) => value == "true",
    }
}

/// Whether the instance ran until an evacuation or a power cut stopped it.
pub(super) fn was_running(instance: &Instance) -> bool {
    instance.config.get(POWER).map(String::as_str) == Some("RUNNING")
}

impl State {
    /// Returns the member's stopped instances that satisfy `is_wanted`.
    pub(super) fn stopped_on(&self, member: &str, is_wanted: fn(&Instance) -> bool) -> Vec<Key> {
        let mut here = self.located(member);
        here.retain(|of| {
            let instance = &self.instances[of];
            instance.power == Power::Stopped && is_wanted(instance)
        });
        here
    }
}
