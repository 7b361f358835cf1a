//! Devices: machines outside the cluster that read their apps from NATS, and run them with Podman.
//!
//! The operator's side has `declared`, `inventory`, `ownership`, `stale`, `renames`, `wait` and `report`. The device's side has
//! `checkpoint`, `desired`, `election`, `history`, `network`, `volumes`, `pass` and `progress`. The other modules hold the documents
//! and messages between them.

pub mod checkpoint;
pub mod config;
pub mod declared;
pub mod desired;
pub mod document;
pub mod election;
pub mod exec;
pub mod history;
pub mod image;
pub mod inventory;
pub mod network;
pub mod ownership;
pub mod pass;
pub mod progress;
pub mod renames;
pub mod report;
pub mod retry;
pub mod spec;
mod stale;
pub mod stamp;
pub mod status;
#[cfg(test)]
mod tests;
mod trial;
pub mod unapplied_secrets;
pub mod unused;
pub mod upgrade;
pub mod volumes;
pub mod wait;
