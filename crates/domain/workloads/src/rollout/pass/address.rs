//! Gives each generation of an exclusive app the same IP and MAC address on a managed bridge, so that cached addresses
//! stay valid. The rollout record stores the address of each place.
//!
//! Incus refuses to start an instance if another instance has the same address, even a stopped one. So the other
//! generations release the address before a workload starts. A plan doesn't list the release steps.

use domain_fleet::observation::{Link, Status, Workload};
use domain_fleet::store::rollout_record::address::FixedAddress;
use domain_spec::app::place::Place;

use super::Pass;
use crate::rollout::root_disk::{DiskAction, DiskStep};
use crate::rollout::step::Step;
use crate::rollout::{Decision, slot};
use crate::service::pins::AddressAllocator;

impl Pass<'_> {
    /// Records each replica's IP and MAC address, and reuses it when `decision` creates or starts that replica.
    pub(super) fn keep_addresses(&self, pins: &mut AddressAllocator<'_>, decision: &mut Decision) {
        let workloads = self.observation.workloads.iter();
        let mut staying: Vec<&Workload> = workloads
            .filter(|one| !decision.rollout_record.is_pending_delete(one))
            .collect();
        // The last workload of a replica sets its recorded address. Sort by generation, with running workloads last.
        staying.sort_by_key(|one| (one.status == Status::Running, one.generation));
        for workload in staying {
            if let Some(address) = pins.address_of(workload) {
                let slot = decision
                    .rollout_record
                    .slots
                    .entry(workload.place.clone())
                    .or_default();
                slot.generation = slot.generation.max(workload.generation);
                slot.address = Some(address);
            }
        }
        let mut releases = Vec::new();
        for step in &mut decision.steps {
            let (Step::Create { place, name, .. }
            | Step::Start { place, name, .. }
            | Step::RootDisk(DiskStep { place, name, .. })) = step
            else {
                continue;
            };
            let (place, name) = (place.clone(), name.clone());
            let Some(slot) = decision.rollout_record.slots.get_mut(&place) else {
                continue;
            };
            if let Step::Create { member, nic, .. }
            | Step::RootDisk(DiskStep {
                member,
                action:
                    DiskAction::Edit {
                        is_live: false,
                        nic,
                        ..
                    },
                ..
            }) = step
            {
                (*nic, slot.address) = pins
                    .exclusive_nic(&name, member, slot.address.as_ref())
                    .unzip();
            }
            releases.extend(
                slot.address
                    .iter()
                    .flat_map(|address| self.release_address(&place, &name, address)),
            );
        }
        // If the spec declares the address, `decision` already has a `ReleaseAddresses` step. Don't insert a duplicate
        // at the front, where it would run before the `PinAddress` step that it depends on.
        releases.retain(|step| !decision.steps.contains(step));
        decision.steps.splice(0..0, releases);
    }

    /// Returns the steps that release `address` from all stopped workloads of a place, except `keeper`.
    fn release_address(&self, place: &Place, keeper: &str, address: &FixedAddress) -> Vec<Step> {
        let mut steps = Vec::new();
        let here = self
            .observation
            .workloads
            .iter()
            .filter(|one| one.place == *place);
        for other in here.filter(|one| one.name != keeper && slot::is_down(one)) {
            let nics = self.observation.nics.get(&other.name);
            let mut links = nics.into_iter().flat_map(|nics| &nics.links);
            let Some(link) = links.find(|link| address.collides(link)) else {
                continue;
            };
            steps.extend(pin(other, link, address));
            steps.push(Step::ReleaseAddresses {
                place: place.clone(),
                generation: other.generation,
                name: other.name.clone(),
            });
        }
        steps
    }
}

/// Returns the step that copies the MAC address that Incus generated into the NIC's `hwaddr` setting, or `None` if
/// `hwaddr` is set. `ReleaseAddresses` can only remove addresses that are in the NIC's settings.
fn pin(workload: &Workload, link: &Link, address: &FixedAddress) -> Option<Step> {
    (!link.is_hwaddr_fixed).then(|| Step::PinAddress {
        name: workload.name.clone(),
        device: link.device.clone(),
        address: link.fixed.unwrap_or(address.ipv4),
        hwaddr: link.hwaddr,
    })
}
