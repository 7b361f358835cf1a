//! Network endpoints. The managed bridges carry no traffic, and only `incusbr0` has forwards.

pub(super) mod change;
mod uplink;

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;
use serde_json::{Value, json};

use super::Incus;
use super::answer::{Answer, ApiError, HandlerResult};
use super::call::{Call, object_url};
use super::state::{Config, State};

pub(super) const BRIDGE: &str = "incusbr0";

/// Whether an address is in the subnet of the bridge, 192.0.2.0/24.
pub(super) fn is_inside(address: IpAddr) -> bool {
    matches!(address, IpAddr::V4(address) if address.octets()[..3] == [192, 0, 2])
}

/// A managed bridge, or the body of a request for one.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Bridge {
    description: String,
    pub(super) config: Config,
    /// The keys that each member sets for itself, by member.
    #[serde(skip)]
    pub(super) member_config: BTreeMap<String, Config>,
}

impl Bridge {
    /// Returns a bridge like `incusbr0`.
    pub(super) fn standard() -> Self {
        Self::with_address("192.0.2.254/24")
    }

    pub(super) fn with_address(address: &str) -> Self {
        let config = [
            ("ipv4.address", address),
            ("ipv4.nat", "false"),
            ("ipv6.address", "none"),
        ];
        Self {
            config: config.map(|(key, value)| (key.into(), value.into())).into(),
            ..Self::default()
        }
    }
}

impl State {
    /// Whether this is a managed bridge other than `incusbr0`.
    pub(super) fn is_further_bridge(&self, name: &str) -> bool {
        name != BRIDGE && self.networks.contains_key(name)
    }

    /// Returns the URLs of the instances with a card on the network.
    fn users_of(&self, network: &str) -> Vec<String> {
        self.instances
            .iter()
            .filter(|(_, instance)| instance.is_on_network(network))
            .map(|((project, name), _)| object_url("instances", name, project))
            .collect()
    }
}

fn not_found() -> ApiError {
    ApiError::new(404, "Network not found")
}

fn shown(state: &State, call: &Call, name: &str) -> Option<Value> {
    let Some(bridge) = state.networks.get(name) else {
        return uplink::shown(state, name);
    };
    let members = state.members.iter();
    let locations = Vec::from_iter(members.map(|member| state.location_of(&member.name)));
    let own = call.target().and_then(|one| bridge.member_config.get(one));
    let config = BTreeMap::from_iter(bridge.config.iter().chain(own.into_iter().flatten()));
    // Thousands of instances may use `incusbr0`.
    let used_by = (name != BRIDGE).then(|| state.users_of(name));
    Some(json!({
        "config": config, "description": bridge.description, "name": name, "type": "bridge",
        "used_by": used_by.unwrap_or_default(), "managed": true, "status": "Created", "locations": locations,
        "project": "default",
    }))
}

pub(super) fn list(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    let managed = state.networks.keys().map(String::as_str);
    let shown = managed.chain(state.uplink).filter_map(|name| {
        if call.is_recursive() {
            shown(&state, call, name)
        } else {
            Some(json!(format!("/1.0/networks/{name}")))
        }
    });
    Ok(Answer::sync(&shown.collect::<Vec<_>>()))
}

pub(super) fn get(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let shown = shown(&incus.state(), call, name);
    Ok(Answer::sync(&shown.ok_or_else(not_found)?))
}

/// Handles `GET /1.0/networks/NAME/state`.
pub(super) fn state(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let bridge = incus.state().networks.get(name).cloned();
    // The bridge of a private network has no address. Its tunnels are not simulated, so it has no state either.
    let has_tunnels = |config: &BTreeMap<String, String>| {
        config.get("ipv4.address").is_some_and(|one| one == "none")
    };
    let Some(bridge) = bridge.filter(|one| !has_tunnels(&one.config)) else {
        return uplink::state(incus, call, name);
    };
    let address = |(key, family): (&str, &str)| {
        let (address, netmask) = bridge.config.get(key)?.split_once('/')?;
        Some(json!({ "family": family, "address": address, "netmask": netmask, "scope": "global" }))
    };
    let keys = [("ipv4.address", "inet"), ("ipv6.address", "inet6")];
    Ok(Answer::sync(&json!({
        "addresses": Vec::from_iter(keys.into_iter().filter_map(address)),
        "counters": null, "hwaddr": "", "mtu": 1500, "state": "up", "type": "broadcast",
        "bridge": { "upper_devices": [] },
    })))
}

pub(super) fn find(name: &str) -> Result<(), ApiError> {
    (name == BRIDGE).then_some(()).ok_or_else(not_found)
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
