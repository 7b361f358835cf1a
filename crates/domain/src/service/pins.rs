//! Fixed addresses for the workloads of a service.
//!
//! A forward leads to an address, and a lease that expires could give that address to another app. Each member runs its own
//! DHCP server for the same subnet, and Incus moves no instance to a member that has its address already. So a new workload
//! gets an address that no other instance of the cluster has fixed.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use super::{Card, Reach, scatter};
use crate::observation::{Observation, Status, Workload};
use crate::rollout::step::Step;

const ADDRESS: &str = "ipv4.address";

/// Hands out the addresses of one pass.
pub(crate) struct Pins<'a> {
    reach: &'a Reach,
    observation: &'a Observation,
    /// What workloads of the app have.
    own: BTreeSet<Ipv4Addr>,
}

impl<'a> Pins<'a> {
    pub(crate) fn new(reach: &'a Reach, observation: &'a Observation) -> Self {
        let links = observation.cards.values().flat_map(|cards| &cards.links);
        let mut own: BTreeSet<Ipv4Addr> = links.filter_map(|link| link.fixed).collect();
        own.extend(reach.leases.values());
        Self {
            reach,
            observation,
            own,
        }
    }

    /// The card of a new workload; `None` if it keeps the declared one.
    pub(crate) fn card(&mut self, workload: &str) -> Option<Card> {
        let mut card = self.open_card()?.clone();
        let address = self.free(&card.network, workload)?;
        card.settings
            .insert(ADDRESS.to_owned(), address.to_string());
        Some(card)
    }

    /// The step that corrects the fixed address of a workload, if it needs one.
    pub(crate) fn correction(&mut self, workload: &Workload) -> Option<Step> {
        self.open_card()?;
        let link = self.reach.link(self.observation, &workload.name)?;
        let address = match workload.status {
            // It is older than the service, or another instance had a lease for the chosen address.
            Status::Running => *self.reach.leases.get(&workload.name)?,
            // Another apply chose the same address at the same time, and Incus starts neither instance.
            Status::Stopped
                if !workload.ever_started
                    && !self.observation.is_making(workload)
                    && self.reach.taken.contains(&link.fixed?) =>
            {
                self.free(&link.network, &format!("{} again", workload.name))?
            }
            _ => return None,
        };
        (link.fixed != Some(address)).then(|| Step::PinAddress {
            name: workload.name.clone(),
            device: link.device.clone(),
            address,
        })
    }

    /// The card of new workloads, unless the user has chosen its address.
    fn open_card(&self) -> Option<&'a Card> {
        let card = self.reach.card.as_ref();
        card.filter(|card| card.settings.get(ADDRESS).is_none_or(String::is_empty))
    }

    fn free(&mut self, network: &str, workload: &str) -> Option<Ipv4Addr> {
        let bridge = self.reach.network.bridges.get(network)?;
        let first = bridge.subnet.first_usable().to_bits();
        let last = bridge.subnet.last_usable().to_bits();
        let start =
            first + scatter(&format!("{} {workload}", self.reach.owner)) % (last - first + 1);
        let mut all = (start..=last).chain(first..start).map(Ipv4Addr::from_bits);
        all.find(|one| {
            *one != bridge.gateway && !self.reach.taken.contains(one) && self.own.insert(*one)
        })
    }
}
