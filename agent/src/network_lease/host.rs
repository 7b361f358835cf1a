//! What leases need from the member: a locked file, the kernel's table, and the LAN. The simulator has its own.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};

use domain_protection::network_lease::message::{Answer, Message, Output};
use domain_workloads::address::lan::Mac;
use tokio::sync::mpsc;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    Kernel(Answer),
    Lan(Message),
    /// The machine with this address has sent an ARP packet.
    Arp(Ipv4Addr),
    /// A broadcast of `homelabctl`.
    Datagram(Datagram),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Datagram {
    /// The person's computer.
    pub peer: (Mac, SocketAddrV4),
    pub payload: Vec<u8>,
}

/// No method may block. Each sender may lose what it gets.
pub trait LeaseHost: Send + Sync {
    fn random(&self) -> u64;

    /// Takes the member's lock until [`unlock`](Self::unlock) or the end of the process. Returns the stored text, which is
    /// empty after a boot.
    ///
    /// # Errors
    /// `WouldBlock` if another agent has the lock. Any other error means that the member's folder is missing.
    fn lock(&self) -> io::Result<String>;

    fn unlock(&self);

    /// Replaces the stored text as a whole.
    fn store(&self, text: &str) -> io::Result<()>;

    /// Returns what nft has printed in the agent's hook.
    fn hook_error(&self) -> String;

    /// Whether the frames of the LAN need a NIC in the agent's container.
    fn needs_lan_nic(&self) -> bool {
        true
    }

    /// Starts to pass frames to `inputs`, as far as the NICs exist. The agent calls it before each beat.
    fn connect(&self, inputs: &mpsc::Sender<Input>);

    fn send(&self, output: &Output);

    /// Answers a broadcast, from the member's `address`.
    fn reply(&self, address: Ipv4Addr, datagram: &Datagram);
}
