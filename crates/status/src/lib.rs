//! The status of a fleet as JSON, as a web page and as metrics. This crate sends no request to Incus.

mod collect;
pub mod console;
mod device;
#[cfg(test)]
mod fixture;
mod freshness;
mod keywords;
mod metrics;
pub mod model;
mod page;
mod server;

pub use device::{Device, DeviceApp};
pub use model::{AgentStatus, FleetStatus};
pub use server::Server;
