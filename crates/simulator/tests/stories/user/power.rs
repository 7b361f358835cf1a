//! `homelabctl stop`, `start` and `restart`, and the promise that a stopped app stays off.

use std::collections::{BTreeMap, BTreeSet};

use domain_workloads::power::Action;
use reconcile::app::power;

use super::{Outcome, User};
use crate::checks::{Failure, fail};
use crate::story::App;
use crate::world::World;

#[derive(Default)]
pub(crate) struct Stops {
    /// How often the user has asked for a stop or a start of each app.
    requests: BTreeMap<App, u32>,
    /// The apps whose stop has succeeded without a warning.
    confirmed: BTreeSet<App>,
}

impl User {
    pub(super) async fn power(&self, app: App, action: Action) -> Outcome {
        let stops = &self.world.stops;
        let request = {
            let Stops {
                requests,
                confirmed,
            } = &mut *stops.borrow_mut();
            confirmed.retain(|other| *other != app || action != Action::Start);
            *requests
                .entry(app)
                .and_modify(|count| *count += 1)
                .or_default()
        };
        let skipped = Box::pin(power::run(&self.context, app.name(), action)).await?;
        if action == Action::Stop
            && skipped.warnings.is_empty()
            && stops.borrow().requests[&app] == request
        {
            stops.borrow_mut().confirmed.insert(app);
        }
        Ok(())
    }
}

impl World {
    pub(crate) fn check_stops(&self) -> Result<(), Failure> {
        match self
            .stops
            .borrow()
            .confirmed
            .iter()
            .find_map(|app| self.reachable(*app).pop())
        {
            Some(workload) => fail("a stopped app runs", workload.name),
            None => Ok(()),
        }
    }
}
