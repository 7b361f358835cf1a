//! Keeps two machines with one name from acting together. `domain_devices::election` has the rules.

use std::cell::Cell;
use std::pin::pin;

use domain_devices::config::Config;
use domain_devices::election::{Bid, RIVAL_INTERVALS, TAKEOVER_INTERVALS};
use domain_devices::exec::Pong;
use futures_util::{Stream, StreamExt as _};
use nats::{DeviceLink, Incoming};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout_at};

use crate::link::wall_clock;

pub(crate) struct Election<'a> {
    link: &'a DeviceLink,
    config: &'a Config,
    id: u64,
    /// The last sign of another agent.
    rival_seen: Cell<Option<Instant>>,
    pub(crate) has_rival: watch::Sender<bool>,
}

impl<'a> Election<'a> {
    pub(crate) fn new(link: &'a DeviceLink, config: &'a Config, id: u64) -> Self {
        Self {
            link,
            config,
            id,
            rival_seen: Cell::new(None),
            has_rival: watch::Sender::new(false),
        }
    }

    /// Returns when this agent may act.
    pub(crate) async fn win(&self) {
        let (bid, interval) = (
            Bid {
                id: self.id,
                term: None,
            },
            self.config.resync_interval,
        );
        if self.rival_seen.get().is_none() && self.link.is_outbid(bid).await != Ok(true) {
            return;
        }
        tracing::warn!(
            "another agent manages device {}, so this one waits. Stop the other one, or install this machine under another name",
            self.config.name
        );
        let mut silent_since = Instant::now();
        while silent_since.elapsed() < interval * TAKEOVER_INTERVALS {
            if !self.link.is_connected() || self.link.is_outbid(bid).await != Ok(false) {
                silent_since = Instant::now();
            }
            sleep(interval / 2).await;
        }
        self.rival_seen.set(None);
        self.has_rival.send_replace(false);
    }

    /// Answers the pings until another agent wins.
    pub(crate) async fn defend(&self, pings: impl Stream<Item = Incoming>) {
        let (since, challenged) = (Instant::now(), Notify::new());
        let bid = || Bid {
            id: self.id,
            term: Some(since.elapsed()),
        };
        let announce = async {
            let mut reconnections = pin!(self.link.reconnections());
            while self.link.is_outbid(bid()).await != Ok(true) {
                tokio::select! {
                    Some(()) = reconnections.next() => {}
                    () = challenged.notified() => {}
                }
            }
        };
        tokio::select! {
            () = announce => {}
            () = self.answer(pings, bid, &challenged) => {}
        }
        self.rival_seen.set(Some(Instant::now()));
    }

    async fn answer(
        &self,
        pings: impl Stream<Item = Incoming>,
        bid: impl Fn() -> Bid,
        challenged: &Notify,
    ) {
        let (mut pings, memory) = (pin!(pings), self.config.resync_interval * RIVAL_INTERVALS);
        loop {
            let seen = self.rival_seen.get().filter(|at| at.elapsed() < memory);
            self.has_rival
                .send_if_modified(|has| std::mem::replace(has, seen.is_some()) != seen.is_some());
            let ping =
                match timeout_at(seen.unwrap_or_else(Instant::now) + memory, pings.next()).await {
                    Ok(Some(ping)) => ping,
                    Ok(None) => return,
                    Err(_) => continue,
                };
            match ping.parse::<Bid>() {
                Some(other) if other.id == self.id => continue,
                Some(other) if other.beats(bid()) => return,
                Some(other) => {
                    self.rival_seen.set(Some(Instant::now()));
                    // The bid may have waited in a stalled connection, and then the answer comes too late.
                    if other.term.is_some() {
                        challenged.notify_one();
                    }
                }
                None => {}
            }
            ping.answer(&Pong { now: wall_clock() }).await;
        }
    }
}
