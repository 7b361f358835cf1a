//! The members of a cluster: `/1.0/cluster/members`. Only a clustered server answers these requests.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::envelope;
use crate::lenient::{null_as_empty, texts};
use crate::request::{Request, path};

pub mod group;
pub mod join;
pub mod member;
pub mod token;

/// One server of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Member {
    pub server_name: String,
    /// The URL at which the other members reach this member.
    pub url: String,
    /// `Online`, `Offline`, `Evacuated`, `Blocked`, `Evacuating` or `Restoring`.
    pub status: String,
    /// The reason for the status.
    pub message: String,
    pub architecture: String,
    /// The member's roles, such as `database`.
    #[serde(deserialize_with = "null_as_empty")]
    pub roles: Vec<String>,
    #[serde(deserialize_with = "null_as_empty")]
    pub groups: Vec<String>,
    pub failure_domain: String,
    pub description: String,
    #[serde(deserialize_with = "texts")]
    pub config: BTreeMap<String, String>,
    /// Whether the member holds a copy of the database.
    pub database: bool,
}

impl Member {
    /// Returns the time of an offline member's last heartbeat, from a message such as `No heartbeat for 25s (TIME)`.
    pub fn last_heartbeat(&self) -> Option<&str> {
        let (_, time) = self.message.strip_prefix("No heartbeat")?.split_once('(')?;
        time.strip_suffix(')')
    }
}

/// Lists the members.
pub fn members() -> Request<Vec<Member>> {
    let path = path(&["cluster", "members"]);
    Request::get(path, "listing the cluster's members", envelope::list).recursive()
}

/// Lists the members' names. This is the cheapest request that needs the database.
pub fn member_names() -> Request<Vec<String>> {
    let path = path(&["cluster", "members"]);
    Request::get(path, "listing the cluster's members", envelope::names)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;

    #[test]
    fn members_are_read() {
        assert_eq!(
            members().to_string(),
            "GET /1.0/cluster/members?recursion=1"
        );
        assert_eq!(member_names().to_string(), "GET /1.0/cluster/members");
        let body = r#"{"type":"sync","metadata":[{"server_name":"m1","url":"https://10.0.0.1:8443",
            "status":"Offline","message":"No heartbeat for 12s","roles":["database"],"groups":null,
            "config":{"scheduler.instance":"all"},"database":true}]}"#;
        let members = (members().read)(&reply(200, body)).expect("members");
        assert_eq!(members[0].server_name, "m1");
        assert_eq!(members[0].status, "Offline");
        assert_eq!(members[0].roles, ["database"]);
        assert_eq!(members[0].config["scheduler.instance"], "all");
        assert!(members[0].groups.is_empty() && members[0].database);
    }
}
