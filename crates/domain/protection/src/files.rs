//! Resolves a path, as an app sees it, to a volume of a restore point (such as a snapshot or a backup) and a path in
//! that volume.

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::root_disk::carrier::{ARCHIVE, is_root_disk};
use domain_fleet::site::Site;
use domain_fleet::volume_copy::{MOUNT_PATH, Source};
use domain_spec::app::device::join_source;
use domain_spec::app::place::Place;
use domain_spec::app::{is_volume_name, key};
use domain_spec::stack;

/// A path at which an app has a volume of the point.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount<'a> {
    pub app: &'a str,
    pub path: &'a str,
    pub volume: &'a Source,
    /// The mounted folder of the volume.
    pub subpath: Option<&'a str>,
}

impl Mount<'_> {
    /// Returns the relative path that leads to the same files.
    pub fn source(&self) -> String {
        join_source(&self.volume.name, self.subpath)
    }
}

/// Returns where the point's volumes were mounted when the point was made. Uses the current spec for a volume without a
/// recorded path.
pub fn mounts<'a>(site: &'a Site, point: &'a Point) -> Vec<Mount<'a>> {
    let mut all = Vec::new();
    for volume in &point.volumes {
        if let Some((app, path)) = volume.keys.get(key::APP).zip(volume.keys.get(MOUNT_PATH)) {
            all.push(Mount {
                app,
                path,
                volume,
                subpath: None,
            });
            continue;
        }
        for (spec, _) in site.specs() {
            let own = spec
                .volumes
                .iter()
                .filter(|(key, _)| is_volume_name(&spec.name, &Place::FIRST, key, &volume.name));
            let shared = spec.stack_volumes.values().filter(|mount| {
                spec.stack
                    .as_ref()
                    .is_some_and(|name| stack::volume_name(name, &mount.volume) == volume.name)
            });
            let paths = own
                .map(|(_, one)| (&one.path, None))
                .chain(shared.map(|mount| (&mount.path, mount.subpath.as_deref())));
            all.extend(paths.map(|(path, subpath)| Mount {
                app: &spec.name,
                path,
                volume,
                subpath,
            }));
        }
    }
    all
}

/// Returns the volume that has `path`, and the absolute path in that volume. `None` if the path is above the volumes.
///
/// A relative `path` begins with the name or the key of a volume. If several volumes fit, those of `app` win.
pub fn locate<'a>(
    point: &'a Point,
    mounts: &[Mount<'a>],
    app: &str,
    path: &str,
) -> Result<Option<(&'a Source, String)>, String> {
    let wanted = parts(path);
    if wanted.contains(&"..") {
        return Err(format!(
            "the path {path:?} contains \"..\". Name the file directly"
        ));
    }
    let mut found: Vec<((bool, usize), &Source, Option<&str>)> = if path.starts_with('/') {
        let covering = mounts
            .iter()
            .filter(|mount| wanted.starts_with(&parts(mount.path)));
        covering
            .map(|mount| {
                (
                    (mount.app == app, parts(mount.path).len()),
                    mount.volume,
                    mount.subpath,
                )
            })
            .collect()
    } else {
        let has = |volume: &Source, key: &str, value: &str| {
            volume.keys.get(key).is_some_and(|one| one == value)
        };
        let named = point.volumes.iter().filter(|one| {
            wanted
                .first()
                .is_some_and(|first| one.name == *first || has(one, key::VOLUME, first))
        });
        named
            .map(|volume| ((has(volume, key::APP, app), 1), volume, None))
            .collect()
    };
    let best = found.iter().map(|(rank, ..)| *rank).max();
    found.retain(|(rank, ..)| Some(*rank) == best);
    found.dedup();
    let describe = |volume: &Source| match mounts.iter().find(|mount| mount.volume == volume) {
        Some(mount) => format!("{} at {}", mount.source(), mount.path),
        None => volume.name.clone(),
    };
    let volumes = Vec::from_iter(point.volumes.iter().map(describe)).join(", ");
    match &found[..] {
        [((_, depth), volume, subpath)] => {
            let inner = [subpath.as_slice(), &wanted[*depth..]].concat();
            let is_archive = point.kind == PointKind::Backup && is_root_disk(&volume.name);
            if is_archive && inner.first().is_some_and(|name| *name != ARCHIVE) {
                return Err(format!(
                    "{point} has the root disk as one archive. Fetch /{ARCHIVE}, and unpack it with `tar`"
                ));
            }
            Ok(Some((volume, format!("/{}", inner.join("/")))))
        }
        [] if wanted.is_empty()
            || mounts
                .iter()
                .any(|mount| parts(mount.path).starts_with(&wanted)) =>
        {
            Ok(None)
        }
        [] => Err(format!(
            "{path:?} is in no volume of {point}. It has {volumes}"
        )),
        _ => Err(format!(
            "several volumes of {point} have {path:?}. Begin the path with the name of one: {volumes}"
        )),
    }
}

fn parts(path: &str) -> Vec<&str> {
    path.split('/')
        .filter(|part| !["", "."].contains(part))
        .collect()
}

#[cfg(test)]
mod tests {
    use domain_spec::value::moment::Moment;

    use super::*;

    #[test]
    fn a_path_leads_to_the_innermost_volume_of_the_named_app() {
        let source = |name: &str| Source {
            pool: String::new(),
            name: name.to_owned(),
            keys: Default::default(),
        };
        let point = Point {
            volumes: ["db-data", "db-wal", "kv-data"].map(source).into(),
            ..Point::new("1".to_owned(), PointKind::Backup, Moment(0))
        };
        let mounts = [
            ("db", "/srv/data", 0, None),
            ("db", "/srv/data/wal", 1, None),
            ("kv", "/srv/data/", 2, None),
            ("tv", "/films", 2, Some("media/films")),
        ]
        .map(|(app, path, index, subpath)| Mount {
            app,
            path,
            volume: &point.volumes[index],
            subpath,
        });
        for (app, path, expected) in [
            ("db", "/srv/data", "db-data /"),
            ("db", "/srv//data/wal/./1 2", "db-wal /1 2"),
            ("db", "/srv/data/wallet", "db-data /wallet"),
            ("kv", "/srv/data/wal", "kv-data /wal"),
            ("db", "kv-data/dump", "kv-data /dump"),
            ("tv", "/films", "kv-data /media/films"),
            ("tv", "/films/a", "kv-data /media/films/a"),
            ("db", "/srv", "above"),
            ("web", "/srv/data/x", "several volumes"),
            ("db", "/etc/passwd", "is in no volume"),
            ("db", "/srv/data/../x", "contains \"..\""),
        ] {
            match locate(&point, &mounts, app, path) {
                Ok(Some((volume, path))) => assert_eq!(format!("{} {path}", volume.name), expected),
                Ok(None) => assert_eq!("above", expected),
                Err(reason) => assert!(reason.contains(expected), "{reason}"),
            }
        }
    }
}
