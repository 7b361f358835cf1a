//! Networks: `/1.0/networks`.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::envelope;
use crate::instance::{Address, Counters};
use crate::lenient::{null_as_empty, texts};
use crate::request::{Request, path};

pub mod acl;
pub mod forward;

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Network {
    pub name: String,
    pub description: String,
    /// `bridge`, `physical`, `ovn`, …
    pub r#type: String,
    /// Whether Incus manages the network. Incus also lists the host's own interfaces.
    pub managed: bool,
    /// `Created`, `Pending`, `Errored` or `Unknown`.
    pub status: String,
    pub project: String,
    /// The config. It includes member-specific keys only if the request selects a member with `Request::target`.
    #[serde(deserialize_with = "texts")]
    pub config: BTreeMap<String, String>,
    /// The members on which the network exists.
    #[serde(deserialize_with = "null_as_empty")]
    pub locations: Vec<String>,
    /// The URLs of the objects that use the network.
    #[serde(deserialize_with = "null_as_empty")]
    pub used_by: Vec<String>,
}

/// The state of a network on one member.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct NetworkState {
    /// The member's addresses on the network.
    #[serde(deserialize_with = "null_as_empty")]
    pub addresses: Vec<Address>,
    /// The MAC address.
    pub hwaddr: String,
    pub mtu: u32,
    /// `up` or `down`.
    pub state: String,
    /// `broadcast`, `loopback` and so on.
    pub r#type: String,
    #[serde(deserialize_with = "null_as_empty")]
    pub counters: Counters,
    /// Empty unless the network is a bridge.
    #[serde(deserialize_with = "null_as_empty")]
    pub bridge: BridgeState,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct BridgeState {
    /// The names of the interfaces that are attached to the bridge.
    #[serde(deserialize_with = "null_as_empty")]
    pub upper_devices: Vec<String>,
}

impl Network {
    /// Whether the network is a bridge that Incus manages, which can have its own addresses and forwards.
    pub fn is_managed_bridge(&self) -> bool {
        self.managed && self.r#type == "bridge"
    }
}

/// Reads a network. Add `Request::target` to also get the member-specific config keys of one member.
pub fn get(project: &str, name: &str) -> Request<Network> {
    let doing = format!("reading network {name}");
    Request::get(path(&["networks", name]), doing, envelope::metadata).project(project)
}

/// Reads the state of a network on one member. That is the member that answers, unless `Request::target` is set.
pub fn state(project: &str, name: &str) -> Request<NetworkState> {
    let doing = format!("reading the state of network {name}");
    let path = path(&["networks", name, "state"]);
    Request::get(path, doing, envelope::metadata).project(project)
}

/// Lists a project's networks and the host's interfaces.
pub fn list(project: &str) -> Request<Vec<Network>> {
    let doing = format!("listing the networks of project {project}");
    Request::get(path(&["networks"]), doing, envelope::list)
        .project(project)
        .recursive()
}

/// Lists the names of all networks and host interfaces. [`list`] omits some interfaces if Open vSwitch is missing.
/// Incus 6.0.4 ignores `Request::target` here, and lists the interfaces of the member that answers.
pub fn names(project: &str) -> Request<Vec<String>> {
    let read = |reply: &envelope::Reply| {
        let urls: Vec<String> = envelope::list(reply)?;
        let name = |url: &String| Some(url.split('?').next()?.rsplit('/').next()?.to_owned());
        Ok(urls.iter().filter_map(name).collect())
    };
    Request::get(path(&["networks"]), "listing the network interfaces", read).project(project)
}

/// Lists the interface names of a machine's network cards. Add `Request::target` to choose the member.
pub fn card_names() -> Request<Vec<String>> {
    let read = |reply: &envelope::Reply| {
        let resources: serde_json::Value = envelope::metadata(reply)?;
        let cards = resources["network"]["cards"]
            .as_array()
            .into_iter()
            .flatten();
        let ports = cards.filter_map(|card| card["ports"].as_array()).flatten();
        Ok(ports
            .filter_map(|port| Some(port["id"].as_str()?.to_owned()))
            .collect())
    };
    Request::get(path(&["resources"]), "listing the network cards", read)
}

/// Lists the members that have an unacknowledged warning about the missing kernel module `br_netfilter`.
pub fn without_netfilter() -> Request<Vec<String>> {
    crate::warning::list(|reply| {
        crate::warning::members(reply, "Proxy bridge netfilter not enabled")
    })
}

