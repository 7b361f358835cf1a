//! Finds orphaned Podman volumes on a device: they hold the data of an image's undeclared `VOLUME`, and a change has
//! left them unmounted. A plan can't know about them.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::report::Finding;
use serde::{Deserialize, Serialize};

use super::status::{Phase, Report};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UnusedVolume {
    pub app: String,
    pub container: String,
    /// The name in Podman.
    pub name: String,
}

/// Returns the unused volumes of serving apps. `dangling` maps each volume that no container mounts to the volume that
/// holds its data.
pub fn find(
    dangling: &BTreeMap<String, String>,
    apps: &BTreeMap<String, Report>,
) -> BTreeSet<UnusedVolume> {
    let unused = dangling
        .iter()
        .filter(|(_, data)| dangling.contains_key(*data));
    unused
        .filter_map(|(name, data)| {
            let ["homelab", app, container, _] = Vec::from_iter(name.split('_'))[..] else {
                return None;
            };
            (apps.get(app)?.condition.phase == Phase::Serving).then(|| UnusedVolume {
                app: app.to_owned(),
                container: container.to_owned(),
                name: data.clone(),
            })
        })
        .collect()
}

impl UnusedVolume {
    pub fn finding(&self, device: &str) -> Finding {
        let Self {
            app,
            container,
            name,
        } = self;
        Finding::new(
            format!("App {app} has left data behind on device {device}"),
            format!(
                "Container {container} kept a VOLUME of its image in {name}, which nothing mounts now. To bring the data along, see \
                 \"Rename an app\" in the reference page \"Devices: rules and limits\". To delete it, run \
                 `homelabctl device exec {device} -- podman volume rm {name}`."
            ),
        )
    }
}
