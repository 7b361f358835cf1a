//! What agents say and hear on the LAN about the addresses of apps.

use std::net::SocketAddrV4;

/// A MAC address.
pub type Mac = [u8; 6];

/// One agent on the LAN.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Station {
    /// The agent's own network card.
    pub card: Mac,
    /// The LAN interface of its member.
    pub member: Mac,
}

/// What an agent says about an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Say {
    /// To all machines: who has it?
    Ask,
    /// To all machines: send its packets to this MAC address.
    Announce(Mac),
    /// To all agents: this member wants to hand it over.
    Offer,
    /// To the agent with this card: this member can serve it.
    Accept(Mac),
    /// To the agent with this card: announce it now.
    Give(Mac),
}

/// A TCP packet from a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Segment {
    /// The sender.
    pub client: SocketAddrV4,
    /// The port of the service.
    pub port: u16,
    /// Whether it opens the connection.
    pub is_first: bool,
}
