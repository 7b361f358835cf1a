//! Creates the volumes of apps. Podman can't rename a volume, so one that takes data over only names the volume that has it.

use std::collections::BTreeMap;

use domain_devices::pass::Observed;
use domain_devices::volumes::{Volume, is_inherited};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::http::{Call, Error};
use super::{Podman, escape, failed};

/// The name of the volume that containers get in place of this one.
const DATA_LABEL: &str = "io.homelab-ops.data";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListedVolume {
    pub(super) name: String,
    labels: Option<BTreeMap<String, String>>,
}

impl ListedVolume {
    fn data(&self) -> String {
        self.label(DATA_LABEL).unwrap_or(&self.name).clone()
    }

    pub(super) fn label(&self, key: &str) -> Option<&String> {
        self.labels.as_ref()?.get(key)
    }
}

impl Podman {
    /// Returns the name to mount. A new volume takes over the data that the `old` container has at the same path, or else
    /// that of the volume `undeclared`.
    pub(crate) async fn ensure_volume(
        &self,
        volume: &Volume,
        old: Option<&Observed>,
        undeclared: &str,
    ) -> Result<String, String> {
        let ensure = async {
            if let Some(name) = self.resolve(&volume.name).await? {
                return Ok(name);
            }
            let inherited = match old.filter(|old| old.mount_points.contains(&volume.path)) {
                Some(old) => self
                    .mounted_at(old, &volume.path)
                    .await?
                    .filter(|name| is_inherited(name)),
                None => self.resolve(undeclared).await?,
            };
            let mut settings = json!({ "Name": volume.name });
            if let Some(name) = &inherited {
                settings["Label"] = json!({ DATA_LABEL: name });
            } else if let Some((uid, gid)) = volume.initial_owner.map(|owner| owner.ids()) {
                settings["Options"] = json!({ "o": format!("uid={uid},gid={gid}") });
            }
            self.send(Call::post("volumes/create").json(&settings))
                .await?;
            Ok(inherited.unwrap_or_else(|| volume.name.clone()))
        };
        ensure
            .await
            .map_err(failed(&format!("create the volume {}", volume.name)))
    }

    /// Returns the volumes that no container mounts, each with the volume that has its data.
    pub(crate) async fn dangling_volumes(&self) -> Result<BTreeMap<String, String>, String> {
        let volumes = self
            .volumes("dangling", "true")
            .await
            .map_err(failed("list the volumes"))?;
        Ok(volumes
            .iter()
            .map(|one| (one.name.clone(), one.data()))
            .collect())
    }

    /// Returns the volume that has the data, or `None` if `name` doesn't exist.
    async fn resolve(&self, name: &str) -> Result<Option<String>, Error> {
        // Podman also matches a longer name.
        let found = self
            .volumes("name", name)
            .await?
            .into_iter()
            .find(|one| one.name == name);
        Ok(found.map(|one| one.data()))
    }

    pub(super) async fn volumes(
        &self,
        filter: &str,
        value: &str,
    ) -> Result<Vec<ListedVolume>, Error> {
        let filters = escape(&json!({ filter: [value] }).to_string());
        self.json(Call::get(format!("volumes/json?filters={filters}")))
            .await
    }

    async fn mounted_at(&self, container: &Observed, path: &str) -> Result<Option<String>, Error> {
        let container: Json = self
            .json(Call::get(format!("containers/{}/json", container.id)))
            .await?;
        let mount = container["Mounts"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|mount| mount["Destination"] == path);
        Ok(mount
            .and_then(|mount| mount["Name"].as_str())
            .map(str::to_owned))
    }
}
