//! The secret values of an app.
//! A [`Secret`] has no `Display` or `Serialize`, and its `Debug` is redacted. Search for [`Secret::expose`] to find
//! every use of a value.

mod redact;
mod resolve;

use core::fmt;
use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::app::AppSpec;
use crate::app::place::Place;

pub use redact::redact;
pub use resolve::{PreviousRevision, ResolvedSecrets, check_new_names, resolve, to_prune};

/// The secrets that a collector gets as files: the client certificate and key for its machine's Incus metrics.
pub const METRICS_FILES: [&str; 2] = ["metrics_crt", "metrics_key"];

/// A value that is never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    pub fn new(value: impl Into<String>) -> Self {
        Self(value.into())
    }

    /// Returns the plain value, for sending or storing it.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

/// Prints neither the value nor its length.
impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(REDACTED)
    }
}

/// The placeholder for a redacted value.
pub const REDACTED: &str = "(secret)";

/// Secrets by name.
pub type SecretMap = BTreeMap<String, Secret>;

/// The secrets of one app.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Secrets {
    /// The secrets that every workload gets.
    pub shared: SecretMap,
    /// The per-machine secrets, by machine.
    pub machines: BTreeMap<String, SecretMap>,
}

impl Secrets {
    /// Returns the secrets of the workload at `place`. A machine's own secrets override the shared ones.
    pub fn for_place(&self, place: &Place) -> SecretMap {
        let mut named = self.shared.clone();
        named.extend(self.of_machine(place).cloned().unwrap_or_default());
        named
    }

    pub fn is_empty(&self) -> bool {
        self.values().next().is_none()
    }

    /// Iterates over all shared and per-machine values.
    pub fn values(&self) -> impl Iterator<Item = &Secret> {
        let of_machines = self.machines.values().flat_map(BTreeMap::values);
        self.shared.values().chain(of_machines)
    }

    /// Serialises the secrets for the fleet project, with their values in plain text.
    pub fn to_stored(&self) -> String {
        let named = |named: &SecretMap| -> Value {
            let exposed =
                |(name, secret): (&String, &Secret)| (name.clone(), secret.expose().into());
            Value::Object(named.iter().map(exposed).collect())
        };
        let machines = self.machines.iter();
        let machines: Map<String, Value> = machines
            .map(|(machine, secrets)| (machine.clone(), named(secrets)))
            .collect();
        json!({ "shared": named(&self.shared), "machines": machines }).to_string()
    }

    /// Parses stored secrets; `None` if the text is invalid.
    pub fn from_stored(text: &str) -> Option<Self> {
        type Texts = BTreeMap<String, String>;
        #[derive(serde::Deserialize)]
        struct Stored {
            shared: Texts,
            machines: BTreeMap<String, Texts>,
        }
        let named = |texts: Texts| -> SecretMap {
            let secret = |(name, value)| (name, Secret::new(value));
            texts.into_iter().map(secret).collect()
        };
        // Discard the parse error, because it may quote a secret.
        let stored: Stored = serde_json::from_str(text).ok()?;
        Some(Self {
            shared: named(stored.shared),
            machines: stored
                .machines
                .into_iter()
                .map(|(machine, texts)| (machine, named(texts)))
                .collect(),
        })
    }

    /// Returns only the per-machine secrets of the workload at `place`.
    pub fn of_machine(&self, place: &Place) -> Option<&SecretMap> {
        self.machines.get(place.machine()?)
    }
}

impl AppSpec {
    /// Returns the declared environment variables, and the secrets that are neither files nor passwords of shares.
    /// Validation has refused duplicate names.
    pub fn variables<'a>(
        &'a self,
        secrets: &'a SecretMap,
    ) -> impl Iterator<Item = (&'a String, &'a str)> {
        let is_variable = move |name: &str| {
            let mut files = self.files.values();
            let mut shares = self.shares();
            !files.any(|file| file.source.secret() == Some(name))
                && !shares.any(|(.., share)| share.password_secret() == Some(name))
        };
        let secrets = secrets.iter().filter(move |(name, _)| is_variable(name));
        let declared = self.workload.environment.iter();
        declared
            .map(|(name, value)| (name, value.as_str()))
            .chain(secrets.map(|(name, secret)| (name, secret.expose())))
    }
}

#[cfg(test)]
mod tests;
