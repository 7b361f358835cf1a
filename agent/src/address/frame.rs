//! The Ethernet frames of the election: ARP for all machines, and short messages for other agents.

use std::net::Ipv4Addr;

use domain::address::lan::{AgentMacs, Mac, Message};

const EVERYONE: Mac = [0xff; 6];

/// The bytes between the Ethernet addresses and the last byte of the operation: ARP, for Ethernet and IPv4.
const ARP: &[u8] = &[0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0];
const REQUEST: u8 = 1;
const REPLY: u8 = 2;

/// The header of messages between agents: the EtherType for local protocols, and our name.
const MESSAGE: &[u8] = b"\x88\xb5homelab";
const OFFER: u8 = 1;
const ACCEPT: u8 = 2;
const GIVE: u8 = 3;

/// The two addresses of a sender or target.
pub(super) type Party = (Mac, Ipv4Addr);

/// A frame that concerns the election.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Heard {
    /// ARP, and the address that it asks for.
    Arp {
        sender: Party,
        asked: Option<Ipv4Addr>,
    },
    /// A message from another agent.
    Message(AgentMacs, Message, Ipv4Addr),
}

/// Reads a frame, if it is for this agent.
pub(super) fn read(frame: &[u8], own: AgentMacs) -> Option<Heard> {
    let (to, rest) = frame.split_first_chunk::<6>()?;
    let (nic, rest) = rest.split_first_chunk::<6>()?;
    let (header, rest) = rest.split_at_checked(ARP.len())?;
    let (operation, rest) = rest.split_first()?;
    let party = |bytes: &[u8]| {
        let (mac, rest) = bytes.split_first_chunk::<6>()?;
        Some((*mac, Ipv4Addr::from(*rest.first_chunk::<4>()?)))
    };
    let (sender, target) = (party(rest)?, party(rest.get(10..)?)?);
    let say = match (header, *operation) {
        (ARP, operation) => {
            let asked = (operation == REQUEST && sender.1 != target.1).then_some(target.1);
            return Some(Heard::Arp { sender, asked });
        }
        (MESSAGE, OFFER) => Message::Offer,
        (MESSAGE, ACCEPT) if *to == own.nic => Message::Accept(*to),
        (MESSAGE, GIVE) if *to == own.nic => Message::Give(*to),
        _ => return None,
    };
    Some(Heard::Message(
        AgentMacs {
            nic: *nic,
            member: sender.0,
        },
        say,
        target.1,
    ))
}

/// Encodes an election message as frames.
pub(super) fn say(own: AgentMacs, say: Message, address: Ipv4Addr) -> Vec<Vec<u8>> {
    let request = |sender| write(own, EVERYONE, (ARP, REQUEST), sender, ([0; 6], address));
    let message = |to, operation| {
        vec![write(
            own,
            to,
            (MESSAGE, operation),
            (own.member, address),
            (to, address),
        )]
    };
    match say {
        // A probe without a sender address changes the cache of no machine.
        Message::Ask => vec![request((own.nic, Ipv4Addr::UNSPECIFIED))],
        // Some machines accept only one of the two forms.
        Message::Announce(mac) => vec![
            request((mac, address)),
            reply(own, (mac, address), (EVERYONE, address)),
        ],
        Message::Offer => message(EVERYONE, OFFER),
        Message::Accept(nic) => message(nic, ACCEPT),
        Message::Give(nic) => message(nic, GIVE),
    }
}

/// The ARP reply that tells `asker` where an address is.
pub(super) fn reply(own: AgentMacs, answer: Party, asker: Party) -> Vec<u8> {
    write(own, asker.0, (ARP, REPLY), answer, asker)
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
        for said in [
            Message::Offer,
            Message::Accept(to.nic),
            Message::Give(to.nic),
        ] {
            let frame = say(from, said, address).concat();
            assert_eq!(read(&frame, to), Some(Heard::Message(from, said, address)));
            assert_eq!(read(&frame, other).is_some(), said == Message::Offer);
            assert!((0..frame.len()).all(|end| read(&frame[..end], to).is_none()));
        }
    }
}
