//! Copies or refreshes an instance with its root disk, or clones one of its snapshots.

use crate::server::Incus;
use crate::server::answer::ApiError;
use crate::server::instance::Instance;
use crate::server::state::{Key, State, key};
use crate::server::storage::record::Data;
use crate::server::storage::transfer::Transfer;

pub(in crate::server) struct Order {
    pub(in crate::server) source: Key,
    snapshot: Option<u64>,
    refresh: bool,
}

/// The lock of an instance. It also ends if the operation is dropped with the target's member.
struct Lock<'a>(&'a Incus, &'a Key, &'static str);

impl<'a> Lock<'a> {
    fn new(incus: &'a Incus, of: &'a Key, work: &'static str) -> Result<Self, ApiError> {
        incus.state().instance(of)?.lock_for(work)?;
        Ok(Self(incus, of, work))
    }
}

impl Drop for Lock<'_> {
    fn drop(&mut self) {
        if let Ok(instance) = self.0.state().instance(self.1) {
            instance.busy.take_if(|work| *work == self.2);
        }
    }
}

impl Order {
    /// Returns the settings of `name`, which is an instance or a snapshot, and the order if it has a volume.
    pub(in crate::server) fn new(
        state: &mut State,
        project: &str,
        name: &str,
        refresh: bool,
    ) -> Result<(Instance, Option<Self>), ApiError> {
        let (parent, snapshot) = name.split_once('/').unzip();
        let source = key(project, parent.unwrap_or(name));
        let (original, snapshot) = match snapshot {
            Some(name) => {
                let found = state.root_volume(&source)?.snapshot_named(name)?;
                (*found.instance.clone().unwrap_or_default(), Some(found.id))
            }
            None => (state.instance(&source)?.clone(), None),
        };
        let has_volume = state.instance(&source)?.root_volume.is_some();
        Ok((
            original,
            has_volume.then_some(Self {
                source,
                snapshot,
                refresh,
            }),
        ))
    }

    /// Creates the instance `of` with the settings `new`, or refreshes it. A copy between members locks its source.
    pub(in crate::server) async fn run(
        &self,
        incus: &Incus,
        of: &Key,
        new: &Instance,
    ) -> Result<(), ApiError> {
        incus.work().await;
        let is_remote = incus.state().instance(&self.source)?.location != new.location;
        let _source = (is_remote && self.snapshot.is_none())
            .then(|| Lock::new(incus, &self.source, "migrate"))
            .transpose()?;
        let transfer = self.begin(&mut incus.state(), of, new)?;
        let _target = Lock::new(incus, of, "create")?;
        let is_new = transfer.is_new;
        let outcome = transfer.run(incus).await;
        if outcome.is_err() && is_new {
            incus.state().remove_instance(of);
        }
        outcome
    }

    /// A new volume inherits the config of its source.
    fn begin(&self, state: &mut State, of: &Key, new: &Instance) -> Result<Transfer, ApiError> {
        let volume = state.root_volume(&self.source)?;
        let (source, from) = (volume.id, volume.location.clone());
        let config = match self.snapshot {
            Some(id) => volume.snapshot(id)?.config.clone(),
            None => volume.config.clone(),
        };
        let is_new = !state.instances.contains_key(of);
        if is_new {
            state.put(of.clone(), new.clone());
            let volume = state.root_volume(of)?;
            (volume.config, volume.head) = (config, Data::default());
        } else if !self.refresh {
            return Err(ApiError::new(409, "Instance already exists"));
        }
        let volume = state.root_volume(of)?;
        let (target, to, pool) = (volume.id, volume.location.clone(), volume.pool.clone());
        Ok(Transfer {
            driver: state.pools[&pool].behaves_like(),
            source,
            snapshot: self.snapshot,
            target,
            is_new,
            members: [from, to],
        })
    }
}
