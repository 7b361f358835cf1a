//! Decides which volumes a container gets, who owns them, and where its files go.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::report::Finding;
use domain_spec::app::Owner;
use domain_spec::app::mount::is_within;
use domain_spec::image::config::normalize_volume;
use domain_spec::service::stable_hash;
use serde::{Deserialize, Serialize};

use super::desired::Desired;
use super::image::ImageInfo;
use super::pass::Observed;
use super::spec::{AppSpec, Container};

const POINTERS: &str = "/.homelab/volumes";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// The name in Podman.
    pub name: String,
    pub path: String,
    /// The declared owner. It is applied to an existing volume too.
    pub owner: Option<Owner>,
    /// The owner of a new volume. Without one, Podman copies the owner of the image's folder.
    pub initial_owner: Option<Owner>,
}

/// A VOLUME of an image at which the container declares nothing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UndeclaredVolume {
    pub app: String,
    pub container: String,
    pub path: String,
}

/// Returns the Podman name of a declared volume. Names can't collide, because the names of apps, containers and volumes
/// have no underscore.
pub fn declared_name(app: &str, volume: &str) -> String {
    format!("homelab_{app}_{volume}")
}

pub fn undeclared_name(app: &str, container: &str, path: &str) -> String {
    format!("homelab_{app}_{container}_{:08x}", stable_hash(path))
}

/// Whether a new volume at the same path inherits this volume's data. That applies to undeclared volumes, including the
/// randomly named ones of version 0.2.
pub fn is_inherited(name: &str) -> bool {
    name.split('_').count() != 3
}

/// Returns the declared volumes of a container, and one for each other VOLUME of its image.
pub fn of_container(app: &str, spec: &AppSpec, name: &str, image: &ImageInfo) -> Vec<Volume> {
    let container = &spec.containers[name];
    let user = container
        .process
        .user
        .as_ref()
        .map_or_else(|| image.user.parse().ok(), |user| user.ids());
    let user = user.filter(|user| user.uid != 0);
    let declared = container.volumes.iter().map(|(volume, path)| {
        let mut users = spec
            .containers
            .values()
            .filter(|one| one.volumes.contains_key(volume));
        let owner = users
            .clone()
            .find_map(|one| one.volume_owners.get(volume).copied());
        let is_same_user = |one: &Container| {
            one.process.user == container.process.user
                && (one.process.user.is_some() || one.image == container.image)
        };
        Volume {
            name: declared_name(app, volume),
            path: normalize_volume(path),
            owner,
            initial_owner: owner.or(user.filter(|_| users.all(is_same_user))),
        }
    });
    let others = container.undeclared_paths(&image.volumes).into_iter();
    declared
        .chain(others.map(|path| Volume {
            name: undeclared_name(app, name, &path),
            path,
            owner: None,
            initial_owner: user,
        }))
        .collect()
}

/// Returns a message for each case in which containers declare different owners or files for a volume that they share.
pub fn conflicts(spec: &AppSpec) -> Vec<String> {
    let (mut problems, mut owners, mut files) = (Vec::new(), BTreeMap::new(), BTreeMap::new());
    for (name, container) in &spec.containers {
        for (volume, owner) in &container.volume_owners {
            if let Some((other, _)) = owners
                .insert(volume, (name, owner.ids()))
                .filter(|(_, ids)| *ids != owner.ids())
            {
                problems.push(format!(
                    "the containers {other} and {name} give the volume {volume:?} two owners"
                ));
            }
        }
        let volumes = of_container("", spec, name, &ImageInfo::default());
        let groups = container.files_by_mount_point(&volumes);
        for (volume, point) in container
            .volumes
            .keys()
            .zip(volumes.iter().map(|one| one.path.as_str()))
        {
            for path in groups.get(point).into_iter().flatten() {
                let content = container.files[*path].source.bytes(&container.secrets);
                let previous = files.insert(
                    (volume, path[point.len()..].to_owned()),
                    (name, content.clone()),
                );
                if let Some((other, _)) = previous.filter(|(_, other)| *other != content) {
                    problems.push(format!("the containers {other} and {name} give the file {path:?} in the volume {volume:?} two contents"));
                }
            }
        }
    }
    problems
}

/// Returns the undeclared volumes of the containers that match their current declaration.
pub fn undeclared(desired: &Desired, observed: &[Observed]) -> Vec<UndeclaredVolume> {
    let of_container = |one: &Observed| {
        let app = one.app.as_ref()?;
        let paths = one
            .declaration(desired.spec(app)?)?
            .undeclared_paths(&one.mount_points);
        Some(Vec::from_iter(paths.into_iter().map(|path| {
            UndeclaredVolume {
                app: app.clone(),
                container: one.name.clone(),
                path,
            }
        })))
    };
    observed.iter().filter_map(of_container).flatten().collect()
}

impl Volume {
    /// Mounts the volume `data` in place of this one. Returns an extra mount for the original volume, which points to
    /// the data, so that `podman volume prune` doesn't delete it.
    pub fn redirect(&mut self, data: String) -> Option<Self> {
        let name = std::mem::replace(&mut self.name, data);
        (name != self.name).then(|| Self {
            path: format!("{POINTERS}/{name}"),
            name,
            owner: None,
            initial_owner: None,
        })
    }
}

impl UndeclaredVolume {
    pub fn finding(&self) -> Finding {
        let Self {
            app,
            container,
            path,
        } = self;
        Finding::new(
            format!("App {app} declares no volume for the data in {path:?}"),
            format!(
                "The image of container {container} declares this path as a VOLUME. The device keeps the data while the app \
             and the container keep their names. Add an entry of `volumes` with `path = {path:?}`, which takes the data over. \
             If a new image has moved its data here, the app has started empty: read the image's release notes."
            ),
        )
    }
}

impl Container {
    fn undeclared_paths(&self, paths: &BTreeSet<String>) -> BTreeSet<String> {
        let declared = self
            .volumes
            .values()
            .chain(self.mounts.values().map(|mount| &mount.path));
        let declared = BTreeSet::from_iter(declared.map(|path| normalize_volume(path)));
        paths
            .iter()
            .map(|path| normalize_volume(path))
            .filter(|path| !declared.contains(path) && !is_within(path, POINTERS))
            .collect()
    }

    /// Groups the paths of the files by their nearest mount point. Podman extracts an archive into a single file
    /// system, and a mount would hide the files written beneath it.
    pub fn files_by_mount_point<'a>(
        &'a self,
        volumes: &'a [Volume],
    ) -> BTreeMap<&'a str, Vec<&'a str>> {
        let points = volumes
            .iter()
            .map(|one| one.path.as_str())
            .chain(self.mounts.values().map(|one| one.path.as_str()));
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for path in self.files.keys() {
            let nearest = points.clone().filter(|point| is_within(path, point)).max();
            groups
                .entry(nearest.unwrap_or("/"))
                .or_default()
                .push(path.as_str());
        }
        groups
    }

    /// Returns a file that would have to go into a read-only mount.
    pub fn unwritable_file<'a>(&'a self, volumes: &'a [Volume]) -> Option<&'a str> {
        let groups = self.files_by_mount_point(volumes);
        self.mounts
            .values()
            .filter(|mount| mount.read_only)
            .find_map(|mount| groups.get(mount.path.as_str())?.first().copied())
    }
}
