//! Starts labs whose members run virtual machines as workloads. `acceptance/vms/build` describes the images.

use anyhow::{Context as _, Result, bail};
use serde_json::json;

use super::{Incus, Lab, Member, POOL, give_image};
use crate::process::{run, tool};
use crate::tofu::repository;

/// Incus gives its check of QEMU five seconds, which a busy machine can miss.
const STARTS: usize = 5;

impl Lab {
    /// Starts a lab that runs virtual machines, and has the images `guests` under their names.
    pub(crate) fn up_with_guests(slug: &str, members: usize, guests: &[&str]) -> Result<Lab> {
        let script = repository().join("acceptance/vms/build");
        run(&mut tool(&script.to_string_lossy(), guests))?;
        let lab = Lab::up_with(slug, members, Incus::Vms)?;
        lab.members().iter().try_for_each(start_with_qemu)?;
        // Without this, each root disk has 10 GiB.
        let small = json!({ "config": { "volume.size": "256MiB" } });
        let (observer, pool) = (lab.observer(), format!("/1.0/storage-pools/{POOL}"));
        observer.request("PATCH", &pool, Some(&small))?;
        let tree = Incus::Vms.rootfs().context("no root file system")?;
        for guest in guests {
            give_image(&observer, guest, &tree.join(format!("guests/{guest}.tar")))?;
        }
        Ok(lab)
    }
}

fn start_with_qemu(member: &Member) -> Result<()> {
    for _ in 0..STARTS {
        if member.observer().server_info("driver")?.contains("qemu") {
            return Ok(());
        }
        member.stop()?;
        member.start()?;
    }
    bail!("Incus on {} has not accepted QEMU", member.name())
}
