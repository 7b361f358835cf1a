//! The steps in which a copy moves its data, and what each driver leaves behind if it is interrupted. They follow
//! trials with Incus 6.0.4 on `dir` and btrfs, and with Incus 7.0 on ZFS.
//!
//! If the target's member fails, its operation is dropped between two steps, and nothing is cleaned up.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::record::{Data, Snapshot, Volume};
use super::space::RECORD_SIZE;
use crate::server::answer::ApiError;
use crate::server::state::State;
use crate::server::{Driver, Incus};

/// How long it takes to send one snapshot, or half of the head.
const STEP: Duration = Duration::from_millis(250);

/// How long a transfer waits for an unreachable source.
const HANGS: Duration = Duration::from_secs(140);

/// A running copy. Volumes and snapshots are given by their ids.
pub(super) struct Transfer {
    pub(super) driver: Driver,
    pub(super) source: u64,
    /// The source's snapshot that is cloned. Without one, the head and all snapshots are copied.
    pub(super) snapshot: Option<u64>,
    pub(super) target: u64,
    /// Whether the target was created for this transfer.
    pub(super) is_new: bool,
    /// The locations of the source and of the target.
    pub(super) members: [String; 2],
}

impl Transfer {
    pub(super) async fn run(self, incus: &Incus) -> Result<(), ApiError> {
        let wanted = self.announce(&mut incus.state())?;
        let outcome = self.send(incus, &wanted).await;
        if outcome.is_err() {
            self.revert(&mut incus.state(), &wanted);
        }
        outcome
    }

    /// Deletes the target's snapshots that the source lacks, and lists the new ones as phantoms. Returns the snapshots
    /// whose data must be sent.
    fn announce(&self, state: &mut State) -> Result<Vec<u64>, ApiError> {
        let source = state.volume(self.source)?;
        let is_backwards = source.copy_of == Some(self.target);
        let mut offered = match self.snapshot {
            Some(_) => Vec::new(),
            None => source.snapshots.clone(),
        };
        let is_shared = self.members[1].is_empty();
        let target = state.volume(self.target)?;
        let is_offered = |one: &Snapshot| offered.iter().any(|other| other.id == one.id);
        target.snapshots.retain(is_offered);
        // On `dir` a phantom counts as present, so its data never arrives.
        if self.driver != Driver::Dir {
            target.snapshots.retain(|one| one.data.is_some());
        }
        let has_common = !target.snapshots.is_empty();
        match self.driver {
            Driver::Zfs => roll_back(target, &mut offered),
            Driver::Btrfs if is_backwards && has_common && !is_shared => {
                return Err(refuse_own_copy(target));
            }
            Driver::Btrfs | Driver::Dir => {}
        }
        let mut wanted = Vec::new();
        for one in offered {
            if target.snapshot(one.id).is_err() {
                wanted.push(one.id);
                target.snapshots.push(Snapshot { data: None, ..one });
            }
        }
        target.snapshots.sort_by_key(|one| one.id);
        target.copy_of = self.snapshot.is_none().then_some(self.source);
        Ok(wanted)
    }

    async fn send(&self, incus: &Incus, wanted: &[u64]) -> Result<(), ApiError> {
        // Btrfs and ZFS send the head from a temporary snapshot, which they take first.
        let mut head = self.read(&mut incus.state(), self.snapshot)?;
        for id in wanted {
            self.step(incus).await?;
            let mut state = incus.state();
            let data = self.read(&mut state, Some(*id))?;
            state.volume(self.target)?.snapshot(*id)?.data = Some(data);
        }
        self.step(incus).await?;
        // `dir` reads the live files, and overwrites those of the target in place.
        if self.driver == Driver::Dir {
            let mut state = incus.state();
            head = self.read(&mut state, self.snapshot)?;
            state.volume(self.target)?.head.change_halfway_to(&head);
        }
        self.step(incus).await?;
        let mut state = incus.state();
        if self.driver == Driver::Dir {
            head = head.read_until(&self.read(&mut state, self.snapshot)?);
        }
        if self.driver == Driver::Zfs {
            self.check_last_stream(&mut state, &head)?;
        }
        state.volume(self.target)?.head = head;
        Ok(())
    }

    /// Incus sends the head relative to the source's newest snapshot, even if that was taken during the refresh. And a
    /// refresh keeps the `size` of its target.
    fn check_last_stream(&self, state: &mut State, head: &Data) -> Result<(), ApiError> {
        let newest = state
            .volume(self.source)?
            .snapshots
            .last()
            .map(|one| one.id);
        let target = state.volume(self.target)?;
        if !self.is_new && newest.is_some_and(|id| target.snapshot(id).is_err()) {
            return Err(failed(
                "cannot receive incremental stream: most recent snapshot does not\nmatch incremental source",
            ));
        }
        let size = target
            .config
            .get("size")
            .and_then(|size| size.parse::<usize>().ok());
        if size.is_some_and(|size| (1..head.records.len() * RECORD_SIZE).contains(&size)) {
            return Err(failed("size is less than current used or reserved space"));
        }
        Ok(())
    }

    /// Reads a snapshot of the source, or else its head. On `dir` a phantom reads as an empty folder.
    fn read(&self, state: &mut State, snapshot: Option<u64>) -> Result<Data, ApiError> {
        let source = state.volume(self.source)?;
        let Some(id) = snapshot else {
            return Ok(source.head.clone());
        };
        match source.snapshot(id)?.data.clone() {
            Some(data) => Ok(data),
            None if self.driver == Driver::Dir => Ok(Data::default()),
            None => Err(failed("No such file or directory")),
        }
    }

    /// Takes the time of one step, and hangs while a member is unreachable. Fails if the target has no space.
    async fn step(&self, incus: &Incus) -> Result<(), ApiError> {
        sleep(STEP).await;
        let since = Instant::now();
        while !self.members.iter().all(|one| incus.state().answers(one)) {
            if since.elapsed() >= HANGS {
                return Err(failed("connection timed out"));
            }
            sleep(STEP).await;
        }
        incus.state().check_space(&self.members[1])
    }

    /// Removes what a failed transfer has added. A half-new head stays, and deleted snapshots don't return.
    fn revert(&self, state: &mut State, wanted: &[u64]) {
        if self.is_new {
            state.volumes.retain(|one| one.id != self.target);
        }
        let Ok(target) = state.volume(self.target) else {
            return;
        };
        target.snapshots.retain(|one| !wanted.contains(&one.id));
        // ZFS takes a volume without snapshots for one that it has just created, and deletes its dataset.
        if self.driver == Driver::Zfs && target.snapshots.is_empty() {
            target.head = Data::default();
        }
    }
}

/// ZFS rolls the target back to the newest common snapshot, and takes only the `offered` snapshots after that one.
fn roll_back(target: &mut Volume, offered: &mut Vec<Snapshot>) {
    let base = target.snapshots.last().map(|one| one.id);
    offered.retain(|one| Some(one.id) > base);
    if let Some(data) = target.snapshots.last().and_then(|one| one.data.clone()) {
        target.head = data;
    }
}

/// Btrfs fails to refresh a volume from its own copy, and the second attempt deletes the volume's head.
fn refuse_own_copy(target: &mut Volume) -> ApiError {
    if std::mem::replace(&mut target.has_refused_its_copy, true) {
        target.head = Data::default();
    }
    failed("cannot find parent subvolume")
}

fn failed(why: &str) -> ApiError {
    ApiError::new(500, format!("Failed to copy the volume: {why}"))
}
