//! One boot of a member: the table of leases, and the folder that its agents share.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::marks;
use domain_protection::network_lease::message::{Answer, CardState, Command, Ticket};
use domain_protection::network_lease::{LEASE_TIME, TICKET_TIME};
use domain_spec::value::mac::Mac;
use simulator::server::LiveInstance;
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct Kernel {
    /// The text of the file; `None` until an agent's hook has created the folder.
    pub(super) file: Option<String>,
    /// The agent that has the file's lock.
    pub(super) owner: Option<u64>,
    has_table: bool,
    /// When each ticket expires.
    tickets: BTreeMap<Ticket, Instant>,
    /// The guarded cards, and when the lease of each ends.
    guarded: BTreeMap<Mac, Instant>,
    instances: Vec<LiveInstance>,
}

impl Kernel {
    /// Runs the hook of each instance that has started since the last call.
    pub(super) fn follow(&mut self, instances: Vec<LiveInstance>, has_nft: bool) {
        for instance in &instances {
            let is_same = |known: &LiveInstance| {
                known.name == instance.name && known.started_at == instance.started_at
            };
            if self.instances.iter().any(is_same) {
                continue;
            }
            let config = [("raw.lxc".to_owned(), instance.raw_lxc.clone())];
            if let Some(macs) = marks::guarded(&config.into()) {
                self.run_hook(macs, has_nft);
            }
        }
        self.instances = instances;
    }

    /// The hook of an agent guards no card.
    fn run_hook(&mut self, macs: BTreeSet<Mac>, has_nft: bool) {
        self.has_table |= has_nft;
        if macs.is_empty() {
            self.file.get_or_insert_default();
        }
        for mac in macs {
            self.guarded.entry(mac).or_insert_with(Instant::now);
        }
    }

    fn instance(&self, name: &str) -> Option<&LiveInstance> {
        self.instances.iter().find(|one| one.name == name)
    }

    pub(super) fn has_device(&self, instance: &str, device: &str) -> bool {
        self.instance(instance)
            .is_some_and(|one| one.devices.contains_key(device))
    }

    pub(super) fn is_cut_off(&self, workload: &str) -> bool {
        let devices = self
            .instance(workload)
            .into_iter()
            .flat_map(|one| one.devices.values());
        let mut macs = devices.flatten().filter_map(|text| Mac::parse(text).ok());
        macs.any(|mac| self.card(mac) == CardState::Closed)
    }

    pub(super) fn guards(&self) -> usize {
        self.guarded.len()
    }

    fn card(&self, mac: Mac) -> CardState {
        match self.guarded.get(&mac) {
            None => CardState::Unguarded,
            Some(end) if Instant::now() < *end => CardState::Open,
            Some(_) => CardState::Closed,
        }
    }

    pub(super) fn execute(&mut self, command: Command) -> Answer {
        if !self.has_table {
            return Answer::TableGone;
        }
        let now = Instant::now();
        self.tickets.retain(|_, end| now < *end);
        let mac = match command {
            Command::Store(ticket) => {
                self.tickets.entry(ticket).or_insert(now + TICKET_TIME);
                return Answer::Stored(ticket);
            }
            Command::Open(ticket, mac) if self.tickets.contains_key(&ticket) => {
                self.guarded.insert(mac, now + LEASE_TIME);
                mac
            }
            Command::Unguard(ticket, mac) if self.tickets.contains_key(&ticket) => {
                self.guarded.remove(&mac);
                mac
            }
            Command::Open(_, mac) | Command::Unguard(_, mac) | Command::Probe(mac) => mac,
        };
        Answer::Card(mac, self.card(mac))
    }
}
