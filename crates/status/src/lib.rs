//! The status of a fleet as JSON, as a web page and as metrics. This crate sends no request to Incus.

mod collect;
pub mod model;
mod server;

pub use model::{AgentStatus, FleetStatus};
pub use server::Server;
