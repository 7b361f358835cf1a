//! Decides whether a joining machine's address may be removed from the Raft nodes of the Incus database. An interrupted
//! join leaves its address there, which makes the next join from that address fail too.

use domain_fleet::member::address::parse_address;
use domain_fleet::observation::{Status, Workload};

use super::observation::Roles;

/// The command in the agent's container that removes a Raft node. Incus allows the removal only through the local
/// socket of the database leader.
pub const REMOVE_RAFT_NODE: &str = "/sbin/remove-raft-node";

/// Returns the running agent on the database leader, the only one that can remove a Raft node. `members` holds the name
/// and the roles of each member.
pub fn remover<'a, 'm>(
    members: impl IntoIterator<Item = (&'m str, Roles)>,
    agents: &'a [Workload],
) -> Option<&'a Workload> {
    let (leader, _) = members.into_iter().find(|(_, roles)| roles.leads)?;
    agents
        .iter()
        .find(|one| one.status == Status::Running && one.member.as_deref() == Some(leader))
}

/// Fails if `address` is invalid or belongs to a listed member.
pub fn check_stale<'a>(
    address: &str,
    member_urls: impl IntoIterator<Item = &'a str>,
) -> Result<(), String> {
    if is_stale(address, member_urls) {
        return Ok(());
    }
    Err(format!(
        "expected an address that no member has, such as 192.168.1.212:8443, and got {address:?}"
    ))
}

fn is_stale<'a>(address: &str, member_urls: impl IntoIterator<Item = &'a str>) -> bool {
    let parse = |text: &str| parse_address(text.trim_start_matches("https://")).ok();
    parse(address).is_some()
        && member_urls
            .into_iter()
            .all(|url| parse(url) != parse(address))
}

#[cfg(test)]
mod tests {
    use domain_spec::app::place::Place;

    use super::*;

    #[test]
    fn only_a_running_agent_on_the_leader_removes_a_node() {
        let members = || {
            [("m1", "database"), ("m2", "database-leader")]
                .map(|(name, role)| (name, Roles::read(&[role.to_owned()])))
        };
        let mut agents =
            ["m1", "m2"].map(|member| Workload::running(member, Place::FIRST, Some(member)));
        assert_eq!(remover(members(), &agents), Some(&agents[1]));
        agents[1].status = Status::Stopped;
        assert_eq!(remover(members(), &agents), None);
    }

    #[test]
    fn the_node_of_a_member_is_never_stale() {
        let members = ["https://10.0.0.1:8443", "https://10.0.0.22:8443"];
        assert_eq!(
            ["10.0.0.2:8443", "10.0.0.22:8443", ""].map(|one| is_stale(one, members)),
            [true, false, false]
        );
    }
}
