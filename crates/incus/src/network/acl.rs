//! Network ACLs: `/1.0/network-acls`. A bridge with an ACL rejects what no rule allows, except its own DHCP and DNS.

use serde_json::json;

use crate::envelope;
use crate::request::{Request, path};

/// Creates an ACL that allows only the traffic to and from `peers`, which is a subnet or a range of addresses.
pub fn create(project: &str, name: &str, description: &str, peers: &str) -> Request<()> {
    let allow = |side: &str| json!([{ "action": "allow", "state": "enabled", side: peers }]);
    let body = json!({ "name": name, "description": description, "ingress": allow("source"), "egress": allow("destination") });
    let doing = format!("creating network ACL {name}");
    Request::post(path(&["network-acls"]), doing, envelope::nothing)
        .project(project)
        .json(body)
}

/// Deletes an ACL, which must be unused.
pub fn delete(project: &str, name: &str) -> Request<()> {
    let doing = format!("deleting network ACL {name}");
    Request::delete(path(&["network-acls", name]), doing, envelope::nothing).project(project)
}
