//! A TCP connection into an instance: `/1.0/instances/NAME/port-forward`.

use serde_json::json;

use crate::envelope;
use crate::request::{Request, path};

pub const EXTENSION: &str = "instance_port_forward";

/// Asks for a connection to a port on the instance's loopback address.
pub fn connect(project: &str, instance: &str, port: u16) -> Request<()> {
    Request::post(
        path(&["instances", instance, "port-forward"]),
        format!("connecting to port {port} of instance {instance}"),
        envelope::nothing,
    )
    .project(project)
    .header("connection", "Upgrade")
    .header("upgrade", "tcp")
    .json(json!({ "address": "127.0.0.1", "port": port }))
}
