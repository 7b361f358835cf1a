//! Forwards a TCP port at a member's address to the unix socket of an Incus daemon in another lab. The member can then
//! use that daemon as an image server over plain HTTP.

use std::io;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::thread;

use anyhow::{Context, Result};

use super::Member;
use crate::process;

/// A running forwarder. Connections fail once the other lab is down.
#[derive(Debug)]
pub struct SocketForwarder {
    address: String,
}

impl SocketForwarder {
    /// Listens on a free port at the member's address, and forwards each connection to `socket`.
    pub fn beside(member: &Member, socket: &Path) -> Result<SocketForwarder> {
        let listener = listen(member)?;
        let address = listener.local_addr()?.to_string();
        let socket = socket.to_owned();
        // The thread runs until this process exits. The port is unreachable once the lab is down.
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let socket = socket.clone();
                thread::spawn(move || relay_connection(&stream, &socket));
            }
        });
        Ok(SocketForwarder { address })
    }

    pub fn server(&self) -> String {
        format!("http://{}", self.address)
    }
}

/// Binds a free port at the member's address, in its network namespace.
pub(super) fn listen(member: &Member) -> Result<TcpListener> {
    let network = member.network();
    let host = member.address().to_owned();
    process::in_network(&network, || Ok(TcpListener::bind((&*host, 0))?))
        .context("listening beside a member")
}

fn relay_connection(near: &TcpStream, socket: &PathBuf) -> io::Result<()> {
    let far = UnixStream::connect(socket)?;
    thread::scope(|scope| {
        let back = scope.spawn(|| {
            let copied = io::copy(&mut &far, &mut &*near);
            let _ = near.shutdown(Shutdown::Write);
            copied
        });
        let there = io::copy(&mut &*near, &mut &far);
        let _ = far.shutdown(Shutdown::Write);
        let _ = back.join();
        there.map(drop)
    })
}
