//! Converts a `homelab_app` configuration or state to the domain's [`Declared`], which validates and normalises it.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::data::renames::Layout;
use domain_spec::agent::receiver::DeclaredReceiver;
use domain_spec::agent::window::DeclaredWindow;
use domain_spec::agent::{AgentSettings, DeclaredAgentSettings};
use domain_spec::app::declared::{
    Declared, DeclaredAlloy, DeclaredCheck, DeclaredDestination, DeclaredExec, DeclaredFile,
    DeclaredHealth, DeclaredHeartbeatFile, DeclaredHttp, DeclaredImage, DeclaredLan,
    DeclaredLanNetwork, DeclaredMount, DeclaredNetworking, DeclaredPlacement, DeclaredReload,
    DeclaredService, DeclaredTcp, DeclaredTmpfs, DeclaredVolume, DeclaredWorkload,
};
use domain_spec::app::noun::Noun;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::secret::{Secret, SecretMap, Secrets};
use domain_spec::value::given::Given;
use tfplugin::Value;

use crate::given::{flag, given, list, text, texts, whole};
use crate::resources::share::share;

pub(in crate::resources) fn declared(object: &Value) -> Declared {
    Declared {
        noun: Noun::App,
        name: text(object.attr("name")),
        r#type: text(object.attr("type")),
        replicas: text(object.attr("replicas")),
        image: given(object.attr("image"), |image| DeclaredImage {
            reference: text(image.attr("reference")),
            server: text(image.attr("server")),
            protocol: text(image.attr("protocol")),
            alias: text(image.attr("alias")),
            fingerprint: text(image.attr("fingerprint")),
            file: text(image.attr("file")),
            url: text(image.attr("url")),
            checksum: text(image.attr("checksum")),
            track: text(image.attr("track")),
            min_age: text(image.attr("min_age")),
        }),
        workload: given(object.attr("workload"), workload),
        health: given(object.attr("health"), |health| DeclaredHealth {
            check: given(health.attr("check"), check),
            min_healthy_time: text(health.attr("min_healthy_time")),
            healthy_deadline: text(health.attr("healthy_deadline")),
            interval: text(health.attr("interval")),
            on_failure: text(health.attr("on_failure")),
            address: text(health.attr("address")),
        }),
        service: given(object.attr("service"), |service| DeclaredService {
            ports: given(service.attr("ports"), list),
            address: text(service.attr("address")),
            drain: text(service.attr("drain")),
        }),
        volumes: given(object.attr("volumes"), |volumes| read_map(volumes, volume)),
        placement: given(object.attr("placement"), |placement| DeclaredPlacement {
            group: text(placement.attr("group")),
            member: text(placement.attr("member")),
            allow_stop: flag(placement.attr("allow_stop")),
        }),
        root_disk: super::root_disk::declared(object),
        live_migration: flag(object.attr("live_migration")),
        secrets: given(object.attr("secrets_wo"), names),
        secrets_version: whole(object.attr("secrets_wo_version")),
        node_secrets: given(object.attr("node_secrets_wo"), |machines| {
            read_map(machines, names)
        }),
        node_secrets_version: whole(object.attr("node_secrets_wo_version")),
        multiline_secrets: multiline_secrets(object),
        alloy: given(object.attr("alloy"), |alloy| DeclaredAlloy {
            destinations: given(alloy.attr("destinations"), |destinations| {
                read_map(destinations, destination)
            }),
        }),
        primary: text(object.attr("primary")),
        socket: text(object.attr("socket")),
        agent_settings: declared_agent_settings(object),

        files: given(object.attr("files"), |files| read_map(files, file)),
        mounts: given(object.attr("mounts"), |mounts| read_map(mounts, mount)),
        stack: text(object.attr("stack")),
        aliases: given(object.attr("aliases"), list),
        networking: networking(object),
        protection: crate::resources::protection::declared(object),
    }
}

fn networking(object: &Value) -> DeclaredNetworking {
    DeclaredNetworking {
        private_networks: given(object.attr("private_networks"), list),
        private_aliases: given(object.attr("private_aliases"), |all| read_map(all, list)),
        network_of: text(object.attr("network_of")),
        lan: given(object.attr("lan"), |lan| DeclaredLan {
            address: text(lan.attr("address")),
            gateway: text(lan.attr("gateway")),
            dns: given(lan.attr("dns"), list),
            network: given(lan.attr("network"), |network| DeclaredLanNetwork {
                cidr: text(network.attr("cidr")),
                gateway: text(network.attr("gateway")),
                dns: given(network.attr("dns"), list),
            }),
            ipv6_address: text(lan.attr("ipv6_address")),
            mac: text(lan.attr("mac")),
            parent: text(lan.attr("parent")),
            ports: given(lan.attr("ports"), list),
        }),
    }
}

