//! Validates one container of a `homelab_device_app`. Its attributes are a subset of those of `homelab_app`.

use domain_spec::app::declared::health::{self, attribute_path};
use domain_spec::app::declared::parse::{absolute_path, at, parsed, read_each};
use domain_spec::app::declared::{
    Declared, DeclaredWorkload, file, mount, paths, process, secrets, service, workload,
};
use domain_spec::app::secret::SecretMap;
use domain_spec::value::issue::{Issue, element};
use domain_spec::value::name;

use crate::image::ImageName;
use crate::spec::{Container, Mount};

/// Returns `None` if a value is unknown or invalid. The container has no secret values yet.
pub(crate) fn read(declared: &Declared, issues: &mut Vec<Issue>) -> Option<Container> {
    let reference = declared
        .image
        .known()
        .and_then(|image| image.reference.known());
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
    let template = declared
        .workload
        .optional(Some)
        .map(|set| set.unwrap_or(&absent));
    let process = template.and_then(|template| process::read(template, issues));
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
    let health = health::read(&declared.health, None, issues);
    let service = service::read(&declared.service, None, issues);
    let volumes = read_each(&declared.volumes, |name, volume| {
        issues.extend(name::issue(element("volumes", name), "volume", name));
        absolute_path(volume.path.known()?, at("volumes", name, "path"), issues)
    });
    let owners = read_each(&declared.volumes, |name, volume| {
        parsed(
            &volume.owner,
            "The owner",
            at("volumes", name, "owner"),
            issues,
        )
    });
    let mounts = mount::read(declared, issues);
    let files = file::read(declared, None, issues);
    let secrets_version = secrets::read(declared, issues);
    paths::check(declared, issues);
    let mounts = mounts?.into_iter().filter_map(|(name, mount)| {
        Some((
            name,
            Mount {
                // The schema of a device app allows no shares, so the source is always a folder.
                source: mount.source.folder()?.to_owned(),
                path: mount.path,
                read_only: mount.read_only,
            },
        ))
    });
    Some(Container {
        image: image?,
        environment: workload::read_map(&template?.environment)?,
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
