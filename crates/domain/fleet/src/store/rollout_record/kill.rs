//! The note that a workload was killed after its grace period.

use core::time::Duration;

use domain_spec::app::{AppSpec, Kind};
use domain_spec::value::duration;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

/// A workload that was killed because it didn't stop within its grace period.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kill {
    pub workload: String,
    pub grace_seconds: u64,
    /// When the kill was recorded.
    pub at: Moment,
    /// The revision whose rollout killed the workload.
    pub revision: u64,
}

impl Kill {
    /// Returns the advice after a kill. It names only the settings that can still help the app.
    pub fn advice(spec: Option<&AppSpec>) -> String {
        let workload = spec.map(|spec| &spec.workload);
        let mut text =
            "The workload may have lost unwritten data. Raise `workload.stop_grace_period`, or "
                .to_owned();
        if workload.is_some_and(|one| one.kind == Kind::Vm) {
            return text + "make the guest shut down when its ACPI power button is pressed.";
        }
        text.push_str(
            "set `workload.stop_signal` to the signal that the program expects. A new signal applies to new generations \
             only. The default for an OCI image is its STOPSIGNAL, or else SIGTERM.",
        );
        if workload.is_none_or(|one| one.process.init != Some(true)) {
            text.push_str(" A program that handles no signal needs `workload.init = true`.");
        }
        text
    }

    /// Describes the kill in one sentence, without a full stop.
    pub fn summary(&self) -> String {
        let grace = duration::format(Duration::from_secs(self.grace_seconds));
        format!(
            "Workload {} didn't stop within {grace} and was killed",
            self.workload
        )
    }
}
