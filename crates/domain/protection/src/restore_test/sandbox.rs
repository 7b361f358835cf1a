//! Renders the workloads of a restore test, which runs copies of apps on the data of a backup. The copies must not
//! change or reach anything outside the test.
//!
//! A copy has the app's secrets, and would send its mails and run its jobs a second time. So it gets a bridge without
//! an uplink, read-only mounts, no host devices and no service.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::facts::Facts;
use domain_fleet::helper::Helper;
use domain_fleet::site::Site;
use domain_fleet::store::record::Record as _;
use domain_fleet::store::scratch::Scratch;
use domain_fleet::volume_copy::Role;
use domain_spec::app::device::{devices_of_profiles, join_source, split_source};
use domain_spec::app::keys::EVACUATE;
use domain_spec::app::mount::is_within;
use domain_spec::app::oci::raw_lxc;
use domain_spec::app::place::Place;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::{AppSpec, Extension, KEY_PREFIX, Replicas, key};
use domain_spec::bridge_name;
use domain_spec::hook::Mark;
use domain_spec::service::stable_hash;
use domain_workloads::render::root::is_root;
use domain_workloads::render::{RenderContext, Rendered, RootPool, Target, render, root_disk};
use domain_workloads::rollout::step::AttachedVolume;
use domain_workloads::stack::apps::StackApp;
use domain_workloads::stack::hosts::{self, Names};

use super::TestPlan;
use crate::backup::restic;

pub(super) const MAX_APPS: usize = 200;
const FIRST_APP_HOST: u8 = 10;
/// The folders of the host with devices and sockets, which a read-only mount doesn't protect.
const HOST_INTERFACES: [&str; 6] = [
    "/dev",
    "/proc",
    "/run",
    "/sys",
    "/var/run",
    "/var/lib/incus",
];
/// The prefixes of config keys that would give a copy a device or a network of the host, or let it act on its own, such
/// as by autostart or scheduled snapshots.
const DROPPED_KEYS: [&str; 6] = [
    "boot.",
    "nvidia.",
    "oci.dns.",
    "raw.qemu",
    "snapshots.",
    "volatile.",
];
const DROPPED_LXC_KEYS: [&str; 6] = [
    "lxc.cgroup",
    "lxc.hook",
    "lxc.include",
    "lxc.mount",
    "lxc.namespace",
    "lxc.net",
];

type Config = BTreeMap<String, String>;

pub struct Sandbox<'a> {
    pub plan: &'a TestPlan,
    pub site: &'a Site,
}

/// The copy of one app.
pub struct TestApp {
    pub app: String,
    pub instance: String,
    pub address: Ipv4Addr,
    /// The spec from which the instance is rendered.
    pub spec: AppSpec,
    pub context: RenderContext,
    pub rendered: Rendered,
    /// The pool and the name of the temporary volume that is its root disk, if the app keeps one.
    pub root_disk: Option<(String, String)>,
    /// The path of its hosts file, if it is in a stack.
    pub hosts_path: Option<&'static str>,
}

