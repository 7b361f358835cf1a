//! Endpoints for the server itself, cluster members and cluster groups.

use serde::Deserialize;
use serde_json::{Value, json};

use super::answer::{Answer, ApiError, HandlerResult};
use super::call::Call;
use super::member::Member;
use super::state::{ARCHITECTURE, Config, State, merge};
use super::{Incus, trust};

/// The Incus release that the simulator imitates.
const VERSION: &str = "6.0.4";

/// The API extensions that the product checks for. A real Incus 6.0.4 lists 450 extensions.
const EXTENSIONS: [&str; 5] = [
    "clustering_join_token",
    "clustering_evacuation",
    "clustering_groups",
    "cluster_member_state",
    "instance_move_config",
];

#[derive(Deserialize, Default)]
#[serde(default)]
struct Body {
    name: String,
    config: Config,
    groups: Option<Vec<String>>,
    failure_domain: Option<String>,
}

/// Returns the fingerprint of the cluster's certificate.
pub(super) fn fingerprint(state: &State) -> String {
    match &state.certificate {
        Some(certificate) => certificate.fingerprint.clone(),
        None => trust::fingerprint("certificate of the cluster"),
    }
}

pub(super) fn server(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    let name = state.requested_member(call);
    if call.target().is_some() && !state.has_member(name) {
        return Err(no_member());
    }
    let clustered = state.is_clustered();
    let machine = state.machine(name);
    let shown = if clustered || machine.is_some() {
        name
    } else {
        "simulator"
    };
    let extensions = [&EXTENSIONS[..], &state.later_extensions].concat();
    let mut server = json!({
        "config": state.config, "api_extensions": extensions, "api_status": "stable", "api_version": "1.0",
        "auth": "trusted", "public": false, "auth_methods": ["tls"], "auth_user_name": "root",
        "auth_user_method": "unix",
        "environment": {
            "addresses": [], "architectures": [ARCHITECTURE, "i686"], "certificate": "",
            "certificate_fingerprint": fingerprint(&state), "driver": "lxc | qemu", "driver_version": "5.0.2 | 7.2.0",
            "firewall": "nftables", "kernel": "Linux", "kernel_architecture": ARCHITECTURE, "kernel_features": {},
            "kernel_version": "6.1.0", "lxc_features": {}, "os_name": "Simulator", "os_version": "1",
            "project": "default", "server": "incus", "server_clustered": clustered,
            "server_event_mode": "full-mesh", "server_name": shown, "server_pid": std::process::id(),
            "server_version": VERSION, "storage": "", "storage_version": "",
            "storage_supported_drivers": [{ "Name": "dir", "Version": "1", "Remote": false }],
        },
    });
    if let Some(machine) = machine {
        let of_cluster = state.certificate.as_ref();
        machine.host().describe(&mut server, of_cluster);
    }
    Ok(Answer::sync(&server))
}

/// Handles `GET /1.0/cluster`. As in Incus, `member_config` lists the keys for a joining member, with empty values.
pub(super) fn get(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    let keys = state.pools.keys().flat_map(|pool| {
        let key = |key| json!({ "entity": "storage-pool", "name": pool, "key": key, "value": "" });
        ["source", "source.wipe", "zfs.pool_name", "size"].map(key)
    });
    Ok(Answer::sync(&json!({
        "server_name": state.requested_member(call), "enabled": state.is_clustered(), "member_config": keys.collect::<Vec<_>>(),
    })))
}

/// Sets keys of the server's configuration.
pub(super) fn configure(incus: &Incus, call: &Call) -> HandlerResult {
    let body: Body = call.json()?;
    const GROUPS: [&str; 11] = [
        "acme",
        "backups",
        "cluster",
        "core",
        "images",
        "instances",
        "logging",
        "network",
        "oidc",
        "storage",
        "user",
    ];
    let is_known = |key: &str| {
        let group = key.split_once('.');
        group.is_some_and(|(group, _)| GROUPS.contains(&group))
    };
    if let Some((key, value)) = body.config.iter().find(|(key, _)| !is_known(key)) {
        let text = format!("cannot set '{key}' to '{value}': unknown key");
        return Err(ApiError::new(400, text));
    }
    let mut state = incus.state();
    let member = state.requested_member(call);
    let is_volume = |key: &str| key.starts_with("storage.") && key.ends_with("_volume");
    let is_missing = |(key, path): &(&String, &String)| {
        let mut here = state
            .volumes
            .iter()
            .filter(|one| one.location == state.location_of(member));
        is_volume(key) && !path.is_empty() && !here.any(|one| one.path() == **path)
    };
    if let Some((key, _)) = body.config.iter().find(is_missing) {
        let text = format!("Failed validation of \"{key}\": Storage volume not found");
        return Err(ApiError::new(400, text));
    }
    let mut config = body.config;
    if let Some(machine) = state.machine(member) {
        let own = config.extract_if(.., |key, _| {
            is_volume(key) || key.ends_with(".https_address")
        });
        merge(&mut machine.host().config, own.collect());
    }
    merge(&mut state.config, config);
    Ok(Answer::done())
}

