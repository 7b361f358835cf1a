//! Finds the apps that use another app's network through `network_of`. They are called *clients*, and the other app is
//! the network's *owner*.

use domain_spec::app::AppSpec;

use super::{AppRecord, Fleet};

impl AppRecord {
    /// Returns the app whose network this app uses. After a failed change, the earlier spec counts too.
    pub fn network_of(&self) -> Option<&str> {
        self.live_specs()
            .find_map(|spec| spec.networking.network_of.as_deref())
    }

    pub fn must_stay_off(&self) -> bool {
        self.stopped().is_some() || self.is_network_stopped
    }
}

impl Fleet {
    pub fn network_clients<'a>(
        &'a self,
        owner: &'a str,
    ) -> impl Iterator<Item = (&'a String, &'a AppRecord)> {
        self.apps
            .iter()
            .filter(move |(_, record)| record.network_of() == Some(owner))
    }

    /// Returns the apps that have clients.
    pub fn network_owners(&self) -> impl Iterator<Item = &str> {
        self.apps.values().filter_map(AppRecord::network_of)
    }

    /// Whether a person has stopped the app whose network `spec` uses.
    pub fn is_network_stopped(&self, spec: &AppSpec) -> bool {
        let owner = spec
            .networking
            .network_of
            .as_ref()
            .and_then(|app| self.apps.get(app));
        owner.is_some_and(|owner| owner.stopped().is_some())
    }

    pub(super) fn mark_stopped_networks(&mut self) {
        let is_stopped = |record: &AppRecord| {
            record
                .spec()
                .is_some_and(|spec| self.is_network_stopped(spec))
        };
        let marks = Vec::from_iter(self.apps.values().map(is_stopped));
        for (record, mark) in self.apps.values_mut().zip(marks) {
            record.is_network_stopped = mark;
        }
    }
}
