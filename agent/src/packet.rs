//! Opens a packet socket on one of the agent's NICs.

use std::io::{self, ErrorKind};
use std::os::fd::IntoRawFd as _;
use std::time::Duration;

use domain_workloads::address::lan::Mac;
use pnet_datalink::{Channel, Config, DataLinkReceiver, DataLinkSender};
use rustix::net::{AddressFamily, SocketFlags, SocketType, socket_with};

use crate::netlink;

/// The largest IPv4 packet with its Ethernet header.
const LARGEST_FRAME: usize = 65_535 + 14;

pub(crate) struct Socket {
    pub(crate) mac: Mac,
    pub(crate) sender: Box<dyn DataLinkSender>,
    pub(crate) receiver: Box<dyn DataLinkReceiver>,
}

/// Brings the NIC up, and opens a socket whose reads end after `timeout`.
pub(crate) fn open(name: &str, timeout: Duration) -> io::Result<Socket> {
    let nic = netlink::up(name)?;
    // pnet's own socket lacks CLOEXEC, so the process of the status page would inherit it and could forge frames.
    let socket = socket_with(
        AddressFamily::PACKET,
        SocketType::RAW,
        SocketFlags::CLOEXEC,
        None,
    )?;
    let config = Config {
        socket_fd: Some(socket.into_raw_fd()),
        read_buffer_size: LARGEST_FRAME,
        read_timeout: Some(timeout),
        write_timeout: Some(2 * timeout),
        promiscuous: false,
        ..Config::default()
    };
    match (pnet_datalink::channel(&nic, config)?, nic.mac) {
        (Channel::Ethernet(sender, receiver), Some(mac)) => Ok(Socket {
            mac: mac.octets(),
            sender,
            receiver,
        }),
        _ => Err(io::Error::other(format!(
            "{name} is not an Ethernet interface"
        ))),
    }
}

/// Whether a failed read only means that no frame has arrived.
pub(crate) fn is_idle(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::TimedOut | ErrorKind::Interrupted | ErrorKind::WouldBlock
    )
}
