//! The validated spec of an app, and the names and config keys of its workloads.
//! A workload is an Incus instance that runs one generation of an app.

pub mod adoption;
pub mod hardware;
pub mod observation;
pub mod oci;
pub mod preflight;
pub mod reload;
pub mod render;
pub mod rollout;
pub mod root_disk;
pub mod share;
pub mod spec;
pub mod unpack;

/// The attributes of a `homelab_app` that the provider sets.
pub const COMPUTED_ATTRIBUTES: [&str; 10] = [
    "owner",
    "update_strategy",
    "executor",
    "revision",
    "phase",
    "last_error",
    "image_digest",
    "endpoints",
    "rollout_steps",
    "workloads",
];
