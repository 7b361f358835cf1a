//! Protects the data of units (apps and stacks): takes snapshots, and makes standby copies and backups.
//! `domain_protection` makes the decisions, and `moves` executes restores and failovers.
//!
//! Each call may be interrupted at any request. The `DataRecord` tells the next call what is complete.

pub(crate) mod autostart;
pub mod backup;
pub mod catalog;
pub mod collector;
pub(crate) mod disposal;
pub(crate) mod fetch;
pub mod files;
pub mod freeze;
pub mod import;
pub(crate) mod lifecycle;
pub mod moves;
mod old_workload;
pub(crate) mod record;
pub mod rescue;
mod restic;
pub mod restore;
pub mod restore_test;
pub(crate) mod returned;
mod scratch;
pub(crate) mod snapshot;
pub(crate) mod standby;
pub(crate) mod upgrade;

use domain_fleet::data::Activity;
use domain_fleet::unit::Unit;
use domain_protection::duty::Duty;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

use crate::context::Context;
use crate::error::Error;

/// Runs one of the agent's protection tasks. Records the failure of a copy, a backup or a failover for `homelabctl
/// status`.
pub fn run<'a>(
    context: &'a Context,
    unit: &'a Unit,
    duty: &'a Duty,
) -> BoxFuture<'a, Result<(), Error>> {
    match duty {
        Duty::FailOver => record::attempt(
            context,
            unit,
            Activity::Failover,
            restore::fail_over(context, unit).boxed(),
        )
        .boxed(),
        Duty::Thaw(expired) => freeze::take_over(context, unit, expired).boxed(),
        Duty::RescueOldData => returned::run(context, unit).boxed(),
        Duty::Copy => record::attempt(
            context,
            unit,
            Activity::Copy,
            standby::run(context, unit).boxed(),
        )
        .boxed(),
        Duty::RestoreTest => restore_test::run_scheduled(context, unit).boxed(),
        Duty::Sweep(id) => scratch::delete(context, id).boxed(),
        Duty::Backup => backup::job::run(context, unit).boxed(),
    }
}