fn declared_agent_settings(object: &Value) -> DeclaredAgentSettings {
    DeclaredAgentSettings {
        rebalance: flag(object.attr("rebalance")),
        joiner_certificate: text(object.attr("joiner_certificate")),
        joiner_key: given(object.attr("joiner_key_wo"), |_| ()),
        joiner_key_version: whole(object.attr("joiner_key_wo_version")),
        discover: flag(object.attr("discover")),
        maintenance: given(object.attr("maintenance"), |window| DeclaredWindow {
            days: given(window.attr("days"), list),
            from: text(window.attr("from")),
            to: text(window.attr("to")),
            timezone: text(window.attr("timezone")),
        }),
        reboot_members: flag(object.attr("reboot_members")),
        notify: given(object.attr("notify_wo"), declared_receiver),
        notify_version: whole(object.attr("notify_wo_version")),
        status_page: given(object.attr("status_page"), |page| whole(page.attr("port"))),
        status_hosts: given(object.attr("status_page").attr("hosts"), list),
        image_check_interval: text(object.attr("image_check_interval")),
    }
}

pub(super) fn declared_receiver(notify: &Value) -> DeclaredReceiver {
    let secret = |name| {
        given(notify.attr(name), |value| {
            Secret::new(value.as_str().unwrap_or_default())
        })
    };
    DeclaredReceiver {
        url: secret("url"),
        format: text(notify.attr("format")),
        token: secret("token"),
        heartbeat_url: secret("heartbeat_url"),
    }
}

pub(crate) fn agent_settings_with_secrets(config: &Value) -> AgentSettings {
    agent_settings(config)
        .with_joiner_key(config.attr("joiner_key_wo").as_str())
        .with_receiver(declared_receiver(config.attr("notify_wo")).read(&mut Vec::new()))
}

/// Returns the settings of an agent app whose configuration is valid and known.
pub(super) fn agent_settings(object: &Value) -> AgentSettings {
    declared_agent_settings(object)
        .read(&mut Vec::new())
        .unwrap_or_default()
}

/// Reads the elements of a known map. Skips null elements, so that `var.keep ? { … } : null` can omit one.
pub(in crate::resources) fn read_map<T>(
    map: &Value,
    read: fn(&Value) -> T,
) -> BTreeMap<String, Given<T>> {
    let elements = map.as_map().into_iter().flatten();
    let set = elements.filter(|(_, value)| !value.is_null());
    set.map(|(key, value)| (key.clone(), given(value, read)))
        .collect()
}

/// Returns the names in a map of secrets, without the secret values.
fn names(map: &Value) -> BTreeSet<String> {
    let keys = map.as_map().into_iter().flatten();
    keys.map(|(key, _)| key.clone()).collect()
}

/// Returns the secrets with their values. The values must never reach the state or a log.
pub(in crate::resources) fn secrets(config: &Value) -> Secrets {
    let machines = config.attr("node_secrets_wo").as_map();
    let of_machine = |(machine, map): (&String, &Value)| (machine.clone(), read_secrets(map));
    Secrets {
        shared: read_secrets(config.attr("secrets_wo")),
        machines: machines.into_iter().flatten().map(of_machine).collect(),
    }
}

fn read_secrets(map: &Value) -> SecretMap {
    let secret = |(name, value): (&String, &Value)| {
        let value = value.as_str()?;
        Some((name.clone(), Secret::new(value)))
    };
    map.as_map()
        .into_iter()
        .flatten()
        .filter_map(secret)
        .collect()
}

/// Returns the machine and name of each secret that contains a line break or NUL, and so can't be an environment
/// variable. Validation learns nothing else about secret values.
fn multiline_secrets(config: &Value) -> BTreeSet<(Option<String>, String)> {
    let Secrets { shared, machines } = secrets(config);
    let of_machines = machines
        .into_iter()
        .map(|(machine, named)| (Some(machine), named));
    let all = core::iter::once((None, shared)).chain(of_machines);
    let has_many = |secret: &Secret| secret.expose().contains(['\n', '\r', '\0']);
    all.flat_map(|(machine, named)| {
        let long = named.into_iter().filter(|(_, secret)| has_many(secret));
        let long: Vec<_> = long.map(|(name, _)| (machine.clone(), name)).collect();
        long
    })
    .collect()
}

fn volume(volume: &Value) -> DeclaredVolume {
    DeclaredVolume {
        class: text(volume.attr("class")),
        pool: text(volume.attr("pool")),
        path: text(volume.attr("path")),
        size: text(volume.attr("size")),
        owner: text(volume.attr("owner")),
        from_stack: text(volume.attr("from_stack")),
        subpath: text(volume.attr("subpath")),
        read_only: flag(volume.attr("read_only")),
    }
}

