//! A fault-injecting proxy in front of Incus. It records every request and relays it unchanged. At one chosen request
//! it can delay, disconnect or kill the client, so the product needs no test hooks.

mod connection;
mod listener;
mod owner;
mod stream;
#[cfg(test)]
mod tests;
mod tls;

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Result;

use crate::http::Head;
use crate::lab::{Lab, Member};
use crate::pair::ClientCertificate;
use listener::ProxyListener;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedRequest {
    /// The name of the member that the request was sent to. It is empty if the request came over a unix socket.
    pub member: String,
    pub method: String,
    /// Path and query.
    pub target: String,
}

impl RecordedRequest {
    /// Whether the request can change anything.
    pub fn is_mutating(&self) -> bool {
        matches!(self.method.as_str(), "POST" | "PUT" | "PATCH" | "DELETE")
    }
}

impl std::fmt::Display for RecordedRequest {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let colon = if self.member.is_empty() { "" } else { ": " };
        let (member, method) = (&self.member, &self.method);
        write!(formatter, "{member}{colon}{method} {}", self.target)
    }
}

/// The point at which the proxy interferes with a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrapTiming {
    /// Before Incus receives the request.
    Before,
    /// After Incus has responded, but before the client receives the response.
    After,
}

/// The fault that the proxy injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Kills the process that sent the request, and its descendants.
    KillClient,
    /// Kills the client's parent and its descendants: OpenTofu and all its providers.
    KillHost,
    /// Closes the connection.
    Drop,
    /// Waits, then continues normally.
    Delay(Duration),
    /// Waits until [`Proxy::clear`], then continues normally.
    Hold,
}

/// The requests that count towards [`Trap::nth`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestFilter {
    /// All writes.
    Mutating,
    /// Writes whose path starts with this prefix.
    Below(&'static str),
    /// All requests.
    All,
}

/// A fault to inject at one request.
#[derive(Clone, Copy, Debug)]
pub struct Trap {
    pub counted: RequestFilter,
    /// The trap fires at the `nth` request that matches `counted`. The first such request after [`Proxy::arm`] is 1.
    pub nth: usize,
    pub moment: TrapTiming,
    pub deed: Fault,
}

impl Trap {
    pub fn new(counted: RequestFilter, nth: usize, moment: TrapTiming, deed: Fault) -> Trap {
        Trap {
            counted,
            nth,
            moment,
            deed,
        }
    }

    /// Kills the provider at its `nth` write.
    pub fn kill_at_write(nth: usize, moment: TrapTiming) -> Trap {
        Trap::new(RequestFilter::Mutating, nth, moment, Fault::KillClient)
    }

    /// Injects a fault at the first write whose path starts with `prefix`.
    pub fn first_write(prefix: &'static str, moment: TrapTiming, deed: Fault) -> Trap {
        Trap::new(RequestFilter::Below(prefix), 1, moment, deed)
    }
}

#[derive(Debug, Default)]
struct Record {
    seen: Vec<RecordedRequest>,
    trap: Option<(Trap, usize)>,
    fired: Option<RecordedRequest>,
}

/// The state that all listeners of a proxy share.
#[derive(Debug, Default)]
struct Shared {
    record: Mutex<Record>,
    ended: AtomicBool,
}

/// A running proxy. Dropping it closes its listeners.
#[derive(Debug)]
pub struct Proxy {
    doors: Vec<ProxyListener>,
    shared: Arc<Shared>,
}

impl Proxy {
    /// Listens on `socket` and forwards to the Incus socket `incus`.
    pub fn start(socket: &Path, incus: &Path) -> Result<Proxy> {
        let shared = Arc::<Shared>::default();
        let door = ProxyListener::unix(&shared, socket, incus)?;
        Ok(Proxy {
            doors: vec![door],
            shared,
        })
    }

    /// Listens on the members' addresses in the operator's namespace, with the members' own certificates. Call
    /// [`Lab::divert`] once for each member first.
    ///
    /// A trap counts the requests to all members together. The proxy always authenticates as `operator`, so it can't
    /// test which clients a member trusts.
    pub fn start_https(
        lab: &Lab,
        members: &[&Member],
        operator: &ClientCertificate,
    ) -> Result<Proxy> {
        let shared = Arc::<Shared>::default();
        let door = |member: &&Member| ProxyListener::https(&shared, lab, member, operator);
        Ok(Proxy {
            doors: members.iter().map(door).collect::<Result<_>>()?,
            shared,
        })
    }

    /// Returns the endpoint of the first listener, for the provider block.
    pub fn endpoint(&self) -> String {
        self.doors
            .first()
            .map(ProxyListener::endpoint)
            .unwrap_or_default()
    }

    /// Clears the recorded requests and sets the trap.
    pub fn arm(&self, trap: Trap) {
        *self.shared.record() = Record {
            trap: Some((trap, 0)),
            ..Record::default()
        };
    }

    /// Clears the recorded requests and removes the trap.
    pub fn clear(&self) {
        *self.shared.record() = Record::default();
    }

    /// Returns the request that triggered the trap, if any.
    pub fn fired(&self) -> Option<RecordedRequest> {
        self.shared.record().fired.clone()
    }

    /// Calls [`Proxy::clear`], and returns the request that had triggered the trap, if any.
    pub fn disarm(&self) -> Option<RecordedRequest> {
        let fired = self.fired();
        self.clear();
        fired
    }

    /// Returns every request since the last [`Proxy::arm`] or [`Proxy::clear`].
    pub fn seen(&self) -> Vec<RecordedRequest> {
        self.shared.record().seen.clone()
    }

    pub fn mutations(&self) -> Vec<RecordedRequest> {
        self.seen()
            .into_iter()
            .filter(RecordedRequest::is_mutating)
            .collect()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.shared.ended.store(true, Ordering::Relaxed);
        // A listener thread checks the flag only after it accepts a connection.
        self.doors.iter().for_each(ProxyListener::wake);
    }
}

impl Shared {
    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a held request must keep waiting.
    fn holds(&self) -> bool {
        self.record().trap.is_some() && !self.ended.load(Ordering::Relaxed)
    }

    /// Records a request. Returns the trap if this request triggers it.
    fn note(&self, member: &str, head: &Head) -> Option<Trap> {
        let seen = RecordedRequest {
            member: member.to_owned(),
            method: head.method().to_owned(),
            target: head.target().to_owned(),
        };
        let mut record = self.record();
        record.seen.push(seen.clone());
        let (trap, count) = record.trap.as_mut()?;
        let counts = match trap.counted {
            RequestFilter::Mutating => seen.is_mutating(),
            RequestFilter::Below(path) => seen.is_mutating() && seen.target.starts_with(path),
            RequestFilter::All => true,
        };
        if !counts {
            return None;
        }
        *count += 1;
        let trap = *trap;
        if *count != trap.nth {
            return None;
        }
        record.fired = Some(seen);
        Some(trap)
    }
}
