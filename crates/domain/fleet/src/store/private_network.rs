//! Defines the profile `network.<name>.r<N>`, which stores the settings and the address allocations of a private
//! network: a network across all members on which apps reach each other by name.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Strategy};
use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};

use super::Fleet;
use super::entry::Kind;
use super::record::{IfUnreadable, Record, UnknownFields};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkRecord {
    /// The random id of the configuration that owns the network.
    pub owner: String,
    /// The project of the workloads.
    pub project: String,
    pub cidr: Ipv4Net,
    pub mtu: u32,
    pub phase: Phase,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub leases: BTreeMap<Ipv4Addr, Lease>,
    /// The last allocated address. Allocation continues after it, so that an address that a client has cached isn't
    /// soon reused for another app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_address: Option<Ipv4Addr>,
    /// What the agent's last probe has found.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Fault>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for NetworkRecord {
    const PROFILE: &'static str = Kind::Network.prefix();
    const KEY: &'static str = "user.homelab-ops.network";
    /// [`Fleet::readable_network`] fails for an unreadable record. Callers use it to get addresses and names.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Report;
    type Subject = str;
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// The network is not in any OpenTofu state yet, so the next create resumes this one.
    #[default]
    Creating,
    Active,
    /// The network was destroyed, and is deleted once its last app or job is gone.
    Terminating,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Lease {
    /// The name of an app or a job.
    pub app: String,
    pub holder: Holder,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Holder {
    /// All generations of an exclusive replica, by [`Place::key`].
    Place(String),
    /// One stateless workload, or one run of a job.
    Instance(String),
}

impl Lease {
    pub fn of_workload(spec: &AppSpec, place: &Place, instance: &str) -> Self {
        match spec.strategy() {
            Strategy::StopReplace => Self::of_place(&spec.name, place),
            Strategy::BlueGreen => Self::of_instance(&spec.name, instance),
        }
    }

    pub fn of_place(app: &str, place: &Place) -> Self {
        Self {
            app: app.to_owned(),
            holder: Holder::Place(place.key()),
        }
    }

    pub fn of_instance(app: &str, instance: &str) -> Self {
        Self {
            app: app.to_owned(),
            holder: Holder::Instance(instance.to_owned()),
        }
    }
}

/// Two members that can't exchange the packets of a network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    pub members: [String; 2],
    pub cause: String,
    pub help: String,
}

impl NetworkRecord {
    pub fn address_of(&self, lease: &Lease) -> Option<Ipv4Addr> {
        self.leases
            .iter()
            .find_map(|(address, one)| (one == lease).then_some(*address))
    }
}

impl Fleet {
    /// Returns the record of a private network, if it has one. Fails if that can't be read.
    pub fn readable_network(&self, name: &str) -> Result<Option<&NetworkRecord>, String> {
        match (
            self.networks.get(name),
            self.record_numbers.get(&(Kind::Network, name.to_owned())),
        ) {
            (None, Some(number)) => Err(format!(
                "the profile `network.{name}.r{number}` of the fleet project can't be read. `homelabctl status` says what to do"
            )),
            (record, _) => Ok(record),
        }
    }

    /// Returns the private networks on which an app or a job may have a card, now or after its next start.
    pub fn networks_of(&self, name: &str) -> BTreeSet<&String> {
        let of_app = self
            .apps
            .get(name)
            .into_iter()
            .flat_map(|record| record.live_specs().chain(record.pending()));
        let of_job = self
            .jobs
            .get(name)
            .and_then(|job| job.live_entry()?.spec.as_ref()?.container());
        of_app
            .chain(of_job)
            .flat_map(|spec| &spec.networking.private_networks)
            .collect()
    }

    /// Returns the apps and jobs of a private network.
    pub fn network_users<'a>(&'a self, network: &'a str) -> impl Iterator<Item = &'a str> {
        let names = self.apps.keys().chain(self.jobs.keys()).map(String::as_str);
        names.filter(move |name| self.networks_of(name).iter().any(|one| *one == network))
    }
}
