//! Forms a cluster from running daemons, and creates its pool and network. A lab with one member stays a standalone
//! server.

use anyhow::{Context, Result};
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::{Member, NETWORK, POOL};
use base64::Engine;

/// The lowest `cluster.offline_threshold` that Incus accepts, in seconds.
const OFFLINE_THRESHOLD: &str = "11";

pub(super) fn form(members: &[Member]) -> Result<()> {
    if members.len() > 1 {
        form_cluster(members)?;
    }
    create_on_all_members(
        "/1.0/storage-pools",
        &json!({ "name": POOL, "driver": "dir" }),
        &json!({}),
        members,
    )?;
    create_network(members)
}

pub(super) fn create_network(members: &[Member]) -> Result<()> {
    let network = json!({ "name": NETWORK, "type": "bridge" });
    let addressing = json!({
        "ipv4.address": "10.77.0.1/24", "ipv4.nat": "false", "ipv6.address": "none", "dns.mode": "none",
    });
    create_on_all_members("/1.0/networks", &network, &addressing, members)
}

/// Forms one cluster from `members`. Creates no pool and no network.
pub(super) fn form_cluster(members: &[Member]) -> Result<()> {
    let [first, joiners @ ..] = members else {
        return Ok(());
    };
    bootstrap(first)?;
    joiners
        .iter()
        .try_for_each(|joiner| join(first, joiner, joiner.name()))?;
    let observer = first.observer();
    members
        .iter()
        .try_for_each(|member| member.wait_listed(&observer, "Online"))
}

/// Turns a daemon into a cluster of one.
pub(super) fn bootstrap(first: &Member) -> Result<()> {
    let observer = first.observer();
    let listen = json!({ "config": { "core.https_address": format!("{}:8443", first.address()) } });
    observer.request("PATCH", "/1.0", Some(&listen))?;
    let enable = json!({ "server_name": first.name(), "enabled": true });
    observer
        .request_and_wait("PUT", "/1.0/cluster", Some(&enable))
        .context("bootstrapping the cluster")?;
    let impatient = json!({ "config": { "cluster.offline_threshold": OFFLINE_THRESHOLD } });
    observer
        .request("PATCH", "/1.0", Some(&impatient))
        .map(drop)
}

pub(crate) fn join(first: &Member, joiner: &Member, name: &str) -> Result<()> {
    let observer = first.observer();
    let invitation = observer.request(
        "POST",
        "/1.0/cluster/members",
        Some(&json!({ "server_name": name })),
    )?;
    let invitation = &invitation["metadata"]["metadata"];
    let token = json!({
        "server_name": name,
        "fingerprint": invitation["fingerprint"],
        "addresses": invitation["addresses"],
        "secret": invitation["secret"],
        "expires_at": invitation["expiresAt"],
    });
    let body = json!({
        "server_name": name,
        "enabled": true,
        "server_address": format!("{}:8443", joiner.address()),
        "cluster_address": format!("{}:8443", first.address()),
        "cluster_certificate": observer.get("/1.0")?["environment"]["certificate"],
        "cluster_token": STANDARD.encode(token.to_string()),
        "member_config": [],
    });
    let joined = joiner
        .observer()
        .request_and_wait("PUT", "/1.0/cluster", Some(&body));
    joined
        .with_context(|| format!("joining {}", joiner.name()))
        .map(drop)
}

/// Creates a pool or network. In a cluster, Incus needs a pending definition on each member first.
pub(super) fn create_on_all_members(
    path: &str,
    object: &Value,
    config: &Value,
    members: &[Member],
) -> Result<()> {
    let observer = members[0].observer();
    if members.len() > 1 {
        for member in members {
            observer.post(&format!("{path}?target={}", member.name()), object)?;
        }
    }
    let mut whole = object.clone();
    whole["config"] = config.clone();
    observer.post(path, &whole)
}
