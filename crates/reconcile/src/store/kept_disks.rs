//! Remembers whether a cluster has kept root disks. Most have none, so listing their volumes can skip the request for
//! them.

use std::sync::atomic::{AtomicBool, Ordering};

use domain_fleet::observation::ListedInstance;
use domain_fleet::root_disk::{carrier, kept};
use domain_fleet::store::{AppRecord, Fleet};
use domain_spec::app::AppSpec;

/// Whether a kept root disk has been seen. Each read of the fleet or of the instances updates this, so do one of these
/// reads before listing volumes.
#[derive(Default)]
pub(crate) struct Presence(AtomicBool);

impl Presence {
    pub(crate) fn is_seen(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn note_fleet(&self, fleet: &Fleet) {
        let mut specs = fleet.apps.values().filter_map(AppRecord::spec);
        self.0
            .fetch_or(specs.any(AppSpec::keeps_root_disk), Ordering::Relaxed);
    }

    pub(crate) fn note_instance(&self, instance: &ListedInstance) {
        let is_kept = instance
            .config
            .iter()
            .any(|config| config.contains_key(kept::KEPT));
        self.0.fetch_or(
            is_kept || carrier::is_carrier(&instance.name),
            Ordering::Relaxed,
        );
    }
}
