//! Decides how the data of an app or a stack is moved and protected: snapshots, standby copies, backups and failovers.
//!
//! Each snapshot, copy and backup produces a `Point`, from which a restore brings the data back. A failover is a restore
//! of the newest copy. The `DataRecord` lists the points that are known to be complete.

pub mod admit;
pub mod advice;
pub mod autostart;
pub mod backup;
pub mod catalog;
pub mod collector;
pub mod destroyed;
pub mod disposal;
pub mod duty;
pub mod failed_upgrade;
pub mod failover;
pub mod files;
pub mod import;
pub mod lost;
pub mod moves;
pub mod network_lease;
pub mod old_workload;
pub mod readiness;
pub mod recovery;
pub mod report;
pub mod rescue;
pub mod restore_test;
pub mod retirement;
pub mod snapshot;
pub mod standby;
#[cfg(test)]
mod tests;
pub mod unused;
pub mod upgrade;
pub mod volume_findings;
