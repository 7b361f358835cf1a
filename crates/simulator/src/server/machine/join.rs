//! Handles `PUT /1.0/cluster`, which creates or joins a cluster. As in a real Incus, a failed join is not rolled back:
//! the address, the used token, the trusted certificate, the pools and the networks remain.

use std::future::ready;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::super::answer::{ApiError, HandlerResult};
use super::super::call::Call;
use super::super::member::Member;
use super::super::operation::{self, Job};
use super::super::pool::Pool;
use super::super::state::State;
use super::super::{Incus, locked, trust};
use super::{Certificate, Machine};

const ADDRESS: &str = "cluster.https_address";

/// The stages of a join, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinStage {
    /// The cluster trusts the machine's certificate. The token is already used up at this stage.
    Trust,
    /// The machine creates the pools and the networks of the cluster.
    Pools,
    /// The cluster accepts the machine as a member.
    Acceptance,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Put {
    server_name: String,
    enabled: bool,
    server_address: String,
    cluster_address: String,
    cluster_certificate: String,
    cluster_token: String,
    member_config: Vec<Value>,
}

pub(super) fn put(machine: &Arc<Machine>, call: &Call) -> HandlerResult {
    let put: Put = call.json()?;
    if put.server_name != machine.name || !put.enabled {
        let text = "The simulator only enables clustering, and only under the host name";
        return Err(ApiError::new(400, text));
    }
    if machine.is_clustered() {
        return Err(ApiError::new(400, "This server is already clustered"));
    }
    let (description, outcome) = if put.cluster_address.is_empty() {
        ("Creating bootstrap node", bootstrap(machine))
    } else {
        let cluster = find_cluster(machine, &put).map_err(|text| ApiError::new(400, text))?;
        ("Joining cluster", join(machine, cluster, &put))
    };
    let job = Job {
        description,
        project: String::new(),
        location: machine.name.clone(),
        resources: json!({ "cluster": [] }),
        names_project: false,
    };
    let outcome = outcome.map_err(|text| ApiError::new(500, text));
    let work = |_| ready(outcome.map(|()| Value::Null));
    Ok(operation::begin(&machine.incus(), job, work))
}

fn bootstrap(machine: &Machine) -> Result<(), &'static str> {
    if !machine.host().config.contains_key(ADDRESS) {
        return Err("Cannot use wildcard core.https_address for cluster.https_address");
    }
    machine.create_cluster();
    Ok(())
}

impl Machine {
    /// Creates a cluster with this machine as its only member, like an IncusOS seed with the role `bootstrap`.
    pub fn create_cluster(&self) {
        self.host().set(ADDRESS, &self.address);
        let (own, incus) = (self.certificate(), self.incus());
        let mut state = incus.state();
        state.certificate = Some(Certificate::generate());
        state.trust_member(&self.name, own.fingerprint);
    }
}

fn find_cluster(machine: &Machine, put: &Put) -> Result<Arc<Incus>, &'static str> {
    if put.server_address != machine.address {
        return Err("Invalid server address");
    }
    let lan = machine.lan.upgrade().unwrap_or_default();
    let lan = locked(&lan);
    let mut members = lan.iter().filter(|one| one.is_on() && one.is_clustered());
    let member = members.find(|one| one.address == put.cluster_address);
    let member = member.ok_or("Failed to connect to target cluster node")?;
    if member.certificate().pem != put.cluster_certificate {
        return Err("No target cluster member certificate provided");
    }
    Ok(member.incus())
}

fn join(machine: &Arc<Machine>, cluster: Arc<Incus>, put: &Put) -> Result<(), &'static str> {
    let fails_at = machine.host().join_fails_at;
    let reach = |stage, failure| match fails_at {
        Some(failing) if failing == stage => Err(failure),
        _ => Ok(()),
    };
    machine.host().set(ADDRESS, &put.server_address);
    let (certificate, own) = (machine.certificate(), machine.incus());
    let (mut own, mut state) = (own.state(), cluster.state());
    trust::spend_token(&mut state, &put.cluster_token)?;
    reach(JoinStage::Trust, "Failed to setup cluster trust")?;
    state.trust_member(&machine.name, certificate.fingerprint);
    reach(JoinStage::Pools, "Failed to initialize member")?;
    create_pools(machine, &mut own, &state, put)?;
    own.networks.extend(state.networks.clone());
    let rejected = "Failed request to add member: Address is in use";
    reach(JoinStage::Acceptance, rejected)?;
    let member = Member::new(machine.name.clone(), Arc::downgrade(machine));
    state.members.push(member);
    drop(state);
    *locked(&machine.database) = cluster;
    Ok(())
}

fn create_pools(
    machine: &Machine,
    own: &mut State,
    cluster: &State,
    put: &Put,
) -> Result<(), &'static str> {
    for (name, pool) in &cluster.pools {
        if own.pools.contains_key(name) {
            return Err(
                "Failed to initialize member: Config key \"source\" is cluster member specific",
            );
        }
        let is_source = |one: &&Value| {
            one["entity"] == "storage-pool" && one["name"] == *name && one["key"] == "source"
        };
        let source = put.member_config.iter().find(is_source);
        let mut pool = Pool::new(&pool.driver);
        // Without a source Incus puts the pool into a file on the system disk.
        if let Some(source) = source.and_then(|one| one["value"].as_str()) {
            if !machine.host().datasets.insert(source.to_owned()) {
                return Err(
                    "Failed to initialize member: Provided ZFS pool (or dataset) isn't empty",
                );
            }
            pool.config.insert("source".to_owned(), source.to_owned());
        }
        own.pools.insert(name.clone(), pool);
    }
    Ok(())
}
