//! Lists the attributes of an app that need an API extension of Incus, and so a minimum Incus version.

use super::{AppSpec, SHM};
use crate::app::networking::Networking;
use crate::value::issue::Step;

/// An app attribute that only some of the supported Incus versions implement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Setting {
    /// The attribute, such as `workload.command`.
    pub name: &'static str,
    pub extension: Extension,
}

/// An API extension of Incus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Extension {
    pub name: &'static str,
    /// The first Incus version that has the extension.
    pub since: &'static str,
}

impl Extension {
    /// The keys `oci.entrypoint`, `oci.cwd`, `oci.uid` and `oci.gid`.
    pub const OCI_PROCESS: Self = Self::new("instance_oci_entrypoint", "6.11");
    /// Disk devices with `source=tmpfs:`.
    pub const TMPFS: Self = Self::new("container_disk_tmpfs", "6.16");
    /// `ipv6.address=none` on the NIC of an OCI container.
    pub const OCI_NETWORK: Self = Self::new("oci_network_config", "7.0.1");
    /// Disk devices with `initial.copy`.
    pub const INITIAL_COPY: Self = Self::new("disk_initial_copy", "7.0.2");

    /// Incus passes `systemd.credential.*` in files. An earlier Incus puts the values into the arguments of QEMU. That
    /// change has no extension of its own, so this uses one from the same or a later version.
    pub const CREDENTIAL_FILES: Self = Self::OCI_NETWORK;

    /// SFTP for custom volumes.
    pub const VOLUME_SFTP: Self = Self::new("custom_volume_sftp", "6.13");

    /// Connections to a port of an instance through the API.
    pub const PORT_FORWARD: Self = Self::new("instance_port_forward", "7.0.2");

    const fn new(name: &'static str, since: &'static str) -> Self {
        Self { name, since }
    }
}

impl Setting {
    pub fn path(self) -> Vec<Step> {
        self.name.split('.').map(Step::Attribute).collect()
    }
}

impl AppSpec {
    /// Returns the attributes of this spec that need an extension.
    pub fn settings(&self) -> Vec<Setting> {
        let (process, tmpfs) = (&self.workload.process, &self.workload.tmpfs);
        let of_process = [
            ("workload.entrypoint", process.entrypoint.is_some()),
            ("workload.command", process.command.is_some()),
            ("workload.user", process.user.is_some()),
            ("workload.working_dir", process.working_dir.is_some()),
        ];
        let of_memory = [
            ("workload.shm_size", tmpfs.contains_key(SHM)),
            ("workload.tmpfs", tmpfs.keys().any(|path| path != SHM)),
        ];
        let mut mounts = self.stack_volumes.values();
        // `subpath` needs `INITIAL_COPY`, because an Incus with that extension also creates a missing folder.
        let of_volumes = [(
            "volumes.*.subpath",
            mounts.any(|mount| mount.subpath.is_some()),
        )];
        used(Extension::OCI_PROCESS, of_process)
            .chain(used(Extension::TMPFS, of_memory))
            .chain(used(Extension::INITIAL_COPY, of_volumes))
            .chain(self.networking.settings())
            .collect()
    }
}

impl Networking {
    /// Returns the network attributes that are set. Each needs `PORT_FORWARD`, because Incus must reach such an app's
    /// ports from inside the workload to check them.
    pub fn settings(&self) -> impl Iterator<Item = Setting> {
        let attributes = [
            ("private_networks", !self.private_networks.is_empty()),
            ("lan", self.lan.is_some()),
            ("network_of", self.network_of.is_some()),
        ];
        used(Extension::PORT_FORWARD, attributes)
    }
}

/// Returns those of `attributes` that are set.
fn used<const N: usize>(
    extension: Extension,
    attributes: [(&'static str, bool); N],
) -> impl Iterator<Item = Setting> {
    let attributes = attributes.into_iter();
    attributes.filter_map(move |(name, is_set)| is_set.then_some(Setting { name, extension }))
}
