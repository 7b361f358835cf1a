//! The validated containers of an app on a device.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::secret::{SecretMap, Secrets};
use domain_spec::app::{Check, File, Health, Owner, Process, secret};
use domain_spec::service::{Port, Transport};
use domain_spec::value::hex::hex;
use domain_spec::value::name;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sha2::{Digest as _, Sha256};

use super::image::ImageName;

/// The spec of an app on a device. A device refuses a spec with a field that only a later version knows, and leaves
/// that app unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AppSpec {
    /// By name. Podman uses the same name, so it must be unique on the device.
    pub containers: BTreeMap<String, Container>,
}

/// One container of an app. When you add a field, skip it in serialization while it is unset. Otherwise it changes
/// every [`Container::hash`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Container {
    pub image: ImageName,
    #[serde(default)]
    pub environment: BTreeMap<String, String>,
    #[serde(default)]
    pub process: Process,
    #[serde(default)]
    pub ports: Vec<Port>,
    /// The mount path of each volume.
    #[serde(default)]
    pub volumes: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub volume_owners: BTreeMap<String, Owner>,
    #[serde(default)]
    pub mounts: BTreeMap<String, Mount>,
    #[serde(default)]
    pub files: BTreeMap<String, File>,
    #[serde(default, with = "exposed")]
    pub secrets: SecretMap,
    #[serde(default)]
    pub secrets_version: Option<u64>,
    #[serde(default)]
    pub health: Health,
}

/// A folder of the device in a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mount {
    pub source: String,
    pub path: String,
    pub read_only: bool,
}

/// Something that only one container on a device can have.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Claim {
    #[error("the container name {0}")]
    Name(String),
    #[error("port {}/{}", .0, .1.as_str())]
    Port(u16, Transport),
}

impl AppSpec {
    /// Reads and validates a stored spec. An error quotes no value, which could be a secret.
    pub fn parse(stored: &Json) -> Result<Self, String> {
        let spec = Self::deserialize(stored).map_err(|error| {
            let error = error.to_string();
            match error
                .split(',')
                .next()
                .filter(|start| start.contains(" field `"))
            {
                Some(start) => start.to_owned(),
                None => "a value has the wrong form".to_owned(),
            }
        })?;
        let problems = spec.problems();
        if problems.is_empty() {
            Ok(spec)
        } else {
            Err(problems.join("; "))
        }
    }

    pub fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if self.containers.is_empty() {
            problems.push("the app has no container".to_owned());
        }
        for (name, container) in &self.containers {
            let own = container.problems(name).into_iter();
            problems.extend(own.map(|problem| format!("container {name:?} {problem}")));
        }
        let mut seen = BTreeSet::new();
        let twice = self.claims().filter(|claim| !seen.insert(claim.clone()));
        problems.extend(twice.map(|claim| format!("{claim} is declared twice")));
        problems
    }

    pub fn claims(&self) -> impl Iterator<Item = Claim> {
        let containers = self.containers.iter();
        containers.flat_map(|(name, container)| {
            container.port_claims().chain([Claim::Name(name.clone())])
        })
    }

    /// Keeps the secrets of each container whose `secrets_wo_version` has not changed.
    pub fn keep_secrets(&mut self, previous: &Self) {
        for (name, container) in &mut self.containers {
            let before = previous.containers.get(name);
            if let Some(before) =
                before.filter(|before| before.secrets_version == container.secrets_version)
            {
                container.secrets.clone_from(&before.secrets);
            }
        }
    }

    /// Hides the secrets of all containers in a text.
    pub fn redact(&self, text: &str) -> String {
        self.containers
            .values()
            .fold(text.to_owned(), |text, container| {
                let shared = container.secrets.clone();
                secret::redact(
                    &text,
                    &Secrets {
                        shared,
                        ..Secrets::default()
                    },
                )
            })
    }
}

impl Container {
    /// Hashes everything that is passed to Podman. The health check is left out, so changing it restarts nothing.
    pub fn hash(&self) -> String {
        let Self {
            image,
            environment,
            process,
            ports,
            volumes,
            mounts,
            files,
            secrets,
            secrets_version,
            volume_owners,
            health: _,
        } = self;
        let secrets = Vec::from_iter(secrets.iter().map(|(name, secret)| (name, secret.expose())));
        let parts = (
            image,
            environment,
            process,
            ports,
            volumes,
            mounts,
            files,
            secrets,
            secrets_version,
        );
        let json = if volume_owners.is_empty() {
            serde_json::to_vec(&parts)
        } else {
            serde_json::to_vec(&(parts, volume_owners))
        };
        hex(&Sha256::digest(json.unwrap_or_default())[..16])
    }

    /// Returns the environment, with the secrets that no file uses.
    pub fn variables(&self) -> BTreeMap<&str, &str> {
        let in_files: BTreeSet<&str> = self
            .files
            .values()
            .filter_map(|file| file.source.secret())
            .collect();
        let secrets = self
            .secrets
            .iter()
            .map(|(name, secret)| (name.as_str(), secret.expose()));
        let plain = self
            .environment
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        plain
            .chain(secrets.filter(|(name, _)| !in_files.contains(name)))
            .collect()
    }

    /// Returns the device's port that forwards to this TCP port of the container.
    pub fn published(&self, target: u16) -> Option<u16> {
        let mut ports = self.ports.iter();
        Some(
            ports
                .find(|port| port.target == target && port.protocol == Transport::Tcp)?
                .listen,
        )
    }

    pub fn port_claims(&self) -> impl Iterator<Item = Claim> {
        self.ports
            .iter()
            .map(|port| Claim::Port(port.listen, port.protocol))
    }

    fn problems(&self, name: &str) -> Vec<String> {
        let mut problems = Vec::new();
        for name in self.volumes.keys().map(String::as_str).chain([name]) {
            problems.extend(
                name::check_name(name)
                    .err()
                    .map(|error| format!("has the name {name:?}, which {error}")),
            );
        }
        if self
            .ports
            .iter()
            .any(|port| port.listen == 0 || port.target == 0)
        {
            problems.push("has the port 0".to_owned());
        }
        for (name, value) in self.variables() {
            if name.is_empty() || name.contains(['=', '\0']) || value.contains('\0') {
                problems.push(format!(
                    "has the variable {name:?}, which is empty, has `=` in its name, or has a NUL"
                ));
            }
        }
        for (path, file) in &self.files {
            if file.source.bytes(&self.secrets).is_none() {
                problems.push(format!(
                    "lacks the content or the secret of the file {path:?} (after a change of `secrets_wo`, raise `secrets_wo_version`)"
                ));
            }
        }
        match self.health.check {
            Check::Http { port, .. } if self.published(port).is_none() => {
                problems.push(format!("has a health check of port {port}, but `service.ports` doesn't lead to that port"));
            }
            Check::Tcp { .. } | Check::Image {} | Check::HeartbeatFile { .. } => {
                problems.push("has a kind of health check that devices don't run".to_owned());
            }
            Check::Running {} | Check::Exec { .. } | Check::Http { .. } => {}
        }
        problems
    }
}

/// Serialises secrets with their values, for the NATS server.
mod exposed {
    use std::collections::BTreeMap;

    use domain_spec::app::secret::{Secret, SecretMap};
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(
        secrets: &SecretMap,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_map(secrets.iter().map(|(name, secret)| (name, secret.expose())))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<SecretMap, D::Error> {
        let plain = BTreeMap::<String, String>::deserialize(deserializer)?;
        Ok(plain
            .into_iter()
            .map(|(name, value)| (name, Secret::new(value)))
            .collect())
    }
}
