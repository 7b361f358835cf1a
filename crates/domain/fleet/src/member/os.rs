//! The settings of IncusOS that a member declares in `os`. Each setting is one value in a section of the IncusOS API,
//! and all other values of that section stay as they are.

use core::fmt;
use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A document of the API, at `/os/1.0/system/<name>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    Logging,
    Network,
    Update,
}

impl Section {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Logging => "logging",
            Self::Network => "network",
            Self::Update => "update",
        }
    }
}

/// Each setting's name in `os`, its section, and its path in the section's `config`.
pub const SETTINGS: [(&str, Section, &[&str]); 8] = [
    ("syslog", Section::Logging, &["syslog"]),
    ("time.timezone", Section::Network, &["time", "timezone"]),
    (
        "time.ntp_servers",
        Section::Network,
        &["time", "ntp_servers"],
    ),
    ("proxy", Section::Network, &["proxy"]),
    ("update.channel", Section::Update, &["channel"]),
    ("update.auto_reboot", Section::Update, &["auto_reboot"]),
    (
        "update.check_frequency",
        Section::Update,
        &["check_frequency"],
    ),
    (
        "update.maintenance_windows",
        Section::Update,
        &["maintenance_windows"],
    ),
];

/// Values in the form of the IncusOS API, by the name of their setting.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OsSettings(BTreeMap<String, Value>);

/// Prints no values, because the proxy may have a password.
impl fmt::Debug for OsSettings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self.0.keys()).finish()
    }
}

impl OsSettings {
    pub fn new(values: BTreeMap<String, Value>) -> Self {
        Self(values)
    }

    pub fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn sections(&self) -> BTreeSet<Section> {
        SETTINGS
            .iter()
            .filter(|(name, ..)| self.0.contains_key(*name))
            .map(|(_, section, _)| *section)
            .collect()
    }

    /// Adds the values that a member has in the `config` of one section.
    pub fn read(&mut self, section: Section, config: &Value) {
        for (name, _, path) in SETTINGS.iter().filter(|(_, of, _)| *of == section) {
            self.0.insert(
                (*name).to_owned(),
                path.iter().fold(config, |value, key| &value[key]).clone(),
            );
        }
    }

    /// Sets the values of one section in its `config`.
    pub fn write(&self, section: Section, config: &mut Value) {
        for (name, _, path) in SETTINGS.iter().filter(|(_, of, _)| *of == section) {
            if let Some(value) = self.0.get(*name) {
                let place = path.iter().fold(&mut *config, |parent, key| {
                    if !parent.is_object() {
                        *parent = json!({});
                    }
                    &mut parent[key]
                });
                place.clone_from(value);
            }
        }
    }

    pub fn reboots_by_itself(&self) -> bool {
        self.0.get("update.auto_reboot") == Some(&Value::Bool(true))
    }

    #[must_use]
    pub fn without_password(mut self) -> Self {
        let servers = self
            .0
            .get_mut("proxy")
            .and_then(|proxy| proxy.get_mut("servers")?.as_object_mut());
        for server in servers
            .into_iter()
            .flat_map(|servers| servers.values_mut())
            .filter_map(Value::as_object_mut)
        {
            server.remove("password");
        }
        self
    }
}

/// Removes the zero values of Go, which IncusOS leaves out in some places and adds in others.
pub fn without_defaults(value: &Value) -> Value {
    let value = match value {
        Value::Object(fields) => {
            let fields = fields
                .iter()
                .map(|(name, value)| (name.clone(), without_defaults(value)));
            Value::Object(fields.filter(|(_, value)| !value.is_null()).collect())
        }
        Value::Array(items) => items.iter().map(without_defaults).collect(),
        other => other.clone(),
    };
    let is_zero = [json!(false), json!(0), json!(""), json!([]), json!({})].contains(&value);
    if is_zero { Value::Null } else { value }
}
