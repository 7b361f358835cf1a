//! Builds the `/etc/hosts` of an OCI container, which maps the container's host name to the container's address.
//!
//! Incus's default file maps the name to 127.0.1.1, so a program that listens on `$HOSTNAME` would be unreachable.

use std::net::Ipv4Addr;

use domain_spec::app::device::Devices;
use domain_spec::app::networking::{Lan, Networking};
use domain_spec::app::oci::{Config, ProcessModel};
use domain_spec::app::{AppSpec, HOST_GATEWAY, Owner};

use crate::render::{File, Rendered, Target};
use crate::stack::hosts;

const STANDARD_LINES: &str = "127.0.0.1 localhost
::1 localhost ip6-localhost ip6-loopback
fe00::0 ip6-localnet
ff00::0 ip6-mcastprefix
ff02::1 ip6-allnodes
ff02::2 ip6-allrouters
";

/// Whether the app's new workloads get our `/etc/hosts` instead of Incus's.
pub fn is_managed(spec: &AppSpec, target: &Target) -> bool {
    spec.image.process_model == ProcessModel::Docker && !target.forbids_low_level
}

/// Sets up the hosts file that lists the names of other apps: stores its path in a config key, and mounts it in an OCI
/// container.
pub(super) fn mount(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    if spec.has_host_names() {
        rendered
            .config
            .insert(hosts::KEY.to_owned(), hosts::path(spec).to_owned());
        if spec.image.is_oci() {
            rendered.append_raw_lxc(target, hosts::OCI_MOUNT);
        }
    }
}

/// Whether [`file`] needs the address of the member.
pub fn names_member(spec: &AppSpec) -> bool {
    spec.workload
        .process
        .extra_hosts
        .values()
        .any(|address| address == HOST_GATEWAY)
}

/// Returns the file for an instance with this expanded config and these devices. A stack appends its names later.
///
/// `host-gateway` becomes `member`, the address on which the member forwards. Unlike in Docker, no published port
/// answers at the address of the bridge.
pub fn file(
    spec: &AppSpec,
    target: &Target,
    instance: &str,
    config: &Config,
    devices: &Devices,
    member: Option<Ipv4Addr>,
) -> File {
    let nics = || {
        devices
            .values()
            .filter(|device| device.get("type").is_some_and(|kind| kind == "nic"))
    };
    let fixed = nics().find_map(|nic| nic.get("ipv4.address")?.split('/').next()?.parse().ok());
    let mut bridges = nics().filter_map(|nic| nic.get("network").or(nic.get("parent")));
    let declared = spec.hostname();
    let is_in_dns = declared.is_none()
        && !config.contains_key("oci.dns.nameservers")
        && bridges.any(|bridge| target.dhcp_bridges.contains(bridge));
    // A DHCP address is unknown before the start. Fall back to 0.0.0.0, which a program can at least listen on and
    // connect to.
    let address = match &spec.networking {
        networking if !networking.adds_cards() && networking.network_of.is_none() => {
            fixed.or((!is_in_dns).then_some(Ipv4Addr::UNSPECIFIED))
        }
        Networking {
            lan: Some(Lan {
                address: Some(own), ..
            }),
            ..
        } if !spec.has_host_names() => Some(own.addr()),
        // Only 0.0.0.0 covers several NICs.
        _ => Some(Ipv4Addr::UNSPECIFIED),
    };
    let name = declared.unwrap_or(instance);
    let own_line = address.map(|address| match name.split_once('.') {
        Some((short, _)) => format!("{address} {name} {short}\n"),
        None => format!("{address} {name}\n"),
    });
    let extra_lines = spec
        .workload
        .process
        .extra_hosts
        .iter()
        .filter_map(|(name, address)| match address.as_str() {
            HOST_GATEWAY => member.map(|member| format!("{member} {name}\n")),
            address => Some(format!("{address} {name}\n")),
        });
    File {
        path: hosts::path(spec).to_owned(),
        mode: 0o644,
        owner: Owner::ROOT,
        content: format!(
            "{STANDARD_LINES}{}",
            String::from_iter(own_line.into_iter().chain(extra_lines))
        )
        .into(),
    }
}
