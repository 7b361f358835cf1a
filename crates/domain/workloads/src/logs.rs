//! Kept logs store a workload's console output in files on its member. This module has the LXC hooks that write them,
//! and the code that reads them. `docs/contributing/decisions/logs.md` has the design.

pub mod crash;
pub(crate) mod hooks;
pub mod parse;
pub mod screen;
#[cfg(test)]
mod tests;
pub mod times;

use domain_fleet::store::AppRecord;
use domain_spec::app::{AppSpec, AppType, Kind};
use domain_spec::logs::{LogId, LogMode};

/// Returns the id from which the app's log files are named, or `None` if new workloads of `spec` use the console buffer
/// of Incus.
pub fn id_of(spec: &AppSpec, record: &AppRecord) -> Option<LogId> {
    let mode = spec.workload.logs.or(record.resume_info()?.default_logs);
    let can_keep = spec.workload.kind == Kind::Container && spec.r#type != AppType::Agent;
    let owner = &record.entry.as_ref()?.owner;
    (can_keep && mode == Some(LogMode::Kept)).then(|| LogId::new(&spec.name, owner))
}
