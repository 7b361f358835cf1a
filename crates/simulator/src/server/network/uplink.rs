//! The unmanaged bridge that connects each member to the LAN, and has the member's address.

use serde_json::{Value, json};

use super::super::Incus;
use super::super::answer::{Answer, ApiError, HandlerResult};
use super::super::call::Call;
use super::super::state::State;

pub(super) fn shown(state: &State, name: &str) -> Option<Value> {
    (state.uplink == Some(name)).then(|| {
        json!({
            "config": {}, "description": "", "name": name, "type": "bridge", "used_by": [], "managed": false,
            "status": "", "locations": null, "project": "default",
        })
    })
}

pub(super) fn state(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let state = incus.state();
    let member = state.member(state.requested_member(call));
    let Some(member) = member.filter(|_| state.uplink == Some(name)) else {
        return Err(ApiError::new(
            404,
            format!("Network interface {name:?} not found"),
        ));
    };
    let address = member.address();
    Ok(Answer::sync(&json!({
        "addresses": [{ "family": "inet", "address": address.split(':').next(), "netmask": "24", "scope": "global" }],
        "counters": null, "hwaddr": "", "mtu": 1500, "state": "up", "type": "broadcast",
        "bridge": { "upper_devices": ["eno1"] },
    })))
}