impl Sandbox<'_> {
    /// Returns an address on the test's bridge, in a range that RFC 2544 reserves for tests. With `auto`, Incus would
    /// probe the LAN for a free subnet.
    fn address(&self, host: u8) -> Ipv4Addr {
        Ipv4Addr::new(
            198,
            19,
            stable_hash(&self.plan.copy.id).to_be_bytes()[0],
            host,
        )
    }

    fn bridge(&self) -> String {
        bridge_name::of(&format!(
            "{}/{}",
            self.site.facts.project,
            Scratch::profile_name(&self.plan.copy.id)
        ))
    }

    /// Returns the range of addresses that the bridge's ACL lets a copy reach. It leaves out the member.
    pub fn peers(&self) -> String {
        format!("{}-{}", self.address(2), self.address(254))
    }

    pub fn bridge_config(&self) -> Config {
        config([
            ("ipv4.address", &format!("{}/24", self.address(1))),
            (
                "ipv4.dhcp.ranges",
                &format!("{}-{}", self.address(240), self.address(250)),
            ),
            ("security.acls", &self.bridge()),
            ("ipv4.nat", "false"),
            ("ipv4.routing", "false"),
            // With `br_netfilter`, the firewall rule that Incus adds to block routing would also reject packets between
            // the copies.
            ("ipv4.firewall", "false"),
            ("ipv6.address", "none"),
            // Without this, dnsmasq would forward queries to the LAN.
            ("raw.dnsmasq", "no-resolv"),
        ])
    }

    /// Returns a NIC on the test's bridge.
    pub fn nic(&self) -> Config {
        config([
            ("type", "nic"),
            ("name", "eth0"),
            ("network", &self.bridge()),
        ])
    }

    fn specs(&self) -> impl Iterator<Item = (u8, AppSpec)> {
        (FIRST_APP_HOST..).zip(
            self.site
                .apps
                .iter()
                .filter_map(|(app, _)| self.plan.restore.spec(app, self.site)),
        )
    }

    /// Returns the host names of the stack, with the addresses of the copies.
    pub fn names(&self) -> Names {
        let parts = self
            .specs()
            .filter_map(|(host, spec)| Some((self.address(host), StackApp::of(&spec)?)));
        parts
            .flat_map(|(address, part)| {
                Vec::from_iter(part.names().map(|name| (name.to_owned(), address)))
            })
            .collect()
    }

    /// Returns the copies in the order in which their apps were created.
    pub fn apps(&self) -> Vec<TestApp> {
        self.specs()
            .map(|(host, spec)| self.app(host, spec))
            .collect()
    }

    fn app(&self, host: u8, live: AppSpec) -> TestApp {
        let (site, copy, address) = (self.site, &self.plan.copy, self.address(host));
        let mut spec = AppSpec {
            name: format!("homelab-test-{}-{host}", copy.id),
            ..isolated(&live, &site.facts)
        };
        let nic = self
            .nic()
            .into_iter()
            .chain([("ipv4.address".to_owned(), address.to_string())]);
        spec.workload
            .devices
            .insert("eth0".to_owned(), nic.collect());
        let mut target = Target::new(&spec, &site.facts);
        target.ipv4_only_bridges.insert(self.bridge());
        let pool = restic::root_pool(site).unwrap_or(&site.facts.storage_pool);
        let context = RenderContext {
            secrets: site
                .fleet
                .apps
                .get(&live.name)
                .and_then(|record| record.secrets_of(&live))
                .cloned()
                .unwrap_or_default(),
            root_disk: root_disk(&spec, &BTreeMap::new(), RootPool::Default(pool)),
            stack: site.stack(&self.plan.unit).cloned(),
            target,
            ..RenderContext::default()
        };
        let own = copy
            .volumes
            .iter()
            .filter(|source| source.keys.get(key::APP) == Some(&live.name));
        let attached = own.filter_map(|source| {
            let volume = source
                .keys
                .get(key::VOLUME)
                .filter(|volume| live.volumes.contains_key(*volume))?;
            Some(AttachedVolume {
                volume: volume.clone(),
                source: source.name.clone(),
                pool: source.pool.clone(),
                owner_change: None,
            })
        });
        let mut rendered = render(
            &spec,
            &Place::FIRST,
            0,
            &Vec::from_iter(attached),
            None,
            &context,
        );
        let copies_files = spec.image.is_oci() && context.target.has(Extension::INITIAL_COPY);
        rendered
            .devices
            .retain(|_, device| self.confine_disk(device, copies_files));
        rendered
            .config
            .retain(|key, _| !key.starts_with(KEY_PREFIX));
        // The container that checks the copies is in no stack. Nothing else is on their bridge.
        if let Some(lines) = rendered.config.get_mut(raw_lxc::KEY) {
            *lines = Mark::PORTS.replace(lines, None);
        }
        rendered.config.extend(config([
            (Scratch::KEY, &copy.id),
            ("boot.autostart", "false"),
            (EVACUATE, "force-stop"),
        ]));
        rendered.description = Helper::RestoreTest.description(&live.name);
        let disk = live.volume_name(&Place::FIRST, ROOT_DISK);
        let disk = copy
            .volumes
            .iter()
            .position(|source| source.name == disk && live.keeps_root_disk());
        TestApp {
            root_disk: disk.map(|index| {
                (
                    copy.volumes[index].pool.clone(),
                    copy.name(Role::Scratch, index),
                )
            }),
            instance: spec.workload_name(&Place::FIRST, 0),
            hosts_path: live.stack.is_some().then(|| hosts::path(&spec)),
            app: live.name,
            address,
            spec,
            context,
            rendered,
        }
    }

    /// Points a disk at its temporary volume, or else makes it read-only. Returns false if the copy must not have it.
    fn confine_disk(&self, device: &mut Config, copies_files: bool) -> bool {
        let (copy, source) = (
            &self.plan.copy,
            device.get("source").cloned().unwrap_or_default(),
        );
        if is_root(device)
            || ["", "tmpfs:", "cloud-init:config", "agent:config"].contains(&source.as_str())
        {
            return true;
        }
        let (volume, subpath) = split_source(&source);
        if let Some(index) = copy
            .volumes
            .iter()
            .position(|one| one.name == volume && device.get("pool") == Some(&one.pool))
        {
            device.insert(
                "source".to_owned(),
                join_source(&copy.name(Role::Scratch, index), subpath),
            );
            if copies_files
                && subpath.is_none()
                && self.plan.restore.origin(&source).is_none()
                && !device.contains_key("readonly")
            {
                device.insert("initial.copy".to_owned(), "true".to_owned());
            }
            return true;
        }
        device.insert("readonly".to_owned(), "true".to_owned());
        // Drop `recursive`, because Incus can't make the mounts below a folder read-only.
        device.remove("recursive");
        let is_interface = HOST_INTERFACES.iter().any(|top| is_within(&source, top))
            || source.ends_with(".sock")
            || source.ends_with(".socket");
        device.contains_key("path") && !is_interface
    }
}

