//! Cuts and restores the power of members like IncusOS. Unlike [`Member::power_off`], this also ends what the kernel does
//! in a member's network namespace.

use std::time::Duration;

use anyhow::Result;

use super::{Lab, Member, containers};
use crate::process::wait_until;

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
        members.iter().try_for_each(|member| member.reset_network())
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
}
