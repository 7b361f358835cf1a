//! The reconcile loops that the provider and the agent share: observe the cluster, let `domain` decide, record the
//! decision in the fleet project, and execute it. Start reading at [`app::apply`].
//!
//! The modules form layers, which `docs/contributing/architecture.md` shows as "floors".
//! Decisions belong in `domain`, OpenTofu code in `provider`, and wire formats in `incus`.

mod admission;
pub mod agent;
pub mod app;
pub mod clock;
pub mod cluster;
pub mod console;
pub mod context;
pub mod devices;
pub mod doctor;
pub mod error;
pub mod health;
mod hosts;
pub mod image;
pub mod job;
mod joiner;
pub mod logs;
pub mod member;
mod needs;
pub mod network_lease;
pub mod networking;
pub mod notify;
pub mod observe;
mod operation;
mod preflight;
pub mod protection;
pub mod reboot;
pub mod recovery;
pub mod rollout;
pub mod self_test;
pub mod sequencer;
pub mod service;
pub mod shutdown;
pub mod snapshot;
pub mod stack;
mod stack_app;
pub mod status;
pub mod store;
pub mod tombstone;
pub mod trust;
pub mod uninstall;
pub mod update;
pub mod usage;
mod volume;
mod workload;
