//! Renders a workload's network settings: the overrides for the cards (NICs) of its profiles, its DNS resolver, and
//! `network_of`, with which it shares another app's network namespace.

use std::collections::BTreeSet;

use domain_fleet::observation::Link;
use domain_fleet::observation::attachment::Attachment;
use domain_spec::app::device::Devices;
use domain_spec::app::networking::STACK_INTERFACE;
use domain_spec::app::oci::raw_lxc;
use domain_spec::app::{AppSpec, AppType, Kind, key};
use domain_spec::hook::{Event, Hook, Script};

use super::{Rendered, Target, autostart, hosts};
use crate::networking::{docker, hairpin, ports};

/// The `raw.lxc` lines of an app with `network_of`. Only the app that owns the network namespace may mount its sysfs,
/// set its sysctls and run DHCP. An empty value clears what Incus has set.
const WITHOUT_OWN_NETWORK: &str =
    "lxc.mount.auto =\nlxc.mount.auto = proc:rw\nlxc.sysctl =\nlxc.hook.start-host =";

fn cards(rendered: &Rendered, target: &Target) -> Devices {
    let mut all = target.profile_devices.clone();
    all.extend(rendered.devices.clone());
    all.retain(|_, device| device.get("type").is_some_and(|kind| kind == "nic"));
    all
}

/// Returns the networks of the cards that may be on a bridge.
fn networks(rendered: &Rendered, target: &Target) -> BTreeSet<String> {
    let cards = cards(rendered, target).into_iter();
    cards
        .filter_map(|(name, card)| Some(Link::of(&name, &card)?.network))
        .collect()
}

fn has_hooks(spec: &AppSpec, target: &Target) -> bool {
    !target.forbids_low_level && spec.workload.kind != Kind::Vm && spec.r#type != AppType::Agent
}

/// Removes the profiles' cards from an app with `lan` or `network_of`. An app on the LAN keeps one of them, to reach
/// the other apps of its stack.
pub(super) fn replace_profile_cards(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    if spec.networking.lan.is_none() && spec.networking.network_of.is_none() {
        return;
    }
    let mut keeps_one = spec.has_profile_card();
    for (name, mut card) in cards(rendered, target)
        .into_iter()
        .filter(|(name, _)| target.profile_devices.contains_key(name))
    {
        if keeps_one
            && Link::of(&name, &card)
                .is_some_and(|link| target.dhcp_bridges.contains(&link.network))
        {
            let settings = [
                ("name", STACK_INTERFACE),
                ("ipv4.gateway", "none"),
                ("ipv6.gateway", "none"),
            ];
            card.extend(settings.map(|(key, value)| (key.to_owned(), value.to_owned())));
            keeps_one = false;
        } else {
            card = [("type".to_owned(), "none".to_owned())].into();
        }
        rendered.devices.insert(name, card);
    }
}

pub(super) fn render(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    if !has_hooks(spec, target) {
        return;
    }
    if let Some(app) = &spec.networking.network_of {
        let lines = format!("{WITHOUT_OWN_NETWORK}\n{}", rendered.raw_lxc(target));
        let attachment = Attachment {
            app: app.clone(),
            ..Attachment::default()
        };
        rendered
            .config
            .extend([(raw_lxc::KEY.to_owned(), lines), attachment.encode()]);
        rendered.config.extend(autostart::keys(spec));
        // When the member shuts down, Incus stops the highest priority first.
        rendered
            .config
            .entry("boot.stop.priority".to_owned())
            .or_insert("100".to_owned());
    }
    let bridges = &networks(rendered, target) & &target.dhcp_bridges;
    let resolver = (spec.image.is_oci() && hosts::is_managed(spec, target)).then(|| {
        Hook::new(Event::StartHost)
            .run(Script::ENTER_NETWORK_FOLDER)
            .run(Script::OWN_RESOLVER)
    });
    for hook in hairpin::hook(&bridges).into_iter().chain(resolver) {
        rendered.append_raw_lxc(target, &hook.to_string());
    }
}

/// Adds the hook that opens Docker's firewall. Call it once the workload has all its cards.
pub(super) fn open_docker(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    let networks = networks(rendered, target);
    if has_hooks(spec, target) && !networks.is_empty() {
        let hook = docker::opening(&networks, &target.dhcp_bridges);
        rendered.append_raw_lxc(target, &hook.to_string());
    }
}

/// Makes the unpublished ports private. Call it once the workload has all its cards.
pub(super) fn close_ports(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    let (stack, reaches_all) = (spec.stack.as_deref(), spec.networking.reaches_all_ports);
    if reaches_all {
        let key = key::REACHES_ALL_PORTS.to_owned();
        rendered.config.insert(key, "true".to_owned());
    }
    let cards = cards(rendered, target);
    let links = |devices| ports::closed_links(devices, &target.dhcp_bridges);
    let bridges = |devices| BTreeSet::from_iter(links(devices).map(|link| link.network));
    let closed = bridges(&cards);
    if has_hooks(spec, target) && !closed.is_empty() {
        let group = ports::group(&target.project, stack, reaches_all);
        let declared = &bridges(&target.profile_devices) | &bridges(&spec.workload.devices);
        let hook = target
            .port_rules
            .clone()
            .hook_of_container(&closed, declared, group);
        rendered.append_raw_lxc(target, &hook.to_string());
    }
}
