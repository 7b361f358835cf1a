//! Converts between the values of `homelab_private_network` and the cluster.

use domain_fleet::facts::Facts;
use domain_fleet::store::private_network::{NetworkRecord, Phase};
use domain_spec::app::declared::SpecError;
use domain_spec::bridge_name;
use domain_spec::private_network::{DeclaredNetwork, NetworkSpec};
use domain_workloads::networking::tunnels;
use incus::KnownCluster;
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use reconcile::snapshot::Snapshot;
use serde::{Deserialize, Serialize};
use tfplugin::{ReadState, Value};

use crate::given::fields;
use crate::resources::private_state::PinnedCluster;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Private {
    pub(super) cluster: Option<PinnedCluster>,
    /// The repairs that the last refresh has found necessary.
    pub(super) steps: Vec<String>,
}

impl Private {
    pub(super) fn cluster(&self) -> Option<KnownCluster> {
        self.cluster.as_ref()?.known()
    }

    pub(super) fn read(bytes: &[u8]) -> Self {
        serde_json::from_slice(bytes).unwrap_or_default()
    }

    pub(super) fn write(cluster: &Cluster, steps: Vec<String>) -> Vec<u8> {
        let cluster = cluster.client.known_cluster().map(PinnedCluster::from);
        serde_json::to_vec(&Self { cluster, steps }).unwrap_or_default()
    }
}

pub(super) fn spec(object: &Value) -> Result<NetworkSpec, SpecError> {
    fields::<DeclaredNetwork>(object).spec()
}

pub(super) fn name_of(object: &Value) -> &str {
    object.attr("name").as_str().unwrap_or_default()
}

pub(super) fn set_outputs(state: &mut Value, record: &NetworkRecord) {
    state.set_attr(
        "bridge",
        bridge_name::of_network(&record.project, name_of(state)),
    );
    state.set_attr("cidr", record.cidr.to_string());
    state.set_attr("mtu", u64::from(record.mtu));
    state.set_attr("owner", record.owner.as_str());
    state.set_attr("steps", Value::List(Vec::new()));
}

pub(super) fn refresh(
    cluster: &Cluster,
    snapshot: &Snapshot,
    facts: &Facts,
    read: &mut ReadState,
) -> Result<(), Error> {
    let name = name_of(&read.state).to_owned();
    let refuse = |why: &str| Err(Error::refused(why.to_owned()));
    let record = match snapshot
        .fleet
        .readable_network(&name)
        .map_err(Error::refused)?
    {
        None if cluster.client.is_ambiguous() => {
            return refuse(
                "it may be on another cluster. Set `server_fingerprints` in the provider block",
            );
        }
        None => {
            read.state = Value::Null;
            return Ok(());
        }
        Some(record) if record.project != cluster.project => {
            return refuse(&format!(
                "it belongs to the project {:?}. Correct `project`",
                record.project
            ));
        }
        // An import has no owner yet.
        Some(record)
            if read
                .state
                .attr("owner")
                .as_str()
                .is_some_and(|owner| owner != record.owner) =>
        {
            return refuse(
                "another configuration owns it now. Remove it from this state with `tofu state rm`",
            );
        }
        Some(record) => record,
    };
    set_outputs(&mut read.state, record);
    let bridge = bridge_name::of_network(&cluster.project, &name);
    let outdated = tunnels::outdated(
        &bridge,
        &snapshot.listing.instances,
        &tunnels::members(&snapshot.listing.urls),
    );
    let steps = [
        (record.phase != Phase::Active)
            .then(|| "keep the network, whose last change was interrupted".to_owned()),
        (!facts.networks.contains_key(&bridge)).then(|| format!("create the bridge {bridge}")),
        (!outdated.is_empty()).then(|| "connect the current members".to_owned()),
    ];
    read.private = Private::write(cluster, steps.into_iter().flatten().collect());
    Ok(())
}
