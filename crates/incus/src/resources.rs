//! The processors and the memory of a member: `/1.0/resources`.

pub mod hardware;

use serde::Deserialize;

use crate::envelope;
use crate::request::{Request, path};

#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(default)]
pub struct Resources {
    /// In threads.
    pub cpu: Amount,
    /// In bytes.
    pub memory: Amount,
    pub load: Load,
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(default)]
pub struct Amount {
    pub used: u64,
    pub total: u64,
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(default)]
pub struct Load {
    #[serde(rename = "Average1Min")]
    pub last_minute: f64,
}

pub fn get() -> Request<Resources> {
    Request::get(
        path(&["resources"]),
        "reading the resources",
        envelope::metadata,
    )
}
