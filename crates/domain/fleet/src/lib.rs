//! The model of a cluster: the records that homelab stores in the profiles of its fleet project, and the state that
//! Incus reports.
//!
//! Each record has methods that validate it and compute its next state.

pub mod data;
pub mod facts;
pub mod health;
pub mod helper;
pub mod interruption;
pub mod job;
mod last_runs;
pub mod member;
pub mod moves;
pub mod needs;
pub mod observation;
pub mod operation;
pub mod report;
pub mod retired;
pub mod root_disk;
pub mod site;
pub mod store;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod unapplied_secrets;
pub mod unit;
pub mod view;
pub mod volume_config;
pub mod volume_copy;
pub mod volume_scope;
