//! Decides whether the address of a joining machine may be removed from the nodes of the cluster's database.
//! A join that has stopped half-way leaves its address there, and the next join from that address then fails too.

use domain_fleet::member::address::parse_address;

/// The agent's command that removes a node. Incus allows that only on the leader's own socket.
pub const REMOVE_RAFT_NODE: &str = "/sbin/remove-raft-node";

/// Whether no listed member has the address.
pub fn is_stale<'a>(address: &str, member_urls: impl IntoIterator<Item = &'a str>) -> bool {
    let parse = |text: &str| parse_address(text.trim_start_matches("https://")).ok();
    parse(address).is_some()
        && member_urls
            .into_iter()
            .all(|url| parse(url) != parse(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_of_a_member_is_never_stale() {
        let members = ["https://10.0.0.1:8443", "https://10.0.0.22:8443"];
        assert_eq!(
            ["10.0.0.2:8443", "10.0.0.22:8443", ""].map(|one| is_stale(one, members)),
            [true, false, false]
        );
    }
}
