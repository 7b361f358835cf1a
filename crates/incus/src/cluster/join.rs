//! Bootstraps a cluster or joins one: `/1.0/cluster`. A join replaces the database and the trust store of the joining
//! server, so the program that sends the request must not run on that server.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::token::Token;
use crate::envelope;
use crate::lenient::null_as_empty;
use crate::operation::Operation;
use crate::request::{Request, path};

/// The clustering state of a server, and the config keys that a joining server must supply.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Cluster {
    /// The server's member name; empty for a standalone server.
    pub server_name: String,
    /// Whether the server is in a cluster.
    pub enabled: bool,
    /// The member-specific config keys of storage pools and networks.
    #[serde(deserialize_with = "null_as_empty")]
    pub member_config: Vec<MemberKey>,
}

/// A member-specific config key of a storage pool or a network.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberKey {
    /// `storage-pool` or `network`.
    pub entity: String,
    /// The name of the pool or the network.
    pub name: String,
    pub key: String,
    /// The value for the joining server. It is empty in the response of [`get`], which only lists the required keys.
    pub value: String,
}

/// The parameters of a join. `Debug` omits the token.
///
/// `cluster_address` is mandatory. Without it the server would bootstrap its own cluster, and could never join another.
#[derive(Clone, PartialEq)]
pub struct Join {
    pub server_name: String,
    /// The `address:port` at which the other members reach the new member. It must not be a wildcard.
    pub server_address: String,
    /// The `address:port` of an existing member.
    pub cluster_address: String,
    /// The cluster's certificate, in PEM.
    pub cluster_certificate: String,
    pub token: Token,
    /// The new member's values for the member-specific keys.
    pub member_config: Vec<MemberKey>,
}

/// The cause of a failed join. Distinguishes only the causes that affect whether to retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    /// The Incus versions differ. A retry succeeds once they match.
    Version,
    Other,
}

/// Classifies the error message of a failed join. Incus has no error code for the cause.
pub fn failure(message: &str) -> Failure {
    if message.contains("joining server version doesn't match") {
        Failure::Version
    } else {
        Failure::Other
    }
}

/// Reads whether the server is in a cluster.
pub fn get() -> Request<Cluster> {
    let doing = "reading whether the server is in a cluster";
    Request::get(path(&["cluster"]), doing, envelope::metadata)
}

/// Turns the server into a cluster of one member. The server then presents a different certificate.
///
/// Call [`get`] first. If the server is already in a cluster, the operation fails but still renames the server.
pub fn bootstrap(server_name: &str) -> Request<Operation> {
    let doing = format!("bootstrapping a cluster on server {server_name}");
    Request::put(path(&["cluster"]), doing, envelope::operation)
        .json(json!({ "server_name": server_name, "enabled": true }))
}

/// Joins a server to a cluster. Send this request to the joining server.
pub fn join(join: &Join) -> Request<Operation> {
    let doing = format!("joining server {} to the cluster", join.server_name);
    Request::put(path(&["cluster"]), doing, envelope::operation).json(json!({
        "server_name": join.server_name,
        "enabled": true,
        "server_address": join.server_address,
        "cluster_address": join.cluster_address,
        "cluster_certificate": join.cluster_certificate,
        "cluster_token": join.token.encode(),
        "member_config": join.member_config,
    }))
}

impl fmt::Debug for Join {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Join")
            .field("server_name", &self.server_name)
            .field("server_address", &self.server_address)
            .field("cluster_address", &self.cluster_address)
            .field("member_config", &self.member_config)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::super::token::tests::token;
    use super::*;
    use crate::envelope::tests::reply;
    use crate::request::Body;

    #[test]
    fn parses_the_keys_that_a_joining_server_must_supply() {
        assert_eq!(get().to_string(), "GET /1.0/cluster");
        let body = r#"{"type":"sync","metadata":{"server_name":"m1","enabled":true,"member_config":[
            {"entity":"storage-pool","name":"local","key":"source","value":"","description":"…"}]}}"#;
        let cluster = (get().read)(&reply(200, body)).expect("a cluster");
        assert!(cluster.enabled);
        assert_eq!(cluster.member_config[0].key, "source");
        let alone =
            r#"{"type":"sync","metadata":{"server_name":"","enabled":false,"member_config":null}}"#;
        let alone = (get().read)(&reply(200, alone)).expect("a server");
        assert_eq!(alone, Cluster::default());
    }

    #[test]
    fn a_bootstrap_names_the_first_member() {
        let request = bootstrap("m1");
        assert_eq!(request.to_string(), "PUT /1.0/cluster");
        assert_eq!(request.doing(), "bootstrapping a cluster on server m1");
        let body = json!({ "server_name": "m1", "enabled": true });
        assert_eq!(request.body(), &Body::Json(body));
    }

    #[test]
    fn recognises_a_version_mismatch() {
        let differ = "Failed to join cluster: Failed request to add member: The joining server version doesn't match \
                      (expected 6.0.4 with API count 451)";
        let source = "Failed to initialize member: Failed to create storage pool \"local\": Source path doesn't exist";
        for (message, expected) in [(differ, Failure::Version), (source, Failure::Other)] {
            assert_eq!(failure(message), expected, "{message}");
        }
    }

    #[test]
    fn a_join_carries_everything_and_prints_no_token() {
        let source = MemberKey {
            entity: "storage-pool".to_owned(),
            name: "local".to_owned(),
            key: "source".to_owned(),
            value: "local/incus".to_owned(),
        };
        let asked = Join {
            server_name: "m2".to_owned(),
            server_address: "10.0.0.2:8443".to_owned(),
            cluster_address: "10.0.0.1:8443".to_owned(),
            cluster_certificate: "PEM".to_owned(),
            token: token(),
            member_config: vec![source],
        };
        let request = join(&asked);
        assert_eq!(request.to_string(), "PUT /1.0/cluster");
        let body = json!({
            "server_name": "m2",
            "enabled": true,
            "server_address": "10.0.0.2:8443",
            "cluster_address": "10.0.0.1:8443",
            "cluster_certificate": "PEM",
            "cluster_token": token().encode(),
            "member_config": [
                { "entity": "storage-pool", "name": "local", "key": "source", "value": "local/incus" },
            ],
        });
        assert_eq!(request.body(), &Body::Json(body));
        let printed = format!("{asked:?} {request:?} {:?}", request.body());
        assert!(!printed.contains("hunter2") && !printed.contains(&token().encode()));
    }
}
