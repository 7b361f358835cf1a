//! Network forwards: `/1.0/networks/NETWORK/forwards`. On a bridge each member has its own forwards, so add
//! `Request::target` to all requests except [`list`]. Incus ignores `If-Match` here, so read a forward again after
//! changing it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::envelope;
use crate::lenient::{null_as_empty, texts};
use crate::request::{Request, path};

/// A forward, which sends the ports of one listen address to instances.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Forward {
    pub listen_address: String,
    /// The member that has the forward; empty on a network that all members share.
    pub location: String,
    #[serde(flatten)]
    pub put: ForwardPut,
}

/// The writable fields of a forward.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ForwardPut {
    #[serde(deserialize_with = "null_as_empty")]
    pub description: String,
    /// The configuration, such as `target_address` for all ports that `ports` does not name.
    #[serde(deserialize_with = "texts")]
    pub config: BTreeMap<String, String>,
    #[serde(deserialize_with = "null_as_empty")]
    pub ports: Vec<Port>,
}

/// A rule that forwards one or more ports.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Port {
    pub description: String,
    /// `tcp` or `udp`.
    pub protocol: String,
    /// The ports to listen on, such as `80,8000-8010`.
    pub listen_port: String,
    /// The ports to forward to: either a single port, or one per listen port. If empty, the listen ports are used.
    pub target_port: String,
    /// The address of the instance.
    pub target_address: String,
    /// Fields that newer Incus versions have added. An update resends all rules of a forward, so it would erase these
    /// fields if they were not kept here.
    #[serde(flatten)]
    pub further: Map<String, Value>,
}

/// Lists the forwards of a network on all members.
pub fn list(project: &str, network: &str) -> Request<Vec<Forward>> {
    let doing = format!("listing the forwards of network {network}");
    Request::get(forwards(network), doing, envelope::list)
        .project(project)
        .recursive()
}

/// Reads a forward.
pub fn get(project: &str, network: &str, listen_address: &str) -> Request<Forward> {
    let doing = format!("reading the forward {listen_address} of network {network}");
    Request::get(
        forward_path(network, listen_address),
        doing,
        envelope::metadata,
    )
    .project(project)
}

/// Creates a forward.
pub fn create(project: &str, network: &str, listen_address: &str, put: &ForwardPut) -> Request<()> {
    let doing = format!("creating the forward {listen_address} of network {network}");
    Request::post(forwards(network), doing, envelope::nothing)
        .project(project)
        .json(json!({
            "listen_address": listen_address,
            "description": put.description,
            "config": put.config,
            "ports": put.ports,
        }))
}

/// Replaces the writable fields of a forward.
pub fn put(project: &str, network: &str, listen_address: &str, put: &ForwardPut) -> Request<()> {
    let doing = format!("changing the forward {listen_address} of network {network}");
    Request::put(
        forward_path(network, listen_address),
        doing,
        envelope::nothing,
    )
    .project(project)
    .json(json!(put))
}

/// Replaces the description of a forward, and its ports if `ports` is given. Keeps the config.
pub fn patch(
    project: &str,
    network: &str,
    listen_address: &str,
    description: &str,
    ports: Option<&[Port]>,
) -> Request<()> {
    let doing = format!("changing the forward {listen_address} of network {network}");
    // Incus 6.0 fails if `config` is missing.
    let mut body = json!({ "description": description, "config": {} });
    if let Some(ports) = ports {
        body["ports"] = json!(ports);
    }
    Request::patch(
        forward_path(network, listen_address),
        doing,
        envelope::nothing,
    )
    .project(project)
    .json(body)
}

/// Deletes a forward.
pub fn delete(project: &str, network: &str, listen_address: &str) -> Request<()> {
    let doing = format!("deleting the forward {listen_address} of network {network}");
    Request::delete(
        forward_path(network, listen_address),
        doing,
        envelope::nothing,
    )
    .project(project)
}

fn forwards(network: &str) -> String {
    path(&["networks", network, "forwards"])
}

