//! Keeps virtual machines off the members that lack QEMU or KVM.

use domain_fleet::observation::{Observation, Status};
use domain_spec::app::AppSpec;
use domain_spec::value::issue::{Issue, attribute};

use super::members_to_ask;

pub const ADVICE: &str = "Incus has found no working QEMU or KVM there, and `incus warning list` says why. Enable \
    virtualization in the firmware, install QEMU, and restart Incus.";

/// Records that `server` reports no QEMU, so that no workload is placed there. Does nothing if an up-to-date virtual
/// machine of the app already runs there.
pub fn exclude(spec: &AppSpec, observation: &mut Observation, server: &str) {
    let mut running = observation
        .workloads
        .iter()
        .filter(|one| one.status == Status::Running && one.spec == spec.hash());
    if !running.any(|one| one.member.as_deref().is_none_or(|member| member == server)) {
        observation.forbidden.insert(server.to_owned());
        observation.without_qemu.insert(server.to_owned());
    }
}

/// Refuses a virtual machine if its declared member lacks QEMU, or if all online members do.
pub(crate) fn check(spec: &AppSpec, observation: &Observation) -> Option<Issue> {
    observation.without_qemu.first()?;
    let lacks = |name: &str| observation.without_qemu.contains(name);
    let summary = match spec.member() {
        _ if observation.members.is_empty() => "The server can't run virtual machines".to_owned(),
        Some(member) if lacks(member) => format!("Member {member} can't run virtual machines"),
        _ if members_to_ask(observation).iter().all(|name| lacks(name)) => {
            "No member can run virtual machines".to_owned()
        }
        _ => return None,
    };
    let path = [attribute("workload"), attribute("kind")].concat();
    Some(Issue::new(path, summary, ADVICE))
}

#[cfg(test)]
mod tests {
    use domain_fleet::observation::{Member, MemberStatus};

    use super::*;
    use crate::guest::tests::machine;

    #[test]
    fn a_virtual_machine_avoids_members_without_qemu_and_needs_one_with_it() {
        let members = ["m1", "m2"].map(|name| Member::with_status(name, MemberStatus::Online));
        let mut observation = Observation {
            members: members.into(),
            ..Observation::default()
        };
        exclude(&machine(), &mut observation, "m1");
        assert_eq!(Vec::from_iter(&observation.forbidden), ["m1"]);
        assert_eq!(check(&machine(), &observation), None);
        exclude(&machine(), &mut observation, "m2");
        let issue = check(&machine(), &observation).expect("an issue");
        assert_eq!(issue.summary, "No member can run virtual machines");
    }
}
