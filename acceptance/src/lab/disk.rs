//! The disk of a member's btrfs pool. On IncusOS, Incus takes a block device for a pool, but no file.

use std::fs::File;

use anyhow::Result;
use serde_json::{Value, json};

use super::{Lab, Member};
use crate::process::{run, tool};

const SIZE: u64 = 4 << 30;

/// Allocates all free space, without writing to it.
const FILL: &str = "mkdir filler; count=0
for size in 1G 64M 4M 256K 4K; do
    while count=$((count + 1)); fallocate --length $size filler/$count; do :; done
done";

pub(crate) struct Disk {
    device: String,
    _open: File,
}

impl Disk {
    pub(crate) fn new(lab: &Lab) -> Result<Disk> {
        let image = tempfile::NamedTempFile::new_in(lab.directory())?;
        image.as_file().set_len(SIZE)?;
        let device = run(tool("losetup", &["--find", "--show"]).arg(image.path()))?
            .trim()
            .to_owned();
        let open = File::open(&device)?;
        // The kernel detaches an open device only after its last use. So even a killed run leaves none behind.
        run(&mut tool("losetup", &["--detach", &device]))?;
        Ok(Disk {
            device,
            _open: open,
        })
    }

    /// Creates the pool in the cluster, on a new disk for each member.
    pub(crate) fn for_all_members(lab: &Lab, pool: &str) -> Result<[Disk; 3]> {
        let disks = [Disk::new(lab)?, Disk::new(lab)?, Disk::new(lab)?];
        for (member, disk) in lab.members().iter().zip(&disks) {
            lab.observer().post(
                &format!("/1.0/storage-pools?target={}", member.name()),
                &disk.pool(pool),
            )?;
        }
        lab.observer().post(
            "/1.0/storage-pools",
            &json!({ "name": pool, "driver": "btrfs" }),
        )?;
        Ok(disks)
    }

    /// Creates the pool on a machine that is about to join.
    pub(crate) fn give_to(&self, member: &Member, pool: &str) -> Result<()> {
        member
            .observer()
            .post("/1.0/storage-pools", &self.pool(pool))
    }

    fn pool(&self, pool: &str) -> Value {
        json!({ "name": pool, "driver": "btrfs", "config": { "source": self.device } })
    }

    pub(crate) fn fill(&self) -> Result<()> {
        self.run(FILL, &[]).map(drop)
    }

    pub(crate) fn free(&self) -> Result<()> {
        self.run("rm -r filler; sync -f .", &[]).map(drop)
    }

    /// Runs a script in a private mount of the disk, also while its member is off.
    pub(crate) fn run(&self, script: &str, arguments: &[&str]) -> Result<String> {
        let script = format!("mount -o user_subvol_rm_allowed \"$0\" /mnt; cd /mnt\n{script}");
        run(tool("unshare", &["--mount", "sh", "-ec", &script, &self.device]).args(arguments))
    }
}
