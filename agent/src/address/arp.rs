//! ARP on the agent's network card, in a thread of its own so that a busy agent still answers.
//!
//! Answers name the MAC address of the member. So the packets of users go to the member's kernel, and never to the agent.

use std::io::{self, ErrorKind};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Instant;

use domain::service::election::{Election, Say, TICK};
use pnet_datalink::{Channel, Config, MacAddr};

use super::{Shared, card};

type Mac = [u8; 6];

const EVERYONE: Mac = [0xff; 6];

/// What stands between the Ethernet addresses and the last byte of the operation: ARP, for Ethernet and IPv4.
const HEADER: [u8; 9] = [0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0];

const REQUEST: u8 = 1;
const REPLY: u8 = 2;

/// A release is a probe with this in its target hardware address, which other machines ignore.
const RELEASE: Mac = *b"\x02hlrel";

struct Packet {
    operation: u8,
    sender: (Mac, Ipv4Addr),
    target: (Mac, Ipv4Addr),
}

impl Packet {
    fn read(frame: &[u8]) -> Option<Self> {
        let (operation, rest) = frame.get(12..)?.strip_prefix(&HEADER)?.split_first()?;
        let party = |bytes: &[u8]| {
            let (mac, rest) = bytes.split_first_chunk::<6>()?;
            Some((*mac, Ipv4Addr::from(*rest.first_chunk::<4>()?)))
        };
        Some(Self {
            operation: *operation,
            sender: party(rest)?,
            target: party(rest.get(10..)?)?,
        })
    }

    fn frame(&self, from: Mac) -> Vec<u8> {
        let Self {
            operation,
            sender,
            target,
        } = self;
        let to = if *operation == REPLY {
            target.0
        } else {
            EVERYONE
        };
        [
            &to[..],
            &from,
            &HEADER,
            &[*operation],
            &sender.0,
            &sender.1.octets(),
            &target.0,
            &target.1.octets(),
        ]
        .concat()
    }
}

/// The MAC addresses of the agent's card and of its member.
struct Station {
    card: Mac,
    member: Mac,
}

impl Station {
    fn say(&self, say: Say, address: Ipv4Addr) -> Vec<Packet> {
        let packet = |operation, sender, target| Packet {
            operation,
            sender,
            target: (target, address),
        };
        // A probe without a sender address changes the cache of no machine.
        let (prober, holder) = ((self.card, Ipv4Addr::UNSPECIFIED), (self.member, address));
        match say {
            Say::Ask => vec![packet(REQUEST, prober, [0; 6])],
            Say::Release => vec![packet(REQUEST, prober, RELEASE)],
            // Some machines accept only one of the two forms.
            Say::Announce => vec![
                packet(REQUEST, holder, [0; 6]),
                packet(REPLY, holder, EVERYONE),
            ],
        }
    }

    /// Returns the answer to a packet, if it needs one.
    fn hear(
        &self,
        election: &mut Election,
        Packet {
            operation,
            sender,
            target,
        }: Packet,
    ) -> Option<Packet> {
        // During an upgrade two agents speak for this member. They are no rivals.
        if sender.0 == self.card || sender.0 == self.member {
            return None;
        }
        election.claimed(sender.1, sender.0 < self.member);
        if target.0 == RELEASE {
            election.released(target.1);
        }
        let is_asked = operation == REQUEST && sender.1 != target.1 && election.holds(target.1);
        is_asked.then_some(Packet {
            operation: REPLY,
            sender: (self.member, target.1),
            target: sender,
        })
    }
}

/// The thread. It ends when this is dropped, or when the card fails.
pub(super) struct Responder {
    thread: JoinHandle<()>,
    _alive: Arc<()>,
}

impl Responder {
    pub(super) fn start(member: MacAddr, election: Shared) -> io::Result<Self> {
        let card = card::up()?;
        let config = Config {
            read_timeout: Some(TICK / 2),
            write_timeout: Some(TICK),
            promiscuous: false,
            ..Config::default()
        };
        let (Channel::Ethernet(mut sender, mut receiver), Some(mac)) =
            (pnet_datalink::channel(&card, config)?, card.mac)
        else {
            return Err(io::Error::other("the network card is no Ethernet card"));
        };
        let station = Station {
            card: mac.octets(),
            member: member.octets(),
        };
        let alive = Arc::new(());
        let owner = Arc::downgrade(&alive);
        let thread = thread::Builder::new().spawn(move || {
            let mut ticked = Instant::now();
            while owner.strong_count() > 0 {
                let heard = match receiver.next() {
                    Ok(frame) => Packet::read(frame),
                    Err(error)
                        if matches!(
                            error.kind(),
                            ErrorKind::TimedOut | ErrorKind::Interrupted | ErrorKind::WouldBlock
                        ) =>
                    {
                        None
                    }
                    Err(error) => {
                        log::warn!(
                            "the network card for the addresses of apps has failed: {error}"
                        );
                        break;
                    }
                };
                let answer = heard.and_then(|packet| station.hear(&mut election.lock(), packet));
                let mut packets = Vec::from_iter(answer);
                if ticked.elapsed() >= TICK {
                    ticked = Instant::now();
                    let said = election.lock().tick().into_iter();
                    packets.extend(said.flat_map(|(say, address)| station.say(say, address)));
                }
                for packet in packets {
                    // ARP repeats what gets lost.
                    let _ = sender.send_to(&packet.frame(station.card), None);
                }
            }
            election.lock().disconnect();
        })?;
        Ok(Self {
            thread,
            _alive: alive,
        })
    }

    pub(super) fn has_ended(&self) -> bool {
        self.thread.is_finished()
    }
}
