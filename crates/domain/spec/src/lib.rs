//! What users declare: apps, stacks, jobs and their parts, validated into types that hold only valid values.
//!
//! The types here know nothing about a cluster.

pub mod agent;
pub mod app;
pub mod bridge_name;
pub mod certificate;
pub mod hook;
pub mod image;
pub mod job;
pub mod logs;
mod moved;
pub mod private_network;
pub mod protection;
pub mod service;
pub mod stack;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod value;
