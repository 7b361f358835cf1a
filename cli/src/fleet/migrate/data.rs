//! Measures Docker's data, and copies it into the volumes of stopped apps.

use std::collections::{BTreeSet, HashMap};

use domain_automation::migrate::{FolderCopy, Group};
use domain_automation::usage::size;
use domain_fleet::volume_copy::StoredVolume;
use incus::storage::copy::pool_space;
use jiff::Timestamp;
use reconcile::cluster::Cluster;
use reconcile::protection::moves::TIMEOUT;
use reconcile::protection::{files, import};
use reconcile::snapshot::{self, Snapshot};
use tokio::time::sleep;

use super::host::Host;
use crate::fleet::cp::{Inode, Pass, Remote, Transfer, create_subfolder, has_files};
use crate::fleet::{Result, interruptible, text};

/// Returns the bytes that the copies of `group` need.
pub(super) async fn bytes(host: &Host, group: &Group) -> Result<u64> {
    let mut total = 0;
    for FolderCopy { source, .. } in group.copies() {
        // A file that vanishes makes `du` fail, although it prints the sum.
        let script = "du -sk -- \"$0\" 2>/dev/null | cut -f1";
        let kibibytes = host.run(&["sh", "-c", script, &source]).await?;
        let missing = |_| format!("the Docker host has no folder {source}.");
        total += kibibytes.trim().parse::<u64>().map_err(missing)? << 10;
    }
    Ok(total)
}

/// Returns a folder of `group` whose files have an extended attribute or an ACL, with the attribute's name.
pub(super) async fn extended_attribute(
    host: &Host,
    group: &Group,
) -> Result<Option<(String, String)>> {
    // GNU tar reads no content for this listing. SELinux labels every file, and gives the copies labels of their own.
    let script = "tar --version | grep -q GNU || { echo 'it needs GNU tar' >&2; exit 1; }; \
        tar --xattrs --xattrs-include='*' -cvvvf /dev/null -C \"$0\" . 2>/dev/null | \
        sed -n '/ security.selinux$/d; /^  x: /{s/^  x: [0-9]* //p;q;}'";
    for FolderCopy { source, .. } in group.copies() {
        let name = host.run(&["sh", "-c", script, &source]).await?;
        if !name.trim().is_empty() {
            return Ok(Some((source, name.trim().to_owned())));
        }
    }
    Ok(None)
}

/// Returns the free bytes of a pool on a member. `None` if its driver doesn't know them.
pub(super) async fn free_space(
    (cluster, snapshot): (&Cluster, &Snapshot),
    pool: &str,
    member: &str,
) -> Result<Option<u64>> {
    let mut request = pool_space(pool);
    if !member.is_empty() {
        request = snapshot.aim(request, member);
    }
    let space = cluster.client.send(request).await?;
    Ok((space.total > 0).then(|| (space.total - space.used).max(0).unsigned_abs()))
}

/// The copies of one group.
pub(super) struct Copier<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) host: &'a Host,
    pub(super) source: &'a Remote,
    pub(super) group: &'a Group,
}

