//! Answers `homelabctl release-leases`. It checks the signature against the trust store as Incus has last listed it.

use std::net::Ipv4Addr;
use std::time::Duration;

use domain_fleet::store::history::{Author, Event, EventKind};
use domain_fleet::unit::Unit;
use domain_protection::network_lease::release::{Reply, Request};
use incus::certificate_store::TrustedCertificate;
use reconcile::clock;

use super::{Datagram, LeaseHost};

/// The agent accepts a signature for at most this long. So a recorded one is useless in a later outage.
const CHALLENGE_TIME: Duration = Duration::from_secs(10);

pub(super) struct ReleaseHandler {
    fleet_project: String,
    member: Option<(String, Ipv4Addr)>,
    pub(super) trusted: Vec<TrustedCertificate>,
    /// The releases that the history doesn't have yet. Incus stores nothing without its quorum.
    pub(super) events: Vec<Event>,
    /// The challenge, and when it expires.
    challenge: (u64, Duration),
}

impl ReleaseHandler {
    pub(super) fn new(fleet_project: &str) -> Self {
        Self {
            fleet_project: fleet_project.to_owned(),
            member: None,
            trusted: Vec::new(),
            events: Vec::new(),
            challenge: (0, Duration::ZERO),
        }
    }

    pub(super) fn set_member(&mut self, name: &str, address: Option<Ipv4Addr>) {
        self.member = address.map(|address| (name.to_owned(), address));
    }

    /// Returns the reply with its source address; `None` if the request is for another agent.
    pub(super) fn answer(
        &mut self,
        datagram: &Datagram,
        host: &dyn LeaseHost,
        now: Duration,
        release: impl FnOnce() -> Vec<Unit>,
    ) -> Option<(Ipv4Addr, Datagram)> {
        let request: Request = serde_json::from_slice(&datagram.payload).ok()?;
        let (_, address) = self.member.as_ref().filter(|(name, _)| {
            *name == request.member && self.fleet_project == request.fleet_project
        })?;
        if now >= self.challenge.1 {
            self.challenge = (host.random(), now + CHALLENGE_TIME);
        }
        let (challenge, _) = self.challenge;
        let reply = match &request.proof {
            Some(proof) if proof.challenge == challenge => {
                let text = request.text_to_sign(challenge);
                let signer = self.trusted.iter().find(|one| {
                    one.fingerprint == proof.fingerprint && one.authorizes(&text, &proof.signature)
                });
                signer.map_or(Reply::Untrusted, |signer| {
                    let units = release();
                    tracing::warn!(
                        "the certificate {:?} has released the leases of {units:?}",
                        signer.name
                    );
                    let author = Author {
                        name: signer.name.clone(),
                        at: clock::now(),
                    };
                    let text = format!(
                        "may use the network on {} without a majority",
                        request.member
                    );
                    let event = |unit: &Unit| {
                        author.event(EventKind::Confirmation, unit.to_string(), &text)
                    };
                    self.events = units.iter().map(event).collect();
                    Reply::Released(units)
                })
            }
            _ => Reply::Challenge(challenge),
        };
        let reply = Datagram {
            peer: datagram.peer,
            payload: serde_json::to_vec(&reply).ok()?,
        };
        Some((*address, reply))
    }
}
