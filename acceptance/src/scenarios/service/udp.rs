//! Tests that a UDP port reaches the serving workload before and after a rollout.

use std::net::UdpSocket;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::client::Client;
use super::site::Site;
use crate::process::in_network;
use crate::scenario::Context;

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let mut site = Site::new(context, &lab, "datagram", 0)?;
    site.service = r#"{ ports = ["8153:53/udp"] }"#.to_owned();
    let client = Client::new(&lab, &format!("{}:8153", lab.first().address()))?;
    for generation in 0..2 {
        site.next_image();
        site.apply()?;
        // The image has no UDP server, so the test binds a socket in the workload's network namespace.
        let state = lab
            .observer()
            .get(&format!("/1.0/instances/datagram-g{generation}/state"))?;
        let server = bind(Path::new(&format!("/proc/{}/ns/net", state["pid"])), 53)?;
        let (user, mut buffer) = (bind(&client.network, 5300 + generation)?, [0; 6]);
        user.send_to(b"query", client.address)?;
        let (_, asker) = server
            .recv_from(&mut buffer)
            .context("waiting for the query")?;
        server.send_to(b"answer", asker)?;
        let (_, from) = user
            .recv_from(&mut buffer)
            .context("waiting for the answer")?;
        ensure!(
            (&buffer, from) == (b"answer", client.address),
            "{from} has sent {buffer:?}"
        );
    }
    site.destroy()
}

fn bind(network: &Path, port: u16) -> Result<UdpSocket> {
    let socket = in_network(network, || Ok(UdpSocket::bind(("0.0.0.0", port))?))?;
    socket.set_read_timeout(Some(Duration::from_secs(30)))?;
    Ok(socket)
}
