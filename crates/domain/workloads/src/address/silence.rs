//! Detects that the last agent serving an address has failed. Incus sends no event when a member fails. Each agent that
//! can serve an address sends an ARP request for it at least every 2 s, so the other agents notice when the requests
//! stop.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// An address counts as silent when no agent has sent an ARP request for it for 5 s (20 election ticks).
const SILENCE_TICKS: usize = 20;

/// Counts, for each address, the ticks since an agent last sent an ARP request for it. The count is `None` until the
/// first request, and becomes `None` again once the detector has reported the address as silent.
#[derive(Debug, Default)]
pub struct SilenceDetector(BTreeMap<Ipv4Addr, Option<usize>>);

impl SilenceDetector {
    /// Sets the addresses to watch.
    pub fn watch(&mut self, addresses: impl Iterator<Item = Ipv4Addr>) {
        self.0 = addresses
            .map(|address| (address, self.0.get(&address).copied().flatten()))
            .collect();
    }

    /// Records an agent's ARP request for an address.
    pub fn on_probe(&mut self, address: Ipv4Addr) {
        self.0.entry(address).and_modify(|ticks| *ticks = Some(0));
    }

    /// Advances by one tick. Returns whether an address has just become silent.
    pub fn tick(&mut self) -> bool {
        self.0.values_mut().flatten().for_each(|ticks| *ticks += 1);
        let silent = self
            .0
            .values_mut()
            .filter_map(|ticks| ticks.take_if(|ticks| *ticks >= SILENCE_TICKS));
        silent.count() > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_silence_of_a_watched_address_is_reported_once() {
        let [watched, other] = [220, 7].map(|host| Ipv4Addr::new(192, 0, 2, host));
        let mut pulse = SilenceDetector::default();
        let mut reports = |heard, ticks| {
            pulse.on_probe(heard);
            pulse.watch([watched].into_iter());
            (0..ticks).filter(|_| pulse.tick()).count()
        };
        assert_eq!(reports(other, 100), 0);
        assert_eq!(
            [8, 8, 8, 100].map(|ticks| reports(watched, ticks)),
            [0, 0, 0, 1]
        );
    }
}
