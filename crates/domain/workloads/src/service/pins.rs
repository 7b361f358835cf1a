//! Assigns fixed IPv4 addresses to the workloads of a service or of an exclusive app.
//! A forward targets an address, and an expired DHCP lease could give that address to another app. Addresses are unique
//! in the cluster, because Incus won't move an instance to a member where its address is in use.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use domain_fleet::observation::network::{Nic, ServiceState};
use domain_fleet::observation::{Link, Observation, Status, Workload};
use domain_fleet::store::rollout_record::address::FixedAddress;
use domain_spec::service::stable_hash;
use domain_spec::value::mac::Mac;

use crate::rollout::Inputs;
use crate::rollout::step::Step;

const ADDRESS: &str = "ipv4.address";
const HWADDR: &str = "hwaddr";

/// Allocates fixed addresses during one rollout pass.
pub(crate) struct AddressAllocator<'a> {
    service_state: &'a ServiceState,
    observation: &'a Observation,
    /// The addresses that the app's workloads have or were just given.
    own: BTreeSet<Ipv4Addr>,
}

impl<'a> AddressAllocator<'a> {
    pub(crate) fn new(service_state: &'a ServiceState, inputs: &Inputs<'a>) -> Self {
        let observation = inputs.observation;
        let links = observation.nics.values().flat_map(|nics| &nics.links);
        let mut own: BTreeSet<Ipv4Addr> = links.filter_map(|link| link.fixed).collect();
        own.extend(service_state.leases.values());
        own.extend(&inputs.memory.reserved.addresses);
        Self {
            service_state,
            observation,
            own,
        }
    }

    /// Returns the NIC for a new workload, with a free IP address filled in; `None` to use the NIC as declared.
    pub(crate) fn new_nic(&mut self, workload: &str) -> Option<Nic> {
        let mut nic = self.unpinned_nic()?.clone();
        let address = self.allocate(&nic.network, workload)?;
        nic.settings.insert(ADDRESS.to_owned(), address.to_string());
        Some(nic)
    }

    /// Returns the NIC and addresses (IP and MAC) for an exclusive app's next workload. The order of preference is:
    /// the declared address, the address in `kept` unless another instance on `member` uses it, and a new address.
    pub(crate) fn exclusive_nic(
        &mut self,
        workload: &str,
        member: &Option<String>,
        kept: Option<&FixedAddress>,
    ) -> Option<(Nic, FixedAddress)> {
        let mut nic = self.service_state.nic.clone()?;
        nic.settings
            .retain(|key, value| !value.is_empty() || ![ADDRESS, HWADDR].contains(&key.as_str()));
        let bridge = self.service_state.network.bridges.get(&nic.network)?;
        let kept = kept.filter(|kept| kept.network == nic.network);
        let others: Vec<&Link> = self
            .neighbours(member)
            .filter(|link| link.network == nic.network)
            .collect();
        let ipv4 = match nic.settings.get(ADDRESS) {
            Some(declared) => declared.split('/').next()?.parse().ok()?,
            None => {
                let is_free = |one: &Ipv4Addr| {
                    bridge.contains(*one) && others.iter().all(|link| link.fixed != Some(*one))
                };
                let kept = kept.map(|kept| kept.ipv4).filter(is_free);
                kept.or_else(|| self.allocate(&nic.network, workload))?
            }
        };
        let hwaddr = match nic.settings.get(HWADDR) {
            Some(declared) => Mac::parse(declared).ok()?,
            None => {
                let new = (0..).map(|attempt| {
                    Mac::local(stable_hash(&format!(
                        "{} {workload} {attempt}",
                        self.service_state.owner
                    )))
                });
                let mut all = kept.map(|kept| kept.hwaddr).into_iter().chain(new);
                all.find(|one| others.iter().all(|link| link.hwaddr != Some(*one)))?
            }
        };
        for (key, value) in [(ADDRESS, ipv4.to_string()), (HWADDR, hwaddr.to_string())] {
            nic.settings.entry(key.to_owned()).or_insert(value);
        }
        let network = nic.network.clone();
        Some((
            nic,
            FixedAddress {
                network,
                ipv4,
                hwaddr,
            },
        ))
    }

    /// Returns the workload's current address, if it has one.
    pub(crate) fn address_of(&self, workload: &Workload) -> Option<FixedAddress> {
        let link = self.service_state.link(self.observation, &workload.name)?;
        let lease = self.service_state.leases.get(&workload.name).copied();
        Some(FixedAddress {
            network: link.network.clone(),
            ipv4: lease.or(link.fixed)?,
            hwaddr: link.hwaddr?,
        })
    }

    /// Returns the step that corrects a workload's fixed address, if needed. A running workload without a fixed address
    /// gets one only if the app has a service.
    pub(crate) fn correction(&mut self, workload: &Workload, has_service: bool) -> Option<Step> {
        self.unpinned_nic()?;
        let link = self.service_state.link(self.observation, &workload.name)?;
        let is_taken = |address| {
            self.neighbours(&workload.member)
                .any(|other| other.network == link.network && other.fixed == Some(address))
        };
        let address = match workload.status {
            // Use the workload's DHCP lease as its fixed address, even if a different fixed address is set.
            Status::Running if has_service || link.fixed.is_some() => {
                let lease = *self.service_state.leases.get(&workload.name)?;
                (has_service || !is_taken(lease)).then_some(lease)?
            }
            // A concurrent apply gave another instance the same address. Incus starts neither, so pick a new address.
            Status::Stopped
                if !workload.ever_started
                    && !self.observation.is_creating(workload)
                    && is_taken(link.fixed?) =>
            {
                self.allocate(&link.network, &format!("{} again", workload.name))?
            }
            _ => return None,
        };
        (link.fixed != Some(address)).then(|| Step::PinAddress {
            name: workload.name.clone(),
            device: link.device.clone(),
            address,
            hwaddr: None,
        })
    }

    /// Returns the NICs of the other instances on a member.
    fn neighbours<'b>(
        &self,
        member: &'b Option<String>,
    ) -> impl Iterator<Item = &'a Link> + use<'a, 'b> {
        let all = self.service_state.neighbours.iter();
        all.filter(move |(its, _)| its == member)
            .map(|(_, link)| link)
    }

    /// Returns the NIC for new workloads; `None` if the user has set `ipv4.address` on that NIC.
    fn unpinned_nic(&self) -> Option<&'a Nic> {
        let nic = self.service_state.nic.as_ref();
        nic.filter(|nic| nic.settings.get(ADDRESS).is_none_or(String::is_empty))
    }

    fn allocate(&mut self, network: &str, workload: &str) -> Option<Ipv4Addr> {
        let bridge = self.service_state.network.bridges.get(network)?;
        let (first, last) = (bridge.range.0.to_bits(), bridge.range.1.to_bits());
        let start = first
            + stable_hash(&format!("{} {workload}", self.service_state.owner)) % (last - first + 1);
        let mut all = (start..=last).chain(first..start).map(Ipv4Addr::from_bits);
        all.find(|one| {
            *one != bridge.gateway
                && !self.service_state.taken.contains(one)
                && self.own.insert(*one)
        })
    }
}
