//! Refreshes the state of `homelab_cluster_member`. Drift in `groups`, `config`, `failure_domain` and `state` shows in
//! those attributes, if they are configured. All other drift shows in `missing`.

use std::collections::BTreeMap;

use domain_machines::member::observation::{Member, Status};
use reconcile::member::{self, ClusterSnapshot};
use tfplugin::Value;

use super::model::declared;

/// Refreshes the state from the cluster. For a member that doesn't answer, updates only what the cluster's member list
/// reports, such as `status`. Ignores drift of such a member, because an apply couldn't correct it.
pub(super) fn refresh(state: &mut Value, member: &Member, view: &ClusterSnapshot) {
    observe(state, member, view);
    if member.server.is_none() {
        return;
    }
    if let Ok(mut spec) = declared(state).spec() {
        // Keep `groups`, `config`, `failure_domain` and `state` out of `missing`: `drift` reports their changes.
        spec.groups = None;
        spec.config.clear();
        spec.failure_domain = None;
        spec.state = None;
        state.set_attr("missing", list(member::missing(&spec, &view.seen)));
    }
    drift(state, member);
}

/// Sets the computed attributes that come from Incus.
pub(super) fn observe(state: &mut Value, member: &Member, view: &ClusterSnapshot) {
    let listed = view.members.get(&member.name);
    if let Some(listed) = listed {
        state.set_attr("status", listed.status.as_str());
        state.set_attr("roles", list(listed.roles.clone()));
        state.set_attr("architecture", listed.architecture.as_str());
    }
    if let Some(server) = &member.server {
        state.set_attr("server_version", server.version.text.as_str());
    }
    if let Some(address) = &member.address {
        state.set_attr("location", address.to_string());
    }
    // A value that Incus doesn't report becomes null, because a state can't hold unknown values.
    for name in [
        "status",
        "roles",
        "architecture",
        "server_version",
        "location",
    ] {
        if state.attr(name).is_unknown() {
            state.set_attr(name, Value::Null);
        }
    }
}

/// Copies the member's actual values into the configured attributes, so that the plan shows drift.
fn drift(state: &mut Value, member: &Member) {
    if let Some(declared) = state.attr("groups").as_list() {
        let mut before: Vec<&str> = declared.iter().filter_map(Value::as_str).collect();
        before.sort_unstable();
        if !before
            .into_iter()
            .eq(member.groups.iter().map(String::as_str))
        {
            state.set_attr("groups", list(member.groups.iter().cloned().collect()));
        }
    }
    if let Some(declared) = state.attr("config").as_map() {
        let config = config(declared, member);
        state.set_attr("config", Value::Map(config));
    }
    if !state.attr("failure_domain").is_null() {
        state.set_attr("failure_domain", member.failure_domain.as_str());
    }
    if !state.attr("state").is_null() {
        match member.status {
            Status::Online => state.set_attr("state", "online"),
            Status::Evacuated => state.set_attr("state", "evacuated"),
            // These statuses don't show whether the member will end up online or evacuated, so leave `state` unchanged.
            Status::Offline
            | Status::Evacuating
            | Status::Restoring
            | Status::Blocked
            | Status::Other => {}
        }
    }
}

/// Returns the member's actual values for the configured keys. Omits a key that the member lacks, unless it is
/// configured as empty, which means unset.
fn config(declared: &BTreeMap<String, Value>, member: &Member) -> BTreeMap<String, Value> {
    let one = |(key, before): (&String, &Value)| {
        let value = match member.config.get(key) {
            Some(value) => Value::from(value),
            None if before.as_str() == Some("") => before.clone(),
            None => return None,
        };
        Some((key.clone(), value))
    };
    declared.iter().filter_map(one).collect()
}

pub(super) fn list(texts: Vec<String>) -> Value {
    Value::List(texts.into_iter().map(Value::from).collect())
}

#[cfg(test)]
mod tests;
