//! Passes received Ethernet frames and timer ticks to the address election, and sends the election's messages to the
//! LAN. A separate thread reads the NIC, so that a busy agent still answers.

use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use domain_spec::app::agent::LAN_NIC;
use domain_workloads::address::election::{Election, TICK};
use domain_workloads::address::lan::AgentMacs;
use domain_workloads::address::silence::SilenceDetector;
use pnet_datalink::{DataLinkSender, MacAddr};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::frame::{self, Frame};
use super::relay::relay;
use crate::packet;

/// The election state, shared by the agent's control loop, its event reader and the thread that reads the NIC.
#[derive(Default)]
pub(crate) struct Lan {
    state: Mutex<State>,
    /// Notified when the agents that serve an app's address stop sending ARP requests. Their members may have failed.
    pub(crate) silence: Notify,
    /// Notified when a migration may have begun.
    pub(crate) migrations: Notify,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) election: Election,
    pub(super) detector: SilenceDetector,
    /// The name of this member.
    pub(super) member: Option<String>,
    own: AgentMacs,
    sender: Option<Box<dyn DataLinkSender>>,
}

impl Lan {
    /// Changes the state, and sends the election's pending messages at once.
    pub(super) fn with<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let result = change(&mut state);
        for (message, address) in state.election.take_messages() {
            state.detector.on_probe(address);
            let frames = frame::encode(state.own, message, address);
            state.send(frames);
        }
        result
    }

    /// Hands over the addresses of a workload that Incus is about to stop.
    pub(crate) fn stopping(&self, workload: &str) {
        self.with(|state| {
            state
                .election
                .hand_over(|_, duty| duty.workloads.contains(workload), Duration::MAX)
        });
    }

    /// Hands over all addresses if Incus is about to evacuate this member.
    pub(crate) fn evacuating(&self, member: &str) {
        self.with(|state| {
            let is_own = state.member.as_deref() == Some(member);
            state.election.hand_over(|_, _| is_own, Duration::MAX);
        });
    }

    /// Waits until no address that matches `is_chosen` is still being handed over.
    pub(super) async fn handed_over(&self, is_chosen: impl Fn(Ipv4Addr) -> bool) {
        let is_leaving = || self.with(|state| state.election.leaving().any(&is_chosen));
        if is_leaving() {
            while is_leaving() {
                sleep(TICK).await;
            }
            // Wait one more tick, to relay the packets that clients have already sent to this NIC.
            sleep(TICK).await;
        }
    }
}

impl State {
    fn connect(&mut self, own: AgentMacs, sender: Option<Box<dyn DataLinkSender>>) {
        self.election.reset(own);
        (self.own, self.sender) = (own, sender);
    }

    fn on_frame(&mut self, frame: &[u8]) {
        match frame::read(frame, self.own) {
            Some(Frame::Message(from, message, address)) => {
                self.election.on_message(from, message, address)
            }
            Some(Frame::Arp { sender, requested }) => {
                self.election.on_claim(sender.1, sender.0);
                let Some(address) = requested else { return };
                if sender.1.is_unspecified() {
                    self.detector.on_probe(address);
                }
                let answer = self.election.reply_mac(address);
                self.send(answer.map(|mac| frame::reply(self.own, (mac, address), sender)));
            }
            None => {
                let frames = relay(frame, self.own.nic, |address, segment| {
                    self.election.route(address, segment)
                });
                self.send(frames.unwrap_or_default());
            }
        }
    }

    fn send(&mut self, frames: impl IntoIterator<Item = Vec<u8>>) {
        let Some(sender) = &mut self.sender else {
            return;
        };
        for frame in frames {
            // Ignore a failed send: the election repeats its messages, and TCP retransmits lost packets.
            let _ = sender.send_to(&frame, None);
        }
    }
}

/// The thread that reads the NIC. It ends when this value is dropped, or when the NIC fails.
pub(super) struct Responder {
    thread: JoinHandle<()>,
    _alive: Arc<()>,
}

impl Responder {
    pub(super) fn start(member: MacAddr, lan: Arc<Lan>) -> io::Result<Self> {
        let packet::Socket {
            mac,
            sender,
            mut receiver,
        } = packet::open(LAN_NIC, TICK / 2)?;
        let own = AgentMacs {
            nic: mac,
            member: member.octets(),
        };
        let alive = Arc::new(());
        let owner = Arc::downgrade(&alive);
        let thread = thread::Builder::new().spawn(move || {
            lan.with(|state| state.connect(own, Some(sender)));
            let mut ticked = Instant::now();
            while owner.strong_count() > 0 {
                match receiver.next() {
                    Ok(frame) => lan.with(|state| state.on_frame(frame)),
                    Err(error) if packet::is_idle(&error) => {}
                    Err(error) => {
                        tracing::warn!("the NIC for the addresses of apps has failed: {error}");
                        break;
                    }
                }
                if ticked.elapsed() >= TICK {
                    ticked = Instant::now();
                    lan.with(|state| state.election.tick());
                    if lan.with(|state| state.detector.tick()) {
                        lan.silence.notify_one();
                    }
                }
            }
            lan.with(|state| state.connect(own, None));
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
