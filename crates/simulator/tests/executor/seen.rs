//! The fields of instances, volumes and forwards that the invariants need. They are parsed without the product's
//! client.

use std::collections::BTreeMap;

use domain_fleet::observation::place;
use domain_spec::app::key;
use domain_spec::app::place::Place;
use serde::Deserialize;

use crate::declared::APP;

type Config = BTreeMap<String, String>;

/// The name prefix of instances that a story creates to imitate a user who copies a workload by hand.
pub(crate) const COPY: &str = "copy-of-";

/// One entry of the response to `GET /1.0/instances`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Instance {
    pub(crate) name: String,
    pub(crate) status: String,
    pub(crate) last_used_at: String,
    pub(crate) location: String,
    pub(crate) config: Config,
    pub(crate) devices: BTreeMap<String, Config>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Volume {
    pub(crate) name: String,
    pub(crate) location: String,
    pub(crate) config: Config,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Forward {
    pub(crate) location: String,
    pub(crate) config: Config,
    pub(crate) ports: Vec<Port>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Port {
    /// Names the port's owner and target, in the format `homelab service PROJECT/APP WORKLOAD`.
    description: String,
    pub(crate) listen_port: String,
    pub(crate) target_address: String,
}

impl Port {
    /// Returns the workload named in this forwarded port's description; `None` if another app owns the port.
    pub(crate) fn workload(&self) -> Option<&str> {
        let (_, owned) = self.description.split_once('/')?;
        owned.strip_prefix(APP)?.strip_prefix(' ')
    }
}

#[derive(Deserialize)]
struct List {
    metadata: Vec<Instance>,
}

/// Parses a list response into instances by name.
pub(crate) fn read(list: &[u8]) -> BTreeMap<String, Instance> {
    let list: List = serde_json::from_slice(list).expect("a list of instances");
    let named = list.metadata.into_iter().map(|one| (one.name.clone(), one));
    named.collect()
}

impl Instance {
    /// Whether this is a workload of the app under test. A user's copy has the same config keys, but doesn't count.
    pub(crate) fn is_ours(&self) -> bool {
        self.config.get(key::APP).is_some_and(|app| app == APP) && !self.name.starts_with(COPY)
    }

    pub(crate) fn place(&self) -> Place {
        place(&self.config)
    }

    pub(crate) fn generation(&self) -> u64 {
        let generation = self.config.get(key::GENERATION);
        generation
            .and_then(|text| text.parse().ok())
            .unwrap_or_default()
    }

    pub(crate) fn image(&self) -> &str {
        self.config.get(key::IMAGE).map_or("", String::as_str)
    }

    /// Returns the fixed address of the NIC.
    pub(crate) fn address(&self) -> Option<&String> {
        self.devices.get("eth0")?.get("ipv4.address")
    }

    /// Returns the name of the app's own volume, if it is attached.
    pub(crate) fn volume(&self) -> Option<&String> {
        self.devices.get("data")?.get("source")
    }

    pub(crate) fn runs(&self) -> bool {
        matches!(self.status.as_str(), "Running" | "Frozen")
    }
}
