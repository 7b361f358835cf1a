//! Encodes and parses the Ethernet frames (ARP and our own) with which agents elect the holder of a service address.

use std::net::Ipv4Addr;

use domain_workloads::address::lan::{AgentMacs, Mac, Message};

const BROADCAST: Mac = [0xff; 6];

/// The fixed bytes of an ARP frame for Ethernet and IPv4, from the EtherType to the high byte of the operation.
const ARP: &[u8] = &[0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0];
const REQUEST: u8 = 1;
const REPLY: u8 = 2;

/// The header of messages between agents: the EtherType 0x88B5 (local experimental), followed by `homelab`.
const MESSAGE: &[u8] = b"\x88\xb5homelab";
const OFFER: u8 = 1;
const ACCEPT: u8 = 2;
const GIVE: u8 = 3;
const TAKE: u8 = 4;

/// The MAC address and IP address of a sender or target.
pub(super) type Party = (Mac, Ipv4Addr);

/// A received Ethernet frame that matters for electing the holder of a service address.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Frame {
    /// An ARP packet. If the sender asks for another machine's MAC address, `requested` is that machine's IP address.
    Arp {
        sender: Party,
        requested: Option<Ipv4Addr>,
    },
    /// A message from another agent.
    Message(AgentMacs, Message, Ipv4Addr),
}

/// Parses an Ethernet frame. Returns `None` unless it is ARP or a message to this agent.
pub(super) fn read(frame: &[u8], own: AgentMacs) -> Option<Frame> {
    let (to, rest) = frame.split_first_chunk::<6>()?;
    let (nic, rest) = rest.split_first_chunk::<6>()?;
    let (header, rest) = rest.split_at_checked(ARP.len())?;
    let (operation, rest) = rest.split_first()?;
    let party = |bytes: &[u8]| {
        let (mac, rest) = bytes.split_first_chunk::<6>()?;
        Some((*mac, Ipv4Addr::from(*rest.first_chunk::<4>()?)))
    };
    let (sender, target) = (party(rest)?, party(rest.get(10..)?)?);
    let message = match (header, *operation) {
        (ARP, operation) => {
            let requested = (operation == REQUEST && sender.1 != target.1).then_some(target.1);
            return Some(Frame::Arp { sender, requested });
        }
        (MESSAGE, OFFER) => Message::Offer,
        (MESSAGE, TAKE) => Message::Take,
        (MESSAGE, ACCEPT) if *to == own.nic => Message::Accept(*to),
        (MESSAGE, GIVE) if *to == own.nic => Message::Give(*to),
        _ => return None,
    };
    Some(Frame::Message(
        AgentMacs {
            nic: *nic,
            member: sender.0,
        },
        message,
        target.1,
    ))
}

/// Encodes an election message as frames.
pub(super) fn encode(own: AgentMacs, message: Message, address: Ipv4Addr) -> Vec<Vec<u8>> {
    let request = |sender| write(own, BROADCAST, (ARP, REQUEST), sender, ([0; 6], address));
    let to_agent = |to, operation| {
        vec![write(
            own,
            to,
            (MESSAGE, operation),
            (own.member, address),
            (to, address),
        )]
    };
    match message {
        // An ARP probe has no sender address, so it changes no machine's ARP cache.
        Message::Ask => vec![request((own.nic, Ipv4Addr::UNSPECIFIED))],
        // Send both an ARP request and an ARP reply, because some machines ignore one of the two kinds.
        Message::Announce(mac) => vec![
            request((mac, address)),
            reply(own, (mac, address), (BROADCAST, address)),
        ],
        Message::Offer => to_agent(BROADCAST, OFFER),
        Message::Take => to_agent(BROADCAST, TAKE),
        Message::Accept(nic) => to_agent(nic, ACCEPT),
        Message::Give(nic) => to_agent(nic, GIVE),
    }
}

/// Builds an ARP reply to `requester`. `answer` is the requested IP address with its MAC address.
pub(super) fn reply(own: AgentMacs, answer: Party, requester: Party) -> Vec<u8> {
    write(own, requester.0, (ARP, REPLY), answer, requester)
}

fn write(
    own: AgentMacs,
    to: Mac,
    (header, operation): (&[u8], u8),
    sender: Party,
    target: Party,
) -> Vec<u8> {
    [
        &to[..],
        &own.nic,
        header,
        &[operation],
        &sender.0,
        &sender.1.octets(),
        &target.0,
        &target.1.octets(),
    ]
    .concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_reaches_its_agent_and_only_if_it_is_whole() {
        let [from, to, other] = [1, 2, 3].map(|one| AgentMacs {
            nic: [one; 6],
            member: [10 + one; 6],
        });
        let address = Ipv4Addr::new(192, 0, 2, 220);
        for message in [
            Message::Offer,
            Message::Accept(to.nic),
            Message::Give(to.nic),
            Message::Take,
        ] {
            let frame = encode(from, message, address).concat();
            assert_eq!(
                read(&frame, to),
                Some(Frame::Message(from, message, address))
            );
            assert_eq!(
                read(&frame, other).is_some(),
                matches!(message, Message::Offer | Message::Take)
            );
            assert!((0..frame.len()).all(|end| read(&frame[..end], to).is_none()));
        }
    }
}
