//! Chooses the storage pool for root disks and local volumes if the user names none.

use crate::app::device::Devices;

/// The name of the storage pool that IncusOS creates. `incus admin init` uses the same name in a cluster.
pub const LOCAL: &str = "local";

/// Returns `local` if `pools` contains that name. Otherwise returns the pool of the root disk in `devices`, which are
/// the devices of the default profile.
pub fn default<'a>(
    mut pools: impl Iterator<Item = &'a str>,
    devices: Option<&'a Devices>,
) -> Option<&'a str> {
    pools.find(|name| *name == LOCAL).or_else(|| {
        devices?.values().find_map(|device| {
            let setting = |key: &str| device.get(key).map(String::as_str);
            let is_root = setting("type") == Some("disk") && setting("path") == Some("/");
            setting("pool").filter(|_| is_root)
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_comes_before_the_root_disk_of_the_default_profile() {
        let disk = |path: &str, pool: &str| {
            let settings = [("type", "disk"), ("path", path), ("pool", pool)];
            let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned()));
            (pool.to_owned(), settings.into())
        };
        let with_root = Devices::from([disk("/data", "bulk"), disk("/", "default")]);
        let without = Devices::from([disk("/data", "bulk")]);
        for (pools, devices, expected) in [
            ("default local", Some(&with_root), Some("local")),
            ("bulk default", Some(&with_root), Some("default")),
            ("bulk default", Some(&without), None),
            ("local", None, Some("local")),
        ] {
            assert_eq!(default(pools.split(' '), devices), expected, "{pools}");
        }
    }
}
