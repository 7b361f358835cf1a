//! A TCP connection into an instance: `/1.0/instances/NAME/port-forward`.

use std::net::{Ipv4Addr, SocketAddr};

use serde_json::json;

use crate::envelope;
use crate::request::{Request, path};

pub const EXTENSION: &str = "instance_port_forward";

/// Asks for a connection to a port on the instance's loopback address.
pub fn connect(project: &str, instance: &str, port: u16) -> Request<()> {
    connect_to(project, instance, (Ipv4Addr::LOCALHOST, port).into())
}

/// Asks for a connection to an address of the instance. Incus makes it from inside the instance.
pub fn connect_to(project: &str, instance: &str, address: SocketAddr) -> Request<()> {
    let port = address.port();
    Request::post(
        path(&["instances", instance, "port-forward"]),
        format!("connecting to port {port} of instance {instance}"),
        envelope::nothing,
    )
    .project(project)
    .header("connection", "Upgrade")
    .header("upgrade", "tcp")
    .json(json!({ "address": address.ip().to_string(), "port": port }))
}
