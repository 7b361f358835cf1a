//! The GPUs, USB devices and PCI devices in `/1.0/resources`.

use serde::Deserialize;

use crate::envelope;
use crate::request::{Request, path};

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Hardware {
    pub gpu: Gpus,
    pub usb: Devices,
    pub pci: Devices,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Gpus {
    pub cards: Option<Vec<Device>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Devices {
    pub devices: Option<Vec<Device>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Device {
    pub vendor_id: String,
    pub product_id: String,
    pub serial: String,
    pub pci_address: String,
    pub drm: Option<Drm>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Drm {
    /// The number in `/dev/dri/cardN`.
    pub id: u64,
}

pub fn get() -> Request<Hardware> {
    Request::get(
        path(&["resources"]),
        "reading the hardware",
        envelope::metadata,
    )
}
