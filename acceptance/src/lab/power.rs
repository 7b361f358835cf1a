//! Cuts and restores the power of members. Unlike [`Member::power_off`], this also ends what the kernel does
//! in a member's network namespace.

use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context as _, Result};

use super::{Incus, Lab, Member, containers};
use crate::process::{in_network, wait_until};

/// The time for a boot, which includes the wait for the quorum.
const BOOT_TIMEOUT: Duration = Duration::from_secs(300);

impl Lab {
    /// Cuts the power of members at once. They lose their processes, bridges, veths, nftables and `/run`.
    pub fn cut_power(&self, members: &[&Member]) -> Result<()> {
        // The cables go too, because the kernel would still answer in the namespaces.
        members.iter().try_for_each(|member| self.cut(member))?;
        for member in members {
            containers::running(self)
                .iter()
                .filter(|container| self.members[container.member].name() == member.name())
                .for_each(containers::Container::thaw);
            member.power_off()?;
        }
        members.iter().try_for_each(|member| match member.incus() {
            Incus::Os => member.reset_network(),
            _ => member.reset_plain_network(),
        })
    }

    /// Boots members at once, and waits until their daemons are ready.
    pub fn restore_power(&self, members: &[&Member]) -> Result<()> {
        for member in members {
            self.reconnect(member)?;
            member.launch()?;
        }
        wait_until("the daemons are ready", BOOT_TIMEOUT, || {
            for member in members {
                // Like systemd, start a daemon again that has given up waiting for the quorum.
                if member.ended()?.is_some() {
                    member.launch()?;
                }
            }
            let is_ready = |member: &&Member| member.observer().get("/internal/ready").is_ok();
            Ok(members.iter().all(is_ready))
        })
    }

    /// Runs `work`. Meanwhile, shuts down each member whose IncusOS is asked to reboot, and passes it to `power_cycle`.
    /// Also returns the number of reboots.
    pub fn rebooting<T: Send>(
        &self,
        power_cycle: impl Fn(&Member) -> Result<()>,
        work: impl FnOnce() -> Result<T> + Send,
    ) -> Result<(T, usize)> {
        thread::scope(|scope| {
            let (work, mut count) = (scope.spawn(work), 0);
            while !work.is_finished() {
                if let Some(member) = self.members.iter().find(|member| member.wants_reboot()) {
                    member.shut_down()?;
                    power_cycle(member)?;
                    count += 1;
                }
                thread::sleep(Duration::from_millis(200));
            }
            Ok((work.join().ok().context("the work panicked")??, count))
        })
    }
}

impl Member {
    /// Leaves only what plain Linux has at its boot: its card, no rules, and no forwarding.
    fn reset_plain_network(&self) -> Result<()> {
        let script = "for link in $(ip -brief link show | cut -d ' ' -f 1 | cut -d @ -f 1); do
                case $link in lo | eth0 | br0) ;; *) ip link delete $link || true ;; esac
            done
            nft flush ruleset";
        self.run(&["sh", "-ec", script], "")?;
        self.disable_forwarding()
    }

    pub(super) fn disable_forwarding(&self) -> Result<()> {
        in_network(&self.network(), || {
            Ok(fs::write("/proc/sys/net/ipv4/ip_forward", "0")?)
        })
    }
}
