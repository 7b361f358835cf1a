//! The reconcile loops that the provider and the agent share: observe the cluster, let `domain` decide, record the
//! decision in the fleet project, and execute it. Start reading at [`app::apply`].
//!
//! Decisions belong in `domain`, OpenTofu code in `provider`, and wire formats in `incus`.

pub mod agent;
pub mod app;
pub mod cluster;
pub mod context;
mod devices;
pub mod doctor;
pub mod error;
pub mod health;
mod hosts;
pub mod image;
pub mod job;
pub mod logs;
pub mod member;
pub mod moves;
pub mod network_lease;
pub mod networking;
pub mod notify;
pub mod observe;
mod operation;
pub mod private_network;
pub mod protection;
pub mod reboot;
pub mod recovery;
mod root_disk;
pub mod self_test;
pub mod service;
pub mod shutdown;
pub mod stack;
pub mod store;
pub mod trust;
pub mod uninstall;
pub mod update;
pub mod usage;
mod volume_copy;
mod volume_space;
