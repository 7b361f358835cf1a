//! Decides whether a workload needs a root disk device, and in which pool.

use std::collections::BTreeMap;

use domain_fleet::volume_config;
use domain_spec::app::AppSpec;
use domain_spec::app::device::Devices;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RootPool<'a> {
    /// The provider's `storage_pool`. The root disk of a profile takes precedence.
    Default(&'a str),
    /// The pool of the app's replicated volumes.
    Shared(&'a str),
}

/// Returns the root disk to add in `pool`, if the workload declares none.
///
/// Returns `None` if a profile has a root disk, unless the app mounts replicated volumes. Such an app gets a copy of the
/// profile's disk device in `pool`, because a local root disk would tie the workload to one member.
/// A kept root disk always gets a device of its own, with the declared size.
pub fn root_disk(
    spec: &AppSpec,
    of_profiles: &Devices,
    pool: RootPool<'_>,
) -> Option<(String, BTreeMap<String, String>)> {
    let added = added_root(spec, of_profiles, pool);
    let Some(kept) = spec.root_disk else {
        return added;
    };
    let mut declared = spec
        .workload
        .devices
        .clone()
        .into_iter()
        .chain(of_profiles.clone());
    let (name, mut device) = added.or_else(|| declared.find(|(_, device)| is_root(device)))?;
    device.extend(kept.size.map(volume_config::size));
    Some((name, device))
}

fn added_root(
    spec: &AppSpec,
    of_profiles: &Devices,
    pool: RootPool<'_>,
) -> Option<(String, BTreeMap<String, String>)> {
    if spec.workload.devices.values().any(is_root) {
        return None;
    }
    let (RootPool::Default(name) | RootPool::Shared(name)) = pool;
    let is_replicated = matches!(pool, RootPool::Shared(_));
    let pool = ("pool".to_owned(), name.to_owned());
    match of_profiles.iter().find(|(_, device)| is_root(device)) {
        Some((name, device)) if is_replicated => {
            let mut device = device.clone();
            device.extend([pool]);
            Some((name.clone(), device))
        }
        Some(_) => None,
        None => {
            let of_disk = [("type", "disk"), ("path", "/")];
            let of_disk = of_disk.map(|(key, value)| (key.to_owned(), value.to_owned()));
            let device = of_disk.into_iter().chain([pool]).collect();
            Some(("root".to_owned(), device))
        }
    }
}

/// Whether a device is the root disk of its instance.
pub fn is_root(device: &BTreeMap<String, String>) -> bool {
    let has = |key: &str, value: &str| device.get(key).is_some_and(|text| text == value);
    has("type", "disk") && has("path", "/")
}

#[cfg(test)]
mod tests {
    use domain_spec::app::{AppType, Replicas};
    use domain_spec::image::{Image, ImageReference};

    use super::*;

    /// The default profile usually has a root disk in the member's local pool.
    #[test]
    fn root_disk_moves_to_the_pool_of_replicated_volumes() {
        let image = Image::local(ImageReference::Alias("db/v1".to_owned()));
        let mut spec = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
        let device = |settings: &[(&str, &str)]| -> BTreeMap<String, String> {
            let setting = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
            settings.iter().map(setting).collect()
        };
        let own = device(&[
            ("type", "disk"),
            ("path", "/"),
            ("pool", "local"),
            ("size", "9GiB"),
        ]);
        let of_profiles = Devices::from([("disk0".to_owned(), own.clone())]);
        let told = |spec: &AppSpec, of_profiles: &Devices, pool| {
            root_disk(spec, of_profiles, pool)
                .map(|(name, device)| format!("{name} {} {:?}", device["pool"], device.get("size")))
        };
        let (none, local, ceph) = (
            Devices::new(),
            RootPool::Default("local"),
            RootPool::Shared("ceph"),
        );
        assert_eq!(told(&spec, &of_profiles, local), None);
        assert_eq!(
            told(&spec, &none, local).as_deref(),
            Some("root local None")
        );
        assert_eq!(
            told(&spec, &of_profiles, ceph).as_deref(),
            Some("disk0 ceph Some(\"9GiB\")")
        );
        // A root disk that the user has declared stays as it is.
        spec.workload.devices = BTreeMap::from([("root".to_owned(), own)]);
        assert_eq!(told(&spec, &of_profiles, ceph), None);
    }
}
