//! Checks the promises of `failover = "auto"`: one writer also behind a pulled cable, and no loss beyond `max_loss`.

use std::time::Duration;

use domain_fleet::store::network_lease::HolderRecord;
use domain_fleet::store::record::Record as _;
use domain_spec::protection::Standby;
use tokio_util::sync::CancellationToken;

use super::{Checks, Failure, fail};
use crate::story::App;
use crate::world::World;

#[derive(Default)]
pub(super) struct Leases {
    /// When `db` has last confirmed a value.
    pub(super) written_at: Duration,
    /// The id of the last automatic failover that has been committed.
    failover: String,
}

impl Checks {
    pub(super) fn check_lease(&mut self, world: &World) -> Result<(), Failure> {
        let mut serving = world.instances(App::Db.name());
        serving.retain(|workload| world.is_serving(workload));
        self.check_exclusive(App::Db, &serving)?;
        self.accept_failover(world)
    }

    /// The declaration announces the loss of each automatic failover, up to `max_loss`.
    fn accept_failover(&mut self, world: &World) -> Result<(), Failure> {
        let Some(record) = world.moving(App::Db).filter(|record| {
            record.home() == record.copy.to && record.copy.id != self.leases.failover
        }) else {
            return Ok(());
        };
        let Some(restore) = record.restore.filter(|restore| restore.is_automatic) else {
            return Ok(());
        };
        self.leases.failover = record.copy.id;
        let (volumes, begun) = (world.volumes(), CancellationToken::new());
        begun.cancel();
        let limit = self
            .leases
            .written_at
            .saturating_sub(Standby::new(60).max_loss());
        for name in world.setup.volumes(App::Db) {
            let Some(kept) = world.content(&restore.point, &name, &volumes) else {
                continue;
            };
            let owed = &self.judge.held_at(&name, limit)
                & &self.judge.held_at(&name, world.began.elapsed());
            if !kept.is_superset(&owed) && !world.had_wrong_clock.get() {
                return fail("an automatic failover loses more than max_loss", name);
            }
            self.announce(App::Db, &name, kept, &begun);
        }
        Ok(())
    }
}

impl World {
    pub(crate) fn is_armed(&self) -> bool {
        let text = self
            .record("holder", App::Db)
            .and_then(|(_, mut config)| config.remove(HolderRecord::KEY));
        let record = text.and_then(|text| serde_json::from_str::<HolderRecord>(&text).ok());
        record.is_some_and(|record| record.is_armed() && !record.fenced)
    }
}
