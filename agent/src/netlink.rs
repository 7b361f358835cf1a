//! Configures the agent's network interfaces through rtnetlink(7), because the container has no `ip` program.

use std::net::Ipv4Addr;
use std::{fs, io};

use domain_workloads::service::bridge::AgentAddress;
use pnet_datalink::NetworkInterface;
use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketType};

const RTM_SETLINK: u16 = 19;
const RTM_NEWADDR: u16 = 20;
const RTM_NEWROUTE: u16 = 24;

const NLM_F_REQUEST: u16 = 0x1;
const NLM_F_ACK: u16 = 0x4;
/// `NLM_F_CREATE` and `NLM_F_REPLACE`.
const CREATE_OR_REPLACE: u16 = 0x500;

const AF_INET: u8 = 2;

/// The length of `struct nlmsghdr`.
const HEADER: usize = 16;

/// Returns the container's interface with this name.
pub(crate) fn find(name: &str) -> Option<NetworkInterface> {
    pnet_datalink::interfaces()
        .into_iter()
        .find(|one| one.name == name)
}

/// Brings an interface up, without IPv6.
pub(crate) fn up(name: &str) -> io::Result<NetworkInterface> {
    const IFF_UP: u32 = 1;
    let nic = find(name)
        .ok_or_else(|| io::Error::other(format!("the container has no interface {name}")))?;
    // Disable IPv6, or a router would give the NIC an address. Ignore errors, because the kernel may lack IPv6.
    let _ = fs::write(format!("/proc/sys/net/ipv6/conf/{name}/disable_ipv6"), "1");
    // `struct ifinfomsg`: family and type, index, flags, and the mask of the changed flags.
    let link = [0, nic.index, IFF_UP, IFF_UP].map(u32::to_ne_bytes);
    send(RTM_SETLINK, 0, &link.concat())?;
    Ok(nic)
}

/// Gives an interface its address, and the container its default route.
pub(crate) fn configure(nic: &NetworkInterface, own: AgentAddress) -> io::Result<()> {
    const IFA_LOCAL: u16 = 2;
    const RTA_GATEWAY: u16 = 5;
    const RT_TABLE_MAIN: u8 = 254;
    const RTPROT_STATIC: u8 = 4;
    const RTN_UNICAST: u8 = 1;
    // `struct ifaddrmsg`: family, prefix length, flags, scope and index.
    let address: [&[u8]; 3] = [
        &[AF_INET, own.prefix_length, 0, 0],
        &nic.index.to_ne_bytes(),
        &attribute(IFA_LOCAL, own.address),
    ];
    send(RTM_NEWADDR, CREATE_OR_REPLACE, &address.concat())?;
    // `struct rtmsg`: family, two prefix lengths, type of service, table, origin, scope, type and flags.
    let route: [&[u8]; 3] = [
        &[
            AF_INET,
            0,
            0,
            0,
            RT_TABLE_MAIN,
            RTPROT_STATIC,
            0,
            RTN_UNICAST,
        ],
        &[0; 4],
        &attribute(RTA_GATEWAY, own.gateway),
    ];
    send(RTM_NEWROUTE, CREATE_OR_REPLACE, &route.concat())
}

/// Encodes a `struct rtattr` with an address.
fn attribute(kind: u16, address: Ipv4Addr) -> Vec<u8> {
    [
        &8_u16.to_ne_bytes()[..],
        &kind.to_ne_bytes(),
        &address.octets(),
    ]
    .concat()
}

/// Sends one request to the kernel, and returns the kernel's error.
fn send(kind: u16, flags: u16, body: &[u8]) -> io::Result<()> {
    let length = u32::try_from(HEADER + body.len()).map_err(io::Error::other)?;
    let flags = flags | NLM_F_REQUEST | NLM_F_ACK;
    let message: [&[u8]; 5] = [
        &length.to_ne_bytes(),
        &kind.to_ne_bytes(),
        &flags.to_ne_bytes(),
        &[0; 8],
        body,
    ];
    let kernel = rustix::net::socket(AddressFamily::NETLINK, SocketType::RAW, None)?;
    rustix::net::send(&kernel, &message.concat(), SendFlags::empty())?;
    // The kernel has answered by now. The header of its answer is followed by a negative error number, or by 0.
    let mut answer = [0; HEADER + 4];
    rustix::net::recv(&kernel, &mut answer, RecvFlags::DONTWAIT)?;
    let [.., a, b, c, d] = answer;
    match i32::from_ne_bytes([a, b, c, d]) {
        0 => Ok(()),
        error => Err(Errno::from_raw_os_error(-error).into()),
    }
}