impl Copier<'_> {
    /// Turns each volume that has files into a rescue volume, and checks that the pool has room for the copies.
    pub(super) async fn prepare(&self) -> Result<()> {
        let (cluster, mut seen) = (self.cluster, BTreeSet::new());
        let (copies, mut replaced) = (self.group.copies().into_iter(), Vec::new());
        for copy in copies.filter(|copy| seen.insert(copy.volume.clone())) {
            let (_, volume) = self.volume(&copy).await?;
            if has_files(&self.connect(&volume).await?, "/").await? {
                text::print([format!(
                    "Volume {} has files already. They stay as a rescue volume.",
                    volume.name
                )])?;
                let (context, fill) = (interruptible(cluster, TIMEOUT), async |_| Ok(()));
                let switch = import::run::<reconcile::error::Error>(
                    &context,
                    &copy.unit,
                    &volume,
                    fill,
                    &|_| {},
                );
                Box::pin(switch).await?;
                replaced.push(copy);
            }
        }
        for copy in &replaced {
            self.wait_until_empty(copy).await?;
        }
        let Some(first) = self.group.copies().into_iter().next() else {
            return Ok(());
        };
        let (snapshot, StoredVolume { pool, member, .. }) = self.volume(&first).await?;
        let needed = bytes(self.host, self.group).await?;
        match free_space((cluster, &snapshot), &pool, &member).await? {
            Some(free) if free < needed => Err(format!(
                "its data needs {}, and the pool {pool} has only {} free",
                size(needed),
                size(free)
            )
            .into()),
            _ => Ok(()),
        }
    }

    /// The SFTP server of a volume outlasts its last connection. Until it has ended, the name of a replaced volume still
    /// leads to the old files, and a copy would overwrite those.
    async fn wait_until_empty(&self, copy: &FolderCopy) -> Result<()> {
        let (_, volume) = self.volume(copy).await?;
        for _ in 0..4 {
            if !has_files(&self.connect(&volume).await?, "/").await? {
                return Ok(());
            }
            sleep(files::SFTP_IDLE_TIMEOUT).await;
        }
        let name = volume.name;
        Err(format!(
            "Incus still serves the old files of volume {name}. End each program that reads it"
        )
        .into())
    }

    /// Copies while the old containers run.
    pub(super) async fn copy_early(&self) -> Result<()> {
        let seconds = self.host.run(&["date", "+%s"]).await?;
        let now = Timestamp::from_second(seconds.trim().parse()?)?;
        self.copy(Pass::Early(now)).await
    }

    pub(super) async fn copy(&self, pass: Pass) -> Result<()> {
        for copy in self.group.copies() {
            let (_, volume) = self.volume(&copy).await?;
            let target = self.connect(&volume).await?;
            let mut transfer = Transfer::scan(self.source, &copy.source, None).await?;
            transfer.set_inodes(&self.inodes(&copy.source, pass).await?);
            let parts = copy.path.split('/').filter(|part| !part.is_empty());
            create_subfolder(&target, &Vec::from_iter(parts.map(str::to_owned))).await?;
            let context = interruptible(self.cluster, TIMEOUT);
            import::keep_owner(&context, &volume, transfer.owner()).await?;
            let lines = transfer.mirror(&target, &copy.path, pass).await?;
            text::print([format!("Volume {}: {}", volume.name, lines.join(" "))])?;
        }
        Ok(())
    }

    /// Returns the volume of `copy`. Fails while an app may write to it.
    async fn volume(
        &self,
        FolderCopy { volume, unit, .. }: &FolderCopy,
    ) -> Result<(Snapshot, StoredVolume)> {
        let snapshot = snapshot::read_basic(self.cluster).await?;
        if self.group.was_started(&snapshot.fleet) {
            return Err(
                "`homelabctl start` has started a new app before its data was complete".into(),
            );
        }
        let snapshot = Box::pin(snapshot.with_volumes_of(self.cluster, unit)).await?;
        let found = snapshot
            .stored_volumes
            .iter()
            .filter(|one| one.name == *volume);
        match <[_; 1]>::try_from(Vec::from_iter(found.cloned())) {
            Ok([found]) => Ok((snapshot, found)),
            Err(found) => Err(format!(
                "its data needs one volume {volume}, and the {unit} has {}. Undo your edits of its volumes until it has moved",
                found.len()
            )
            .into()),
        }
    }

    async fn connect(&self, volume: &StoredVolume) -> Result<Remote> {
        Ok(Remote::open(files::connect(self.cluster, volume).await?).await?)
    }

    /// Returns the files below `folder` that have several names. SFTP doesn't tell which names belong together.
    async fn inodes(&self, folder: &str, pass: Pass) -> Result<HashMap<String, Inode>> {
        let words = [
            "find",
            folder,
            "-ignore_readdir_race",
            "-type",
            "f",
            "-links",
            "+1",
            "-printf",
            "%D %i /%P\\0",
        ];
        let lines = match (self.host.run(&words).await, pass) {
            // A folder has vanished. The second try rarely meets another.
            (Err(_), Pass::Early(_)) => self.host.run(&words).await?,
            (lines, _) => lines?,
        };
        let entry = |line: &str| {
            let (device, rest) = line.split_once(' ')?;
            let (inode, name) = rest.split_once(' ')?;
            let id = Some((device.parse().ok()?, inode.parse().ok()?));
            Some((name.to_owned(), Inode { id }))
        };
        Ok(lines.split('\0').filter_map(entry).collect())
    }
}