/// Returns the spec with the settings of its profiles inlined, and with disks as its only devices.
fn isolated(live: &AppSpec, facts: &Facts) -> AppSpec {
    let mut spec = AppSpec {
        replicas: Replicas::Count(1),
        placement: None,
        service: None,
        has_own_bridge: false,
        is_isolated: false,
        networking: Default::default(),
        live_migration: false,
        ..live.clone()
    };
    // Make NAS shares read-only here. A share is not an Incus device, so `confine_disk` never sees it.
    for mount in spec.mounts.values_mut() {
        mount.read_only |= mount.source.share().is_some();
    }
    let workload = &mut spec.workload;
    workload.profiles = Some(Vec::new());
    workload
        .devices
        .extend(devices_of_profiles(live, &facts.profiles));
    workload
        .devices
        .retain(|_, device| device.get("type").is_some_and(|kind| kind == "disk"));
    workload.config = Target::new(live, facts).profile_config;
    workload.config.extend(live.workload.config.clone());
    workload
        .config
        .retain(|key, _| DROPPED_KEYS.iter().all(|prefix| !key.starts_with(prefix)));
    if let Some(text) = workload.config.get_mut(raw_lxc::KEY) {
        let is_kept = |line: &&str| {
            DROPPED_LXC_KEYS
                .iter()
                .all(|prefix| !line.trim_start().starts_with(prefix))
        };
        *text = Vec::from_iter(text.lines().filter(is_kept)).join("\n");
    }
    spec
}

fn config<const N: usize>(pairs: [(&str, &str); N]) -> Config {
    pairs
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

#[cfg(test)]
mod tests {
    use domain_spec::app::AppType;

    use super::*;

    #[test]
    fn a_copy_mounts_its_shares_read_only() {
        let image = "postgres:17".parse().expect("a reference");
        let live = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
        let copy = isolated(&live.with_share(), &Facts::default());
        assert!(copy.mounts["media"].read_only);
    }
}
