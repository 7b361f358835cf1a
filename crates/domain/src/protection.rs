//! Decides how the data of an app or a stack is protected: snapshots before upgrades, standby copies and backups.
//!
//! Each of them produces a [`Point`], from which `moves::Restore` brings the data back. A failover is a restore of the
//! newest copy. The [`DataRecord`] lists the points that are known to be complete.

pub mod advice;
pub mod autostart;
pub mod backup;
pub mod declared;
pub mod duty;
pub mod failover;
mod point;
mod record;
pub mod report;
pub mod restic;
pub mod retention;
pub mod snapshot;
mod spec;
pub mod standby;
#[cfg(test)]
mod tests;
pub mod upgrade;
pub mod upload;

pub use point::{Images, Point, PointKind};
pub use record::{Activity, DataRecord, Failure, Freeze, Stale, Workloads};
pub use spec::{Backup, Protection, Standby};
