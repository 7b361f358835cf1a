//! The status of a fleet as JSON, as a web page and as metrics. This crate sends no request to Incus.

mod collect;
pub mod model;

pub use model::{AgentStatus, FleetStatus};
