//! Validates one container of a `homelab_device_app`. Its attributes are a subset of those of `homelab_app`.

use super::health::attribute_path;
use super::parse::{absolute_path, at, parsed, read_each};
use super::{
    Declared, DeclaredWorkload, file, health, mount, paths, process, secrets, service, workload,
};
use crate::app::spec::secret::SecretMap;
use crate::device::image::ImageName;
use crate::device::spec::{Container, Mount};
use crate::value::issue::{Issue, element};
use crate::value::name;

impl Declared {
    /// Returns `None` if a value is unknown or invalid. The container has no secret values yet.
    pub(crate) fn container(&self, issues: &mut Vec<Issue>) -> Option<Container> {
        let reference = self.image.known().and_then(|image| image.reference.known());
        let image = reference.and_then(|text| {
            let at = attribute_path(&["image", "reference"]);
            let refuse = |error| {
                issues.push(Issue::new(
                    at,
                    "The image is not valid",
                    format!("{error}."),
                ))
            };
            text.parse::<ImageName>().map_err(refuse).ok()
        });
        let absent = DeclaredWorkload::default();
        let declared = self
            .workload
            .optional(Some)
            .map(|set| set.unwrap_or(&absent));
        let process = declared.and_then(|declared| process::read(declared, issues));
        if process
            .as_ref()
            .is_some_and(|process| process.user_name().is_some())
        {
            issues.push(Issue::new(
                attribute_path(&["workload", "user"]),
                "A device needs the user as numbers",
                "Write a user such as \"472\", or a user and a group such as \"472:473\".",
            ));
        }
        let health = health::read(&self.health, None, issues);
        let service = service::read(&self.service, None, issues);
        let volumes = read_each(&self.volumes, |name, volume| {
            issues.extend(name::issue(element("volumes", name), "volume", name));
            absolute_path(volume.path.known()?, at("volumes", name, "path"), issues)
        });
        let owners = read_each(&self.volumes, |name, volume| {
            parsed(
                &volume.owner,
                "The owner",
                at("volumes", name, "owner"),
                issues,
            )
        });
        let mounts = mount::read(self, issues);
        let files = file::read(self, None, issues);
        let secrets_version = secrets::read(self, issues);
        paths::check(self, issues);
        let mounts = mounts?.into_iter().filter_map(|(name, mount)| {
            Some((
                name,
                Mount {
                    // The schema of a device has no shares.
                    source: mount.source.folder()?.to_owned(),
                    path: mount.path,
                    read_only: mount.read_only,
                },
            ))
        });
        Some(Container {
            image: image?,
            environment: workload::read_map(&declared?.environment)?,
            process: process?,
            ports: service?.map(|service| service.ports).unwrap_or_default(),
            volumes: volumes?,
            volume_owners: owners?
                .into_iter()
                .filter_map(|(name, owner)| Some((name, owner?)))
                .collect(),
            mounts: mounts.collect(),
            files: files?,
            secrets: SecretMap::new(),
            secrets_version: secrets_version?,
            health: health?,
        })
    }
}