fn shown(state: &State, member: &Member, index: usize) -> Value {
    let roles = state.roles(index);
    let (status, message) = state.status(member);
    let last_heartbeat = member
        .silent_since
        .filter(|_| status == "Offline")
        .map(|since| format!(" ({since:?})"));
    let message = message.to_owned() + &last_heartbeat.unwrap_or_default();
    json!({
        "roles": roles, "failure_domain": member.failure_domain, "description": "", "config": member.config,
        "groups": member.groups, "server_name": member.name, "url": format!("https://{}", member.address()),
        "database": roles.contains(&"database"), "status": status, "message": message, "architecture": ARCHITECTURE,
    })
}

fn clustered(state: &State) -> Result<(), ApiError> {
    if state.is_clustered() {
        Ok(())
    } else {
        Err(ApiError::new(500, "Server is not clustered"))
    }
}

pub(super) fn members(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    clustered(&state)?;
    let members = state.members.iter().enumerate();
    let shown = members.map(|(index, member)| {
        if call.is_recursive() {
            shown(&state, member, index)
        } else {
            json!(format!("/1.0/cluster/members/{}", member.name))
        }
    });
    Ok(Answer::sync(&shown.collect::<Vec<_>>()))
}

pub(super) fn member(incus: &Incus, name: &str) -> HandlerResult {
    let state = incus.state();
    clustered(&state)?;
    let mut members = state.members.iter().enumerate();
    let found = members.find(|(_, member)| member.name == name);
    let (index, member) = found.ok_or_else(no_member)?;
    Ok(Answer::sync(&shown(&state, member, index)))
}

/// Replaces a member's configuration, groups and failure domain.
pub(super) fn put_member(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let body: Body = call.json()?;
    let mut state = incus.state();
    clustered(&state)?;
    let exists = |group: &String| group == "default" || state.groups.contains_key(group);
    if !body.groups.iter().flatten().all(exists) {
        return Err(ApiError::new(404, "Cluster_group not found"));
    }
    let found = state.members.iter_mut().find(|member| member.name == name);
    let member = found.ok_or_else(no_member)?;
    member.config = body.config;
    if let Some(groups) = body.groups {
        member.groups = groups;
    }
    if let Some(domain) = body.failure_domain {
        member.failure_domain = domain;
    }
    Ok(Answer::done())
}

fn no_member() -> ApiError {
    ApiError::new(404, "Cluster member not found")
}

pub(super) fn groups(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    grouped(&state)?;
    let members = |group: &str| -> Vec<&str> {
        let all = state.members.iter();
        let inside = all.filter(|member| member.groups.iter().any(|one| one == group));
        inside.map(|member| member.name.as_str()).collect()
    };
    let others = state.groups.iter();
    let others = others.map(|(name, description)| (name.as_str(), description.as_str()));
    let groups = [("default", "Default cluster group")];
    let shown = groups.into_iter().chain(others).map(|(name, description)| {
        if call.is_recursive() {
            json!({ "description": description, "members": members(name), "name": name })
        } else {
            json!(format!("/1.0/cluster/groups/{name}"))
        }
    });
    Ok(Answer::sync(&shown.collect::<Vec<_>>()))
}

fn grouped(state: &State) -> Result<(), ApiError> {
    if state.is_clustered() {
        Ok(())
    } else {
        Err(ApiError::new(400, "This server is not clustered"))
    }
}

pub(super) fn create_group(incus: &Incus, call: &Call) -> HandlerResult {
    let body: Body = call.json()?;
    let mut state = incus.state();
    grouped(&state)?;
    if body.name == "default" || state.groups.contains_key(&body.name) {
        let text = "Failed to create \"cluster_groups\" entry: UNIQUE constraint failed: cluster_groups.name";
        return Err(ApiError::new(500, text));
    }
    let address = format!("/1.0/cluster/groups/{}", body.name);
    state.groups.insert(body.name, String::new());
    Ok(Answer::created(address))
}

pub(super) fn delete_group(incus: &Incus, name: &str) -> HandlerResult {
    let mut state = incus.state();
    grouped(&state)?;
    let found = state.groups.remove(name);
    found
        .map(|_| Answer::done())
        .ok_or_else(|| ApiError::new(404, "Cluster_group not found"))
}
