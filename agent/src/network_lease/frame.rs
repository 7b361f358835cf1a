//! Encodes and parses the Ethernet frames of leases. `lease.nft` in `domain` describes the commands to the kernel.

use std::net::{Ipv4Addr, SocketAddrV4};

use domain_protection::network_lease::message::{Answer, CardState, Command, Message, Ticket};
use domain_protection::network_lease::release;
use domain_spec::value::mac;
use domain_workloads::address::lan::Mac;
use etherparse::{LinkSlice, NetSlice, PacketBuilder, SlicedPacket, TransportSlice};

use super::{Datagram, Input};

const BROADCAST: Mac = [0xff; 6];

/// The fixed bytes of an ARP frame for Ethernet and IPv4, from the EtherType to the high byte of the operation.
const ARP: &[u8] = &[0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0];
const ARP_REQUEST: u8 = 1;

/// The same for a command, with its operation.
const COMMAND: &[u8] = &[0x08, 0x06, 0, 1, 0, 0, 6, 4, 0, 24];

/// The EtherType 0x88B5 (local experimental), and a word that no frame of the address election has. JSON follows.
const MESSAGE: &[u8] = b"\x88\xb5hl-lease";

/// `gate` sends the command, and `echo` receives the answer.
pub(super) fn command(gate: Mac, echo: Mac, command: Command) -> Vec<u8> {
    let (code, ticket, card) = match command {
        Command::Store(ticket) => (1, ticket.to_bytes(), [0; 6]),
        Command::Open(ticket, card) => (2, ticket.to_bytes(), card.octets()),
        Command::Unguard(ticket, card) => (4, ticket.to_bytes(), card.octets()),
        Command::Probe(card) => (5, [0; 6], card.octets()),
    };
    [
        &echo[..],
        &gate,
        COMMAND,
        &ticket,
        &[0, 0, 0, code],
        &card,
        &[0; 4],
    ]
    .concat()
}

/// Parses a frame on the echo card. The bridge also floods the commands of another agent to it.
pub(super) fn answer(frame: &[u8], echo: Mac) -> Option<Input> {
    let body = frame.strip_prefix(&echo)?.get(6..)?.strip_prefix(COMMAND)?;
    let (ticket, body) = body.split_first_chunk::<6>()?;
    let (code, body) = body.split_first_chunk::<4>()?;
    let (card, body) = body.split_first_chunk::<6>()?;
    let state = match body.first_chunk::<4>()? {
        [0, 0, 0, 1] => CardState::Unguarded,
        [0, 0, 0, 2] => CardState::Open,
        [0, 0, 0, 3] => CardState::Closed,
        _ => return Some(Input::Kernel(Answer::TableGone)),
    };
    Some(Input::Kernel(match mac::Mac::from_octets(*card) {
        Ok(card) => Answer::Card(card, state),
        Err(_) => (*code == [0; 4]).then(|| Answer::Stored(Ticket::from_bytes(*ticket)))?,
    }))
}

pub(super) fn message(own: Mac, message: &Message) -> Option<Vec<u8>> {
    Some(
        [
            &BROADCAST[..],
            &own,
            MESSAGE,
            &serde_json::to_vec(message).ok()?,
        ]
        .concat(),
    )
}

/// Builds an ARP probe. It has no sender address, so it changes no machine's ARP cache.
pub(super) fn ping(own: Mac, address: Ipv4Addr) -> Vec<u8> {
    [
        &BROADCAST[..],
        &own,
        ARP,
        &[ARP_REQUEST],
        &own,
        &[0; 10],
        &address.octets(),
    ]
    .concat()
}

pub(super) fn reply(own: Mac, address: Ipv4Addr, datagram: &Datagram) -> Option<Vec<u8>> {
    let ((mac, peer), mut frame) = (datagram.peer, Vec::new());
    PacketBuilder::ethernet2(own, mac)
        .ipv4(address.octets(), peer.ip().octets(), 64)
        .udp(release::PORT, peer.port())
        .write(&mut frame, &datagram.payload)
        .ok()?;
    Some(frame)
}

/// Parses a frame of the LAN.
pub(super) fn read(frame: &[u8], _own: Mac) -> Option<Input> {
    let body = frame.get(12..)?;
    if let Some(json) = body.strip_prefix(MESSAGE) {
        // Ethernet pads a short frame.
        let mut values = serde_json::Deserializer::from_slice(json).into_iter();
        return values.next()?.ok().map(Input::Lan);
    }
    if let Some(arp) = body.strip_prefix(ARP) {
        return Some(Input::Arp((*arp.get(7..)?.first_chunk::<4>()?).into()));
    }
    let packet = SlicedPacket::from_ethernet(frame).ok()?;
    match (packet.link?, packet.net?, packet.transport?) {
        (LinkSlice::Ethernet2(link), NetSlice::Ipv4(ip), TransportSlice::Udp(udp))
            if udp.destination_port() == release::PORT && link.destination() == BROADCAST =>
        {
            let peer = SocketAddrV4::new(ip.header().source_addr(), udp.source_port());
            Some(Input::Datagram(Datagram {
                peer: (link.source(), peer),
                payload: udp.payload().to_vec(),
            }))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use domain_fleet::store::network_lease::BootId;

    use super::*;

    #[test]
    fn a_message_survives_padding_but_no_cut() {
        let hello = Message::Hello {
            from: BootId(u64::MAX),
            hears: [BootId(1)].into(),
        };
        let frame = message([2; 6], &hello).expect("a frame");
        assert!((0..frame.len()).all(|end| read(&frame[..end], [4; 6]).is_none()));
        let padded = [frame, vec![0; 20]].concat();
        assert_eq!(read(&padded, [4; 6]), Some(Input::Lan(hello)));
    }

    #[test]
    fn a_command_that_comes_back_unchanged_shows_that_the_table_is_gone() {
        let ticket = Ticket::new(0x0102_0304_0506);
        let mut frame = command([2; 6], [4; 6], Command::Store(ticket));
        assert_eq!(
            answer(&frame, [4; 6]),
            Some(Input::Kernel(Answer::TableGone))
        );
        assert_eq!(answer(&frame, [6; 6]), None);
        frame[41] = 1;
        assert_eq!(answer(&frame, [4; 6]), None, "the set of tickets is full");
        frame[31] = 0;
        assert_eq!(
            answer(&frame, [4; 6]),
            Some(Input::Kernel(Answer::Stored(ticket)))
        );
    }
}
