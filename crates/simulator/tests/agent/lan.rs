//! What network leases need from the members: a kernel with the table, a locked file, and a LAN. All of it follows the
//! simulator's power cuts and pulled cables. The agent's tests and the stories share this module.

#[path = "lan/host.rs"]
mod host;
#[path = "lan/kernel.rs"]
mod kernel;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use domain_spec::app::AppSpec;
use domain_spec::bridge_name;
use homelab_agent::{Datagram, Input, LeaseHost};
use serde_json::json;
use simulator::server::Control;
use tokio::sync::mpsc;
use tokio::time::Instant;

use host::Host;
use kernel::Kernel;

#[derive(Clone)]
pub(crate) struct Lan {
    control: Control,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// By member and time of the boot.
    kernels: BTreeMap<(String, Instant), Kernel>,
    /// The member and the inputs of each agent that listens.
    listeners: BTreeMap<u64, (String, mpsc::Sender<Input>)>,
    without_nft: BTreeSet<String>,
    /// The members whose outages hit only Incus, as long as they have power.
    connected: BTreeSet<String>,
    replies: Vec<Vec<u8>>,
    /// The number of random numbers so far.
    draws: u64,
}

/// Gives a workload a NIC that a lease can cut off.
pub(crate) fn add_nic(spec: &mut AppSpec) {
    let nic = [("type", "nic"), ("network", "incusbr0")];
    let nic = nic.map(|(key, value)| (key.to_owned(), value.to_owned()));
    spec.workload.devices.insert("eth0".to_owned(), nic.into());
}

impl Lan {
    pub(crate) fn new(control: Control) -> Self {
        Self {
            control,
            state: Arc::default(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the LAN")
    }

    /// Returns the member as one process of an agent sees it.
    pub(crate) fn host(&self, member: &str, instance: &str) -> Arc<dyn LeaseHost> {
        Arc::new(Host::new(self.clone(), member, instance))
    }

    /// Does what `boot.autorestart` does when an agent exits.
    pub(crate) async fn restart(&self, instance: &str) {
        let line = format!("PUT /1.0/instances/{instance}/state");
        self.control
            .ask(&line, &json!({ "action": "restart" }))
            .await;
    }

    /// Adds the bridge of the app `agent`, which the simulator lets no agent create.
    pub(crate) fn add_agents_bridge(&self) {
        self.control
            .add_bare_bridge(&bridge_name::of("default/agent"));
    }

    /// Makes every later hook on the member fail to load the table.
    pub(crate) fn remove_nft(&self, member: &str) {
        self.state().without_nft.insert(member.to_owned());
    }

    /// Makes `Control::cut_off` cut off only the member's Incus from now on.
    pub(crate) fn keep_connected(&self, member: &str) {
        self.state().connected.insert(member.to_owned());
    }

    /// Lets `act` use the member's kernel, after the hooks of all starts so far. `None` if the member is off.
    fn with_kernel<T>(&self, member: &str, act: impl FnOnce(&mut Kernel) -> T) -> Option<T> {
        let (boot, instances) = (
            self.control.booted_at(member)?,
            self.control.live_instances(member),
        );
        let mut state = self.state();
        let has_nft = !state.without_nft.contains(member);
        let kernel = state.kernels.entry((member.to_owned(), boot)).or_default();
        kernel.follow(instances, has_nft);
        Some(act(kernel))
    }

    /// Whether a running workload has a guarded NIC without a lease.
    pub(crate) fn is_cut_off(&self, member: &str, workload: &str) -> bool {
        self.with_kernel(member, |kernel| kernel.is_cut_off(workload)) == Some(true)
    }

    /// Returns the number of guarded NICs on all members.
    pub(crate) fn guards(&self) -> usize {
        let members = self.control.members();
        let count = |member: &String| self.with_kernel(member, |kernel| kernel.guards());
        members.iter().filter_map(count).sum()
    }

    /// Passes a frame to each agent that is connected to `member`, except the sender.
    fn broadcast(&self, member: &str, sender: Option<u64>, input: &Input) {
        let state = self.state();
        let is_connected = |name: &str| {
            (self.control.answers(name) || state.connected.contains(name))
                && self.control.booted_at(name).is_some()
        };
        for (id, (other, inputs)) in &state.listeners {
            if Some(*id) != sender
                && (other == member || is_connected(member) && is_connected(other))
            {
                let _ = inputs.try_send(input.clone());
            }
        }
    }

    /// Broadcasts a datagram from a computer beside `member`, and returns the replies.
    pub(crate) async fn ask(&self, member: &str, payload: Vec<u8>) -> Vec<Vec<u8>> {
        let peer = ([2; 6], "192.0.2.200:40000".parse().expect("an address"));
        self.broadcast(member, None, &Input::Datagram(Datagram { peer, payload }));
        tokio::time::sleep(core::time::Duration::from_millis(100)).await;
        core::mem::take(&mut self.state().replies)
    }
}
