//! Decides how the data of an app or a stack is protected: snapshots before upgrades, standby copies and backups.
//!
//! Each of them produces a [`Point`], from which `moves::Restore` brings the data back. A failover is a restore of the
//! newest copy. The [`DataRecord`] lists the points that are known to be complete.

pub mod admit;
pub mod advice;
pub mod autostart;
pub mod backup;
pub mod cache;
pub mod catalog;
pub mod declared;
pub mod disposal;
pub mod duty;
pub mod failed_upgrade;
pub mod failover;
pub mod files;
pub mod import;
pub mod inventory;
pub(crate) mod lineage;
pub mod lost;
mod matching;
mod point;
pub mod readiness;
mod record;
pub mod renames;
pub mod report;
pub mod repository;
pub mod restic;
pub mod restore_test;
pub mod retention;
pub mod schedule;
pub mod scratch;
pub mod snapshot;
mod spec;
pub mod standby;
pub mod stored;
pub mod survivors;
#[cfg(test)]
mod tests;
pub(crate) mod unused;
pub mod upgrade;
pub mod upload;
pub mod volumes;

pub use point::{Images, Point, PointKind};
pub use record::{Activity, DataRecord, Failure, Freeze, Stale, Workloads};
pub use spec::{Backup, Failover, Protection, Standby};
pub use stored::StoredBackup;

pub(crate) use matching::{Certainty, match_volumes};
