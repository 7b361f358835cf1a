//! Lets a rollout health-check a workload on the app's own bridge, when this process has no route to that bridge.
//!
//! A temporary network forward can't do this, because Incus forwards a member's address to one bridge only. So the
//! workload gets a proxy device for the duration of its trial.

use std::net::SocketAddrV4;

use domain_fleet::observation::network::ServiceState;
use domain_fleet::observation::{Status, Workload};
use domain_spec::service::{Port, Transport, stable_hash};

use super::routes::CHECK_PORTS;
use crate::rollout::Inputs;
use crate::rollout::step::Step;

/// A proxy device from a port of the member to the port of a health check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckProxy {
    pub listen: u16,
    pub target: SocketAddrV4,
}

/// Returns the step that adds or removes the proxy device of a workload, if one is needed.
pub(crate) fn correction(
    inputs: &Inputs<'_>,
    state: &ServiceState,
    workload: &Workload,
    is_on_trial: bool,
) -> Option<Step> {
    let name = &workload.name;
    let proxy = match inputs.observation.nics.get(name)?.check_port {
        Some(_) if is_on_trial => return None,
        Some(_) => None,
        None if is_on_trial => Some(new_proxy(inputs, state, workload)?),
        None => return None,
    };
    Some(Step::SetCheckProxy {
        name: name.clone(),
        proxy,
        description: workload.description.clone(),
    })
}

fn new_proxy(inputs: &Inputs<'_>, state: &ServiceState, workload: &Workload) -> Option<CheckProxy> {
    let is_needed = workload.status == Status::Running
        && state.unrouted.contains(&workload.member)
        && state.is_on_own_bridge(inputs.observation, &workload.name);
    let checked = inputs.spec.health.check.port().filter(|_| is_needed)?;
    let is_free = |listen: &u16| {
        let port = Port {
            listen: *listen,
            target: checked,
            protocol: Transport::Tcp,
        };
        state
            .network
            .forwards
            .values()
            .all(|forward| forward.holder(port, "").is_none())
    };
    // Derive the port from the current time, so that the next pass tries a different port if this port is in use.
    let start =
        stable_hash(&format!("{} {}", workload.name, inputs.now.0)) as usize % CHECK_PORTS.len();
    Some(CheckProxy {
        listen: CHECK_PORTS.skip(start).chain(CHECK_PORTS).find(is_free)?,
        target: SocketAddrV4::new(*state.leases.get(&workload.name)?, checked),
    })
}
