//! Creates, changes and deletes managed bridges.

use serde_json::Value;

use super::super::Incus;
use super::super::answer::{Answer, ApiError, HandlerResult};
use super::super::call::Call;
use super::super::state::{Config, State, merge};
use super::{Bridge, not_found};

/// The keys that each member sets for itself.
const MEMBER_KEYS: [&str; 2] = ["bridge.external_interfaces", "parent"];

impl State {
    /// A change without a target needs every member.
    fn check_all_answer(&self) -> Result<(), ApiError> {
        match self.members.iter().find(|one| !self.answers(&one.name)) {
            Some(one) => Err(ApiError::new(
                500,
                format!("peer node {} is down", one.address()),
            )),
            None => Ok(()),
        }
    }

    /// In a cluster, [`MEMBER_KEYS`] need a target, and other keys must have none.
    fn check_scope(&self, call: &Call, config: &Config) -> Result<(), ApiError> {
        let has_target = call.target().is_some();
        let is_wrong = |key: &&String| MEMBER_KEYS.contains(&key.as_str()) != has_target;
        let text = match config.keys().find(is_wrong).filter(|_| self.is_clustered()) {
            None => return Ok(()),
            Some(key) if has_target => {
                format!("Config key {key:?} may not be used as member-specific key")
            }
            Some(key) => format!("Config key {key:?} is cluster member specific"),
        };
        Err(ApiError::new(400, text))
    }
}

/// Notes a member's keys, or without a target creates the bridge. Unlike in Incus, no read shows a pending bridge.
pub(in super::super) fn create(incus: &Incus, call: &Call) -> HandlerResult {
    let (post, mut bridge): (Value, Bridge) = (call.json()?, call.json()?);
    let (name, mut state) = (post["name"].as_str().unwrap_or_default(), incus.state());
    state.check_scope(call, &bridge.config)?;
    if state.networks.contains_key(name) {
        return Err(ApiError::new(
            409,
            format!("Network {name:?} already exists"),
        ));
    }
    if let Some(member) = call.target() {
        let pending = state.pending_networks.entry(name.to_owned()).or_default();
        pending.insert(member.to_owned(), bridge.config);
    } else {
        check_supported(&state, name, &bridge.config)?;
        state.check_all_answer()?;
        let address = bridge.config.entry("ipv4.address".to_owned()).or_default();
        if matches!(address.as_str(), "" | "auto") {
            // A range for tests (RFC 2544), which no real host uses.
            state.last_subnet = state.last_subnet.wrapping_add(1);
            *address = format!("198.18.{}.1/24", state.last_subnet);
        }
        bridge.member_config = state.pending_networks.remove(name).unwrap_or_default();
        state.networks.insert(name.to_owned(), bridge);
    }
    Ok(Answer::created(format!("/1.0/networks/{name}")))
}

/// Refuses the bridge of an app. An agent that gets one would configure the network of the test's machine.
fn check_supported(state: &State, name: &str, config: &Config) -> Result<(), ApiError> {
    let is_bare = config.get("ipv4.address").is_some_and(|one| one == "none");
    let is_supported = match config.get("security.acls") {
        Some(acl) => state.acls.contains(acl),
        None => is_bare || name.starts_with("homelab-s"),
    };
    let text = "The simulator creates only bridges of stacks, with an ACL or without a subnet";
    is_supported
        .then_some(())
        .ok_or_else(|| ApiError::new(400, text))
}

pub(in super::super) fn patch(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let (patch, mut state): (Bridge, _) = (call.json()?, incus.state());
    state.check_scope(call, &patch.config)?;
    if call.target().is_none() {
        state.check_all_answer()?;
    }
    let bridge = state.networks.get_mut(name).ok_or_else(not_found)?;
    let config = match call.target() {
        Some(member) => bridge.member_config.entry(member.to_owned()).or_default(),
        None => &mut bridge.config,
    };
    merge(config, patch.config);
    bridge.description = patch.description;
    Ok(Answer::done())
}

pub(in super::super) fn delete(incus: &Incus, name: &str) -> HandlerResult {
    let mut state = incus.state();
    state.pending_networks.remove(name);
    state.networks.get(name).ok_or_else(not_found)?;
    if !state.users_of(name).is_empty() {
        return Err(ApiError::new(400, "The network is currently in use"));
    }
    state.check_all_answer()?;
    state.networks.remove(name);
    Ok(Answer::done())
}
