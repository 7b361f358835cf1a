//! Network endpoints. Every member has one managed bridge, which carries no traffic.

use std::net::IpAddr;

use serde_json::{Value, json};

use super::Incus;
use super::answer::{Answer, ApiError, HandlerResult};
use super::call::Call;
use super::state::State;

pub(super) const BRIDGE: &str = "incusbr0";

/// Whether an address is in the subnet of the bridge, 192.0.2.0/24.
pub(super) fn is_inside(address: IpAddr) -> bool {
    matches!(address, IpAddr::V4(address) if address.octets()[..3] == [192, 0, 2])
}

fn shown(state: &State, name: &str) -> Value {
    let members = state.members.iter();
    let locations: Vec<String> = members
        .map(|member| state.location_of(&member.name))
        .collect();
    json!({
        "config": { "ipv4.address": "192.0.2.254/24", "ipv4.nat": "false", "ipv6.address": "none" },
        "description": "", "name": name, "type": "bridge", "used_by": [], "managed": true, "status": "Created",
        "locations": locations, "project": "default",
    })
}

pub(super) fn list(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    let shown = state.networks.iter().map(|name| {
        if call.is_recursive() {
            shown(&state, name)
        } else {
            json!(format!("/1.0/networks/{name}"))
        }
    });
    Ok(Answer::sync(&shown.collect::<Vec<_>>()))
}

/// Creates a bridge at the request without a target. Only instances can use it.
pub(super) fn create(incus: &Incus, call: &Call) -> HandlerResult {
    let post: Value = call.json()?;
    let name = post["name"].as_str().unwrap_or_default();
    let has_acl = post["config"]["security.acls"].is_string();
    if call.target().is_none() && !has_acl && post["config"]["ipv4.address"] == "none" {
        incus.state().bare_bridges.insert(name.to_owned());
    } else if call.target().is_none() {
        let acl = post["config"]["security.acls"].as_str().unwrap_or_default();
        if !incus.state().acls.contains(acl) {
            return Err(ApiError::new(
                400,
                "The simulator creates only bridges with an ACL or without a subnet",
            ));
        }
        incus.state().networks.insert(name.to_owned());
    }
    Ok(Answer::created(format!("/1.0/networks/{name}")))
}

pub(super) fn delete(incus: &Incus, name: &str) -> HandlerResult {
    let mut state = incus.state();
    let deleted = state.networks.take(name).or(state.bare_bridges.take(name));
    deleted.ok_or_else(|| ApiError::new(404, "Network not found"))?;
    Ok(Answer::done())
}

pub(super) fn get(incus: &Incus, name: &str) -> HandlerResult {
    if incus.state().bare_bridges.contains(name) {
        let mut bridge = shown(&incus.state(), name);
        bridge["config"] = json!({ "ipv4.address": "none", "ipv6.address": "none" });
        return Ok(Answer::sync(&bridge));
    }
    find(name)?;
    Ok(Answer::sync(&shown(&incus.state(), name)))
}

pub(super) fn find(name: &str) -> Result<(), ApiError> {
    if name == BRIDGE {
        Ok(())
    } else {
        Err(ApiError::new(404, "Network not found"))
    }
}

pub(super) fn create_acl(incus: &Incus, call: &Call) -> HandlerResult {
    let post: Value = call.json()?;
    let name = post["name"].as_str().unwrap_or_default();
    incus.state().acls.insert(name.to_owned());
    Ok(Answer::created(format!("/1.0/network-acls/{name}")))
}

pub(super) fn delete_acl(incus: &Incus, name: &str) -> HandlerResult {
    let deleted = incus.state().acls.take(name);
    deleted.ok_or_else(|| ApiError::new(404, "Network ACL not found"))?;
    Ok(Answer::done())
}
