//! Decides how to bring the Incus instances of an app to its spec: preflight checks, rendering of the instance config,
//! rollouts, services and stacks.
//!
//! A workload is an Incus instance that runs one generation of an app.

pub mod address;
pub mod adoption;
pub mod compatibility;
pub mod edited_files;
pub mod guest;
pub mod hardware;
pub mod logs;
pub mod needs;
pub mod networking;
pub mod power;
pub mod preflight;
pub mod process_model;
pub mod render;
pub mod rollout;
pub mod root_disk;
pub mod service;
pub mod stack;
pub mod unpack;

/// The attributes of a `homelab_app` that the provider sets.
pub const COMPUTED_ATTRIBUTES: [&str; 12] = [
    "owner",
    "update_strategy",
    "revision",
    "phase",
    "last_error",
    "image_digest",
    "endpoints",
    "endpoints_by_port",
    "private_addresses",
    "lan_mac",
    "rollout_steps",
    "workloads",
];