/// Creates a bridge. In a cluster, first send this request for each member, with `Request::target` and without a
/// description or a config.
pub fn create_bridge(
    project: &str,
    name: &str,
    description: &str,
    config: &BTreeMap<String, String>,
) -> Request<()> {
    let body = serde_json::json!({ "name": name, "type": "bridge", "description": description, "config": config });
    Request::post(
        path(&["networks"]),
        format!("creating network {name}"),
        envelope::nothing,
    )
    .project(project)
    .json(body)
}

/// Sets config keys of a network, and keeps the others. Incus takes the description from the request.
pub fn patch(
    project: &str,
    name: &str,
    description: &str,
    config: &BTreeMap<String, String>,
) -> Request<()> {
    let body = serde_json::json!({ "description": description, "config": config });
    Request::patch(
        path(&["networks", name]),
        format!("changing network {name}"),
        envelope::nothing,
    )
    .project(project)
    .json(body)
}

/// Deletes a network, which must be unused.
pub fn delete(project: &str, name: &str) -> Request<()> {
    let doing = format!("deleting network {name}");
    Request::delete(path(&["networks", name]), doing, envelope::nothing).project(project)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;

    #[test]
    fn each_port_of_a_network_card_is_an_interface() {
        let body = r#"{"type":"sync","metadata":{"network":{"cards":[{},{"ports":[{"id":"eno1"},{"id":"eno2"}]}]}}}"#;
        assert_eq!(
            (card_names().read)(&reply(200, body)).expect("names"),
            ["eno1", "eno2"]
        );
    }

    #[test]
    fn only_open_warnings_about_netfilter_name_a_member() {
        let body = r#"{"type":"sync","metadata":[
            {"type":"Proxy bridge netfilter not enabled","status":"new","location":"m1"},
            {"type":"Proxy bridge netfilter not enabled","status":"resolved","location":"m2"},
            {"type":"Offline cluster member","status":"new","location":"m3"}]}"#;
        let members = (without_netfilter().read)(&reply(200, body));
        assert_eq!(members.expect("warnings"), ["m1"]);
    }

    #[test]
    fn networks_are_read() {
        let list = list("default");
        assert_eq!(
            list.to_string(),
            "GET /1.0/networks?project=default&recursion=1"
        );
        assert_eq!(
            delete("default", "incusbr0").to_string(),
            "DELETE /1.0/networks/incusbr0?project=default"
        );
        let body = r#"{"type":"sync","metadata":[{"name":"eth0","type":"physical","managed":false,
            "config":{},"locations":null,"used_by":null},{"name":"incusbr0","type":"bridge",
            "managed":true,"config":{"ipv4.nat":"true"},"locations":["m1"],"status":"Created"}]}"#;
        let networks = (list.read)(&reply(200, body)).expect("networks");
        let managed: Vec<&str> = networks
            .iter()
            .filter(|network| network.managed)
            .map(|network| network.name.as_str())
            .collect();
        assert_eq!(managed, ["incusbr0"]);
        assert_eq!(networks[1].locations, ["m1"]);
        assert!(networks[1].is_managed_bridge() && !networks[0].is_managed_bridge());
        assert_eq!(networks[1].config["ipv4.nat"], "true");
    }

    #[test]
    fn a_network_is_read_as_it_is_on_a_member() {
        assert_eq!(
            get("default", "incusbr0").target("m2").to_string(),
            "GET /1.0/networks/incusbr0?project=default&target=m2"
        );
        let state = state("default", "incusbr0");
        assert_eq!(
            state.to_string(),
            "GET /1.0/networks/incusbr0/state?project=default"
        );
        let body = r#"{"type":"sync","metadata":{"state":"up","type":"broadcast","mtu":1500,"hwaddr":"00:16:3e:00:00:01",
            "addresses":[{"family":"inet","address":"10.77.0.1","netmask":"24","scope":"global"}],
            "counters":{"bytes_received":5,"bytes_sent":6},"bridge":{"upper_devices":["veth1"]},"vlan":null}}"#;
        let bridge = (state.read)(&reply(200, body)).expect("a state");
        assert_eq!(bridge.addresses[0].address, "10.77.0.1");
        assert_eq!(bridge.bridge.upper_devices, ["veth1"]);
        let card = r#"{"type":"sync","metadata":{"state":"down","addresses":null,"counters":null,"bridge":null}}"#;
        let card = (state.read)(&reply(200, card)).expect("a state");
        assert_eq!(card.bridge, BridgeState::default());
    }
}
