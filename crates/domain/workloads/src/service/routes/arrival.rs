//! Moves a `service.address` to another member while the app's workload is still being created there.
//!
//! A new forward takes about two seconds, and electing the member that answers for the address takes up to three more.
//! Most of that time overlaps with the start of the workload.

use domain_fleet::observation::Status;
use domain_fleet::observation::network::{ForwardKey, Rule};

use super::{Route, Router};
use crate::rollout::step::Step;

impl Router<'_> {
    /// Returns the forward to the workload that `step` creates, if only other members forward the `service.address` and
    /// no workload serves it.
    pub(crate) fn arrival(&self, step: &Step) -> Option<Route> {
        let Step::Create {
            name, member, nic, ..
        } = step
        else {
            return None;
        };
        let service = self.inputs.spec.service.as_ref()?;
        let nic = nic.as_ref().or(self.service_state.nic.as_ref())?;
        let target = nic.settings.get("ipv4.address")?.parse().ok()?;
        let listen = ForwardKey {
            member: Some(member.clone()?),
            network: nic.network.clone(),
            address: service.address?,
        };
        let shares = || self.service_state.network.shares(&self.service_state.owner);
        let is_elsewhere = shares().any(|(other, _)| other.address == listen.address)
            && shares().all(|(other, _)| other.member != listen.member);
        let mut workloads = self.inputs.observation.workloads.iter();
        let is_unserved = workloads.all(|one| one.status == Status::Lost);
        let rule = |port: &_| Rule {
            port: *port,
            workload: name.clone(),
            target,
            is_check: false,
        };
        (is_elsewhere && is_unserved && !self.inputs.rollout_record.is_stopped).then(|| Route {
            listen,
            rules: service.ports.iter().map(rule).collect(),
            successor: None,
            is_on_host: false,
            hands_over: false,
        })
    }
}
