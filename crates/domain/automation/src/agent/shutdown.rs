//! Suspends the agent's work during a shutdown of the whole site, and ends the shutdown once the members have booted
//! again.

use std::collections::BTreeMap;

use domain_fleet::store::shutdown::ShutdownRecord;
use domain_fleet::view::FleetView;

use super::Agent;
use super::order::{Order, Task};
use super::schedule::{TaskKey, Version};
use crate::shutdown;

impl Agent {
    /// Returns the only order during a shutdown. The agent cancels all other tasks.
    pub(super) fn shutdown_orders(
        &mut self,
        view: &FleetView<'_>,
        record: &ShutdownRecord,
    ) -> BTreeMap<TaskKey, Order> {
        let task = record
            .is_over(view)
            .then(|| Task::EndShutdown(shutdown::marks(record, view)));
        let order = self.order(
            &TaskKey::Shutdown,
            Version(record.since.0.to_string()),
            task,
        );
        [(TaskKey::Shutdown, order)].into()
    }

    /// Forgets the stops that a shutdown caused. Incus attributes them to a person, which would keep the workloads off
    /// afterwards.
    pub(super) fn forget_stops_of_shutdown(&mut self, view: &FleetView<'_>) {
        for name in view
            .fleet
            .shutdown
            .iter()
            .flat_map(|record| record.workloads.keys())
        {
            self.stops.forget(name);
        }
    }
}
