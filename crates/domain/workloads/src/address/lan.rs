//! The messages and packets that agents exchange on the LAN about the addresses of apps.

use std::net::SocketAddrV4;

pub type Mac = [u8; 6];

/// The MAC addresses of one agent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AgentMacs {
    /// The MAC address of the agent's own NIC.
    pub nic: Mac,
    /// The MAC address of the LAN interface of the member that runs the agent.
    pub member: Mac,
}

/// A message from an agent about an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Message {
    /// An ARP request for the address.
    Ask,
    /// An ARP announcement that the address is at this MAC address.
    Announce(Mac),
    /// Tells all agents that the sender wants another member to take over the address.
    Offer,
    /// Answers an `Offer`: the sender's member can serve the address. The field is the recipient's MAC address.
    Accept(Mac),
    /// Tells the agent that sent `Accept` to announce the address now. The field is that agent's MAC address.
    Give(Mac),
    /// Tells all agents that the workload has migrated to the sender's member, which answers from now on.
    Take,
}

/// A TCP packet from a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Segment {
    pub client: SocketAddrV4,
    /// The port of the service.
    pub port: u16,
    /// Whether the packet opens the connection (SYN).
    pub is_syn: bool,
}