fn forward_path(network: &str, listen_address: &str) -> String {
    path(&["networks", network, "forwards", listen_address])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;
    use crate::request::Body;

    const NETWORK: &str = "incusbr0";
    const ADDRESS: &str = "192.168.1.220";

    fn web() -> ForwardPut {
        ForwardPut {
            description: "web".to_owned(),
            config: BTreeMap::new(),
            ports: vec![Port {
                protocol: "tcp".to_owned(),
                listen_port: "80".to_owned(),
                target_port: "8080".to_owned(),
                target_address: "10.77.0.5".to_owned(),
                ..Port::default()
            }],
        }
    }

    #[test]
    fn requests_print() {
        for (request, printed) in [
            (
                list("p", NETWORK).to_string(),
                "GET /1.0/networks/incusbr0/forwards?project=p&recursion=1",
            ),
            (
                get("p", NETWORK, ADDRESS).target("m1").to_string(),
                "GET /1.0/networks/incusbr0/forwards/192.168.1.220?project=p&target=m1",
            ),
            (
                create("p", NETWORK, ADDRESS, &web())
                    .target("m1")
                    .to_string(),
                "POST /1.0/networks/incusbr0/forwards?project=p&target=m1",
            ),
            (
                put("p", NETWORK, "fd00::1", &web()).to_string(),
                "PUT /1.0/networks/incusbr0/forwards/fd00%3A%3A1?project=p",
            ),
            (
                patch("p", NETWORK, ADDRESS, "web", None).to_string(),
                "PATCH /1.0/networks/incusbr0/forwards/192.168.1.220?project=p",
            ),
            (
                delete("p", NETWORK, ADDRESS).target("m1").to_string(),
                "DELETE /1.0/networks/incusbr0/forwards/192.168.1.220?project=p&target=m1",
            ),
        ] {
            assert_eq!(request, printed);
        }
        let doing = delete("p", NETWORK, ADDRESS).target("m1");
        assert_eq!(
            doing.doing(),
            "deleting the forward 192.168.1.220 of network incusbr0 on member m1"
        );
    }

    #[test]
    fn forward_requests_contain_the_ports() {
        let port = json!({
            "description": "", "protocol": "tcp", "listen_port": "80", "target_port": "8080",
            "target_address": "10.77.0.5",
        });
        let mut body = json!({ "description": "web", "config": {}, "ports": [port] });
        assert_eq!(
            put("p", NETWORK, ADDRESS, &web()).body(),
            &Body::Json(body.clone())
        );
        let ports = web().ports;
        let patched = patch("p", NETWORK, ADDRESS, "web", Some(&ports));
        assert_eq!(patched.body(), &Body::Json(body.clone()));
        let untouched = json!({ "description": "web", "config": {} });
        let patched = patch("p", NETWORK, ADDRESS, "web", None);
        assert_eq!(patched.body(), &Body::Json(untouched));
        body["listen_address"] = json!(ADDRESS);
        assert_eq!(
            create("p", NETWORK, ADDRESS, &web()).body(),
            &Body::Json(body)
        );
    }

    #[test]
    fn the_forwards_of_all_members_are_read_and_nothing_of_a_port_is_lost() {
        let answer = r#"{"type":"sync","metadata":[
            {"listen_address":"192.168.1.220","location":"m1","description":"","config":null,"ports":[
                {"protocol":"tcp","listen_port":"80","target_port":"8080","target_address":"10.77.0.5","snat":true}]},
            {"listen_address":"192.168.1.220","location":"m2","config":{"target_address":"10.77.0.6"},"ports":null}]}"#;
        let forwards = (list("p", NETWORK).read)(&reply(200, answer)).expect("forwards");
        let places: Vec<&str> = forwards.iter().map(|one| one.location.as_str()).collect();
        assert_eq!(places, ["m1", "m2"]);
        assert_eq!(forwards[1].put.config["target_address"], "10.77.0.6");
        let Body::Json(body) = put("p", NETWORK, ADDRESS, &forwards[0].put).body().clone() else {
            panic!("no JSON body");
        };
        assert_eq!(body["ports"][0]["snat"], true);
    }
}
