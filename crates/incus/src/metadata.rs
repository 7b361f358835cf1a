//! The configuration keys that a server documents: `/1.0/metadata/configuration`.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::envelope;
use crate::request::Request;

/// The API extension that a server needs for [`configuration`].
pub const EXTENSION: &str = "metadata_configuration";

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Configuration {
    configs: Entities,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Entities {
    instance: BTreeMap<String, Group>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Group {
    keys: Vec<BTreeMap<String, IgnoredAny>>,
}

/// Reads the documented keys.
pub fn configuration() -> Request<Configuration> {
    let path = "/1.0/metadata/configuration".to_owned();
    Request::get(path, "listing the configuration keys", envelope::metadata)
}

impl Configuration {
    /// Returns the config keys of instances. Some are patterns, such as `user.*` and `volatile.<name>.hwaddr`.
    pub fn instance_keys(self) -> Vec<String> {
        let entries = self
            .configs
            .instance
            .into_values()
            .flat_map(|group| group.keys);
        entries.flat_map(BTreeMap::into_keys).collect()
    }
}
