//! The member as one process of an agent sees it. The process needs its devices to reach the folder and the table.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, ErrorKind};
use std::net::Ipv4Addr;

use domain_protection::network_lease::message::Output;
use domain_spec::app::agent::{GATE_NIC, LEASE_DEVICE};
use homelab_agent::{Datagram, Input, LeaseHost};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::{Kernel, Lan};

pub(super) struct Host {
    lan: Lan,
    id: u64,
    member: String,
    boot: Option<Instant>,
    instance: String,
}

impl Host {
    pub(super) fn new(lan: Lan, member: &str, instance: &str) -> Self {
        Self {
            id: draw(&lan),
            boot: lan.control.booted_at(member),
            member: member.to_owned(),
            instance: instance.to_owned(),
            lan,
        }
    }

    /// A test ends an agent's task only a moment after its member has lost the power.
    fn has_power(&self) -> bool {
        self.boot.is_some() && self.lan.control.booted_at(&self.member) == self.boot
    }

    fn with_device<T>(
        &self,
        device: &str,
        act: impl FnOnce(&mut Kernel) -> Option<T>,
    ) -> Option<T> {
        let act = |kernel: &mut Kernel| {
            kernel
                .has_device(&self.instance, device)
                .then(|| act(kernel))?
        };
        self.has_power()
            .then(|| self.lan.with_kernel(&self.member, act))??
    }
}

/// Returns a random number that is the same in each run of a test.
fn draw(lan: &Lan) -> u64 {
    let (mut state, mut hasher) = (lan.state(), DefaultHasher::new());
    state.draws += 1;
    state.draws.hash(&mut hasher);
    hasher.finish()
}

impl LeaseHost for Host {
    fn random(&self) -> u64 {
        draw(&self.lan)
    }

    fn lock(&self) -> io::Result<String> {
        let locked = self.with_device(LEASE_DEVICE, |kernel| {
            let text = kernel.file.clone()?;
            let is_own = *kernel.owner.get_or_insert(self.id) == self.id;
            Some(is_own.then_some(text).ok_or(ErrorKind::WouldBlock))
        });
        Ok(locked.unwrap_or(Err(ErrorKind::NotFound))?)
    }

    fn unlock(&self) {
        let mut state = self.lan.state();
        state.listeners.remove(&self.id);
        for kernel in state.kernels.values_mut() {
            kernel.owner.take_if(|owner| *owner == self.id);
        }
    }

    fn store(&self, text: &str) -> io::Result<()> {
        let stored = self.with_device(LEASE_DEVICE, |kernel| kernel.file.replace(text.to_owned()));
        stored.map(drop).ok_or_else(|| ErrorKind::NotFound.into())
    }

    fn hook_error(&self) -> String {
        "nft: not found".to_owned()
    }

    fn needs_lan_nic(&self) -> bool {
        false
    }

    fn connect(&self, inputs: &mpsc::Sender<Input>) {
        let listener = (self.member.clone(), inputs.clone());
        self.lan.state().listeners.insert(self.id, listener);
    }

    fn send(&self, output: &Output) {
        match output {
            Output::Kernel(command) => {
                if let Some(answer) =
                    self.with_device(GATE_NIC, |kernel| Some(kernel.execute(*command)))
                    && let Some((_, inputs)) = self.lan.state().listeners.get(&self.id)
                {
                    let _ = inputs.try_send(Input::Kernel(answer));
                }
            }
            Output::Lan(message) if self.has_power() => {
                self.lan
                    .broadcast(&self.member, Some(self.id), &Input::Lan(message.clone()));
            }
            // The simulator's elections take the same time with and without a reset.
            Output::Lan(_) | Output::Ping(_) | Output::Reset(_) => {}
        }
    }

    fn reply(&self, _address: Ipv4Addr, datagram: &Datagram) {
        self.lan.state().replies.push(datagram.payload.clone());
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.unlock();
    }
}
