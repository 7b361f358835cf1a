//! Devices: machines outside the cluster that read their apps from NATS, and run them with Podman.
//!
//! The operator's side has `declared`, `fleet`, `wait` and `report`. The device's side has `desired`, `pass` and
//! `progress`. The other modules hold the documents and messages between them.

pub mod config;
pub mod declared;
pub mod desired;
pub mod document;
pub mod exec;
pub mod fleet;
pub mod image;
pub mod pass;
pub mod progress;
pub mod report;
pub mod retry;
pub mod spec;
pub mod status;
#[cfg(test)]
mod tests;
mod trial;
pub mod upgrade;
pub mod wait;
