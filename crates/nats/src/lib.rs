//! The connection between operators and devices: three key-value buckets of JetStream, and two kinds of requests.
//! `modules/nats` gives each device the rights to exactly the subjects that it uses here.

mod bucket;
mod connection;
mod device;
mod error;
mod list;
mod operator;
mod tls;
mod wait;

use connection::Connection;
pub use device::{DeviceLink, Incoming};
pub use error::Error;
pub use operator::{Kind, Operator};
pub use wait::Outcome;

/// The server announces here that it has stored a device's document.
fn changed_subject(device: &str) -> String {
    format!("homelab.changed.{device}")
}

fn ping_subject(device: &str) -> String {
    format!("homelab.ping.{device}")
}

fn exec_subject(device: &str) -> String {
    format!("homelab.exec.{device}")
}