fn file(file: &Value) -> DeclaredFile {
    DeclaredFile {
        content: text(file.attr("content")),
        content_base64: text(file.attr("content_base64")),
        secret: text(file.attr("secret")),
        mode: text(file.attr("mode")),
        owner: text(file.attr("owner")),
        write_once: flag(file.attr("write_once")),
        reload: given(file.attr("reload"), |reload| DeclaredReload {
            signal: text(reload.attr("signal")),
            command: given(reload.attr("command"), list),
        }),
    }
}

fn mount(mount: &Value) -> DeclaredMount {
    DeclaredMount {
        source: text(mount.attr("source")),
        nfs: given(mount.attr("nfs"), |nfs| share(nfs, "export")),
        smb: given(mount.attr("smb"), |smb| share(smb, "share")),
        path: text(mount.attr("path")),
        owner: text(mount.attr("owner")),
        read_only: flag(mount.attr("read_only")),
        shift: flag(mount.attr("shift")),
        same_everywhere: flag(mount.attr("same_everywhere")),
    }
}

fn tmpfs(tmpfs: &Value) -> DeclaredTmpfs {
    DeclaredTmpfs {
        size: text(tmpfs.attr("size")),
    }
}

fn destination(destination: &Value) -> DeclaredDestination {
    DeclaredDestination {
        loki_url: text(destination.attr("loki_url")),
        prometheus_url: text(destination.attr("prometheus_url")),
        username: text(destination.attr("username")),
        password_secret: text(destination.attr("password_secret")),
    }
}

fn workload(workload: &Value) -> DeclaredWorkload {
    DeclaredWorkload {
        kind: text(workload.attr("kind")),
        config: given(workload.attr("config"), texts),
        devices: given(workload.attr("devices"), |devices| read_map(devices, texts)),
        devices_everywhere: given(workload.attr("devices_everywhere"), list),
        profiles: given(workload.attr("profiles"), list),
        environment: given(workload.attr("environment"), texts),
        entrypoint: given(workload.attr("entrypoint"), list),
        command: given(workload.attr("command"), list),
        user: text(workload.attr("user")),
        working_dir: text(workload.attr("working_dir")),
        stop_signal: text(workload.attr("stop_signal")),
        init: flag(workload.attr("init")),
        hostname: text(workload.attr("hostname")),
        logs: text(workload.attr("logs")),
        stop_grace_period: text(workload.attr("stop_grace_period")),
        shm_size: text(workload.attr("shm_size")),
        tmpfs: given(workload.attr("tmpfs"), |all| read_map(all, tmpfs)),
    }
}

fn check(check: &Value) -> DeclaredCheck {
    DeclaredCheck {
        running: given(check.attr("running"), |_| ()),
        image: given(check.attr("image"), |_| ()),
        exec: given(check.attr("exec"), |exec| DeclaredExec {
            command: given(exec.attr("command"), list),
            timeout: text(exec.attr("timeout")),
        }),
        http: given(check.attr("http"), |http| DeclaredHttp {
            port: whole(http.attr("port")),
            path: text(http.attr("path")),
        }),
        tcp: given(check.attr("tcp"), |tcp| DeclaredTcp {
            port: whole(tcp.attr("port")),
        }),
        heartbeat_file: given(check.attr("heartbeat_file"), |file| DeclaredHeartbeatFile {
            path: text(file.attr("path")),
        }),
    }
}

/// Reads the object directly, because other values of a declaration are often unknown. `None` if one of these is.
pub(in crate::resources) fn layout(object: &Value) -> Option<Layout> {
    let text = |value: &Value| (!value.is_unknown()).then(|| value.as_str().map(str::to_owned));
    let volumes = Some(object.attr("volumes")).filter(|volumes| !volumes.is_unknown())?;
    let volume = |(key, volume): (&String, &Value)| {
        Some((
            key.clone(),
            (
                text(volume.attr("path"))??,
                text(volume.attr("from_stack"))?,
            ),
        ))
    };
    let keeps_disk = object.attr(ROOT_DISK).attr("keep").as_bool() == Some(true);
    let disk = keeps_disk.then(|| (ROOT_DISK.to_owned(), ("/".to_owned(), None)));
    Some(Layout {
        app: text(object.attr("name"))??,
        stack: text(object.attr("stack"))?,
        has_one_replica: object
            .attr("replicas")
            .as_str()
            .is_none_or(|count| count == "1"),
        volumes: volumes
            .as_map()
            .into_iter()
            .flatten()
            .map(volume)
            .chain(disk.map(Some))
            .collect::<Option<_>>()?,
    })
}
