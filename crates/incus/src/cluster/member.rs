//! Reads, updates, evacuates, restores and removes a member: `/1.0/cluster/members/NAME`.
//! Updates use PUT, because a PATCH merges only `config` and clears all other fields that it omits.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use serde_json::json;

use super::Member;
use crate::envelope;
use crate::operation::Operation;
use crate::request::{Request, path};

/// The timeout of a removal. Incus clears the member's networks and pools and restarts its daemon before it answers.
const REMOVAL_LIMIT: Duration = Duration::from_secs(5 * 60);

/// The writable fields of a member. A PUT replaces all of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct MemberPut {
    /// All roles, including those that the cluster assigns automatically.
    pub roles: Vec<String>,
    pub failure_domain: String,
    pub description: String,
    pub config: BTreeMap<String, String>,
    /// The member's groups; at least one.
    pub groups: Vec<String>,
}

impl From<Member> for MemberPut {
    fn from(member: Member) -> Self {
        Self {
            roles: member.roles,
            failure_domain: member.failure_domain,
            description: member.description,
            config: member.config,
            groups: member.groups,
        }
    }
}

/// How to remove a member. Incus's option `pending=1`, which removes a half-joined member, has no variant. In our tests
/// that option also removed active members. We don't need it, because joining again replaces a half-joined member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removal {
    /// The member becomes a standalone server. Incus refuses this while the member is not empty.
    Graceful,
    /// The cluster drops the member and its instances without contacting the member. A member that is still alive keeps
    /// running its instances, and keeps reading and writing the cluster's database.
    Forced,
}

/// The objects that block the graceful removal of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemovalBlockers {
    /// `instances`, `containers`, `images` or `custom volumes`.
    pub what: String,
    /// The names of the objects, or the fingerprints of images.
    pub names: Vec<String>,
}

/// Reads a member.
pub fn get(name: &str) -> Request<Member> {
    let doing = format!("reading member {name}");
    Request::get(
        path(&["cluster", "members", name]),
        doing,
        envelope::metadata,
    )
}

/// Replaces the writable fields of a member.
pub fn replace(name: &str, content: &MemberPut) -> Request<()> {
    let doing = format!("changing member {name}");
    Request::put(
        path(&["cluster", "members", name]),
        doing,
        envelope::nothing,
    )
    .json(json!(content))
}

/// Moves all movable instances off a member, and stops the others.
pub fn evacuate(name: &str) -> Request<Operation> {
    set_state(name, "evacuate", format!("evacuating member {name}"))
}

/// Moves the evacuated instances back to a member.
pub fn restore(name: &str) -> Request<Operation> {
    set_state(name, "restore", format!("restoring member {name}"))
}

fn set_state(name: &str, action: &str, doing: String) -> Request<Operation> {
    let path = path(&["cluster", "members", name, "state"]);
    Request::post(path, doing, envelope::operation).json(json!({ "action": action, "mode": "" }))
}

/// Removes a member.
pub fn remove(name: &str, removal: Removal) -> Request<()> {
    let doing = format!("removing member {name}");
    let path = path(&["cluster", "members", name]);
    let request = Request::delete(path, doing, envelope::nothing).with_timeout(REMOVAL_LIMIT);
    match removal {
        Removal::Graceful => request,
        Removal::Forced => request.query("force", "1"),
    }
}

/// Parses Incus's error for a refused graceful removal. Only this error reveals which images exist on no other member.
pub fn parse_removal_blockers(refusal: &str) -> Option<RemovalBlockers> {
    let (_, behind) = refusal.split_once("ode still has the following ")?;
    let (what, names) = behind.split_once(": ")?;
    Some(RemovalBlockers {
        what: what.to_owned(),
        names: names.split(", ").map(str::to_owned).collect(),
    })
}

/// Removes an address from the nodes of the database. Only the unix socket of the leader accepts this.
pub fn remove_raft_node(address: &str) -> Request<()> {
    Request::delete(
        format!(
            "/internal/cluster/raft-node/{}",
            crate::request::escape(address)
        ),
        format!("removing the database node {address}"),
        envelope::nothing,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::Body;

    #[test]
    fn requests_print() {
        for (request, printed) in [
            (get("m2").to_string(), "GET /1.0/cluster/members/m2"),
            (
                replace("m2", &MemberPut::default()).to_string(),
                "PUT /1.0/cluster/members/m2",
            ),
            (
                evacuate("m2").to_string(),
                "POST /1.0/cluster/members/m2/state",
            ),
            (
                restore("m2").to_string(),
                "POST /1.0/cluster/members/m2/state",
            ),
            (
                remove("m2", Removal::Graceful).to_string(),
                "DELETE /1.0/cluster/members/m2",
            ),
            (
                remove("m2", Removal::Forced).to_string(),
                "DELETE /1.0/cluster/members/m2?force=1",
            ),
        ] {
            assert_eq!(request, printed);
        }
        for (request, action) in [(evacuate("m2"), "evacuate"), (restore("m2"), "restore")] {
            let body = json!({ "action": action, "mode": "" });
            assert_eq!(request.body(), &Body::Json(body));
        }
    }

    #[test]
    fn a_member_is_written_as_a_whole() {
        let member = Member {
            server_name: "m2".to_owned(),
            roles: vec!["database".to_owned()],
            groups: vec!["default".to_owned()],
            failure_domain: "rack-2".to_owned(),
            description: "below the stairs".to_owned(),
            config: BTreeMap::from([("user.x".to_owned(), "1".to_owned())]),
            ..Member::default()
        };
        let body = json!({
            "roles": ["database"],
            "failure_domain": "rack-2",
            "description": "below the stairs",
            "config": { "user.x": "1" },
            "groups": ["default"],
        });
        let request = replace("m2", &MemberPut::from(member));
        assert_eq!(request.body(), &Body::Json(body));
    }

    #[test]
    fn parses_the_objects_that_block_a_removal() {
        for (text, expected) in [
            (
                "Node still has the following custom volumes: backups, images, logs",
                Some(("custom volumes", vec!["backups", "images", "logs"])),
            ),
            (
                "Failed: node still has the following images: abc",
                Some(("images", vec!["abc"])),
            ),
            ("Node still has the following", None),
            ("Member is offline", None),
            ("", None),
        ] {
            let read = parse_removal_blockers(text);
            let read = read.as_ref().map(|has| {
                let names = has.names.iter().map(String::as_str);
                (has.what.as_str(), names.collect::<Vec<_>>())
            });
            assert_eq!(read, expected, "{text}");
        }
    }
}
