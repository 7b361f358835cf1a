//! The settings of a declaration that need a newer agent or a newer Incus.

use super::{AppSpec, Check, Process, SHM};
use crate::app::networking::Networking;
use crate::app::share::Protocol;
use crate::value::issue::Step;

/// An app attribute that was added after release 0.1.0 of this project.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Setting {
    /// The attribute, such as `workload.command`.
    pub name: &'static str,
    /// The Incus API extension that the setting needs.
    pub extension: Option<Extension>,
    /// The first version of the agent that can read the setting.
    pub since: &'static str,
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

    /// `systemd.credential.*` in files. An earlier Incus puts the values into the arguments of QEMU. The change has no
    /// extension, so this names one that came with it or later.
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
    /// Returns the attributes that this spec uses and that were added after release 0.1.0.
    pub fn settings(&self) -> Vec<Setting> {
        let Process {
            entrypoint,
            command,
            user,
            working_dir,
            stop_signal,
            init,
            hostname,
        } = &self.workload.process;
        let tmpfs = &self.workload.tmpfs;
        let setting = |name, extension| Setting {
            name,
            extension,
            since: "0.2.0",
        };
        let recent = |setting| Setting {
            since: "0.3.0",
            ..setting
        };
        let has_user_name = self.workload.process.user_name().is_some();
        let process = |name| setting(name, Some(Extension::OCI_PROCESS));
        let memory = |name| setting(name, Some(Extension::TMPFS));
        let plain = |name| setting(name, None);
        [
            (entrypoint.is_some(), process("workload.entrypoint")),
            (command.is_some(), process("workload.command")),
            (user.is_some() && !has_user_name, process("workload.user")),
            (has_user_name, recent(process("workload.user"))),
            (self.workload.logs.is_some(), recent(plain("workload.logs"))),
            (
                !self.devices_everywhere.is_empty(),
                recent(plain("workload.devices_everywhere")),
            ),
            (init.is_some(), recent(plain("workload.init"))),
            (hostname.is_some(), recent(plain("workload.hostname"))),
            (
                self.health.check == Check::Image {},
                recent(plain("health.check.image")),
            ),
            (working_dir.is_some(), process("workload.working_dir")),
            (stop_signal.is_some(), plain("workload.stop_signal")),
            (
                self.workload.stop_grace_seconds.is_some(),
                plain("workload.stop_grace_period"),
            ),
            (tmpfs.contains_key(SHM), memory("workload.shm_size")),
            (
                tmpfs.keys().any(|path| path != SHM),
                memory("workload.tmpfs"),
            ),
            (!self.files.is_empty(), plain("files")),
            (self.has_reloads(), recent(plain("files.*.reload"))),
            (!self.mounts.is_empty(), plain("mounts")),
            (
                self.uses_protocol(Protocol::Nfs),
                recent(plain("mounts.*.nfs")),
            ),
            (
                self.uses_protocol(Protocol::Smb),
                recent(plain("mounts.*.smb")),
            ),
            (
                self.shares().any(|(.., share)| share.ignores_server_inodes),
                Setting {
                    since: "0.4.0",
                    ..plain("mounts.*.smb.server_inodes")
                },
            ),
            (
                self.volumes.values().any(|volume| volume.owner.is_some()),
                plain("volumes.*.owner"),
            ),
            (
                !self.stack_volumes.is_empty(),
                plain("volumes.*.from_stack"),
            ),
            (
                self.stack_volumes
                    .values()
                    .any(|mount| mount.subpath.is_some()),
                // An Incus with this extension also creates a missing folder.
                Setting {
                    since: "0.4.0",
                    ..setting("volumes.*.subpath", Some(Extension::INITIAL_COPY))
                },
            ),
            (
                self.files.values().any(|file| file.write_once),
                Setting {
                    since: "0.4.0",
                    ..plain("files.*.write_once")
                },
            ),
            (
                self.keeps_root_disk(),
                Setting {
                    since: "0.4.0",
                    ..plain("root_disk")
                },
            ),
            (self.member().is_some(), plain("placement.member")),
            (self.allows_stop(), plain("placement.allow_stop")),
            (self.stack.is_some(), plain("stack")),
            (self.is_isolated, recent(plain("stack.isolated"))),
            (
                self.image.track == crate::image::Track::Auto,
                plain("image.track"),
            ),
            (
                self.protection.asks_for_snapshots(),
                plain("snapshot_before_upgrade"),
            ),
            (self.protection.standby.is_some(), plain("standby")),
            (self.protection.backup.is_some(), plain("backup")),
            (
                !self.protection.excluded.is_empty(),
                plain("volumes.*.backup"),
            ),
            (!self.aliases.is_empty(), plain("aliases")),
            (self.is_collector_with_service(), plain("service")),
            (self.has_own_bridge, plain("service.address")),
            (
                self.health.address.is_some(),
                Setting {
                    since: "0.4.0",
                    ..plain("health.address")
                },
            ),
            (self.health.interval.is_some(), plain("health.interval")),
            (
                !self.health.on_failure.is_default(),
                plain("health.on_failure"),
            ),
        ]
        .into_iter()
        .filter_map(|(is_set, setting)| is_set.then_some(setting))
        .chain(self.protection.recent_settings())
        .chain(self.networking.settings())
        .collect()
    }
}

impl Networking {
    /// Returns the attributes that are set. Incus checks all of them from inside a workload.
    pub fn settings(&self) -> impl Iterator<Item = Setting> {
        let names = [
            (!self.private_networks.is_empty()).then_some("private_networks"),
            self.lan.is_some().then_some("lan"),
            self.network_of.is_some().then_some("network_of"),
        ];
        names.into_iter().flatten().map(|name| Setting {
            name,
            extension: Some(Extension::PORT_FORWARD),
            since: "0.4.0",
        })
    }
}
