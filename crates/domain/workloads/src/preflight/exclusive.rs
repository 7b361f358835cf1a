//! Checks that no other instance uses the host ports and fixed addresses of an app. A stopped instance frees its ports
//! but keeps its addresses: Incus refuses to start another instance with one of those addresses.

use std::collections::BTreeSet;

use domain_fleet::facts::{ClusterInstance, Facts};
use domain_fleet::observation::{Observation, ObservedVolume, Status};
use domain_spec::app::device::address::{fixed_address, fixed_addresses};
use domain_spec::app::device::listener::{Listener, host_ports};
use domain_spec::app::device::{Device, Devices, device_path, is_passthrough, workload_path};
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Replicas, Strategy};
use domain_spec::value::issue::{Issue, Step};

use super::addresses::{Address, unique_addresses};
use crate::rollout::placement;
use crate::rollout::resize::can_keep_workload;

/// A host port or fixed address that a workload needs for itself, and the device setting that declares it.
struct ExclusiveNeed<'a> {
    device: &'a str,
    settings: &'a Device,
    setting: &'static str,
    what: Exclusive,
}

enum Exclusive {
    Port(Listener),
    Address(Address),
}

/// An instance that already uses a wanted port or address.
struct Holder<'a> {
    instance: &'a ClusterInstance,
    device: &'a str,
    is_ours: bool,
}

pub(super) fn check(
    spec: &AppSpec,
    facts: &Facts,
    observation: &Observation,
    issues: &mut Vec<Issue>,
) {
    let inherited = facts.devices_of_profiles(spec);
    check_profile_devices(spec, &inherited, issues);
    let to_come = pending_places(spec, observation);
    let members = eligible_members(spec, observation);
    // Nothing can conflict if no workload will be created, or if no member is eligible (another check reports that).
    if to_come.is_empty() || members.is_empty() {
        return;
    }
    let homes = to_come.iter();
    let homes = homes.filter_map(|place| required_member(place, spec, facts, observation));
    let homes: BTreeSet<Option<&str>> = homes.map(Some).collect();
    let needed = match spec.replicas {
        Replicas::Count(count) => usize::try_from(count).unwrap_or(usize::MAX),
        Replicas::PerNode => members.len(),
    };
    let own = wanted(&spec.workload.devices, facts).into_iter();
    let own = own.map(|wanted| (device_path(wanted.device, wanted.setting), wanted));
    // From profiles, take only host ports. `check_profile_devices` has already refused their fixed addresses.
    let is_port = |wanted: &ExclusiveNeed<'_>| matches!(wanted.what, Exclusive::Port(_));
    let inherited = wanted(&inherited, facts).into_iter().filter(is_port);
    let inherited = inherited.map(|wanted| (workload_path("profiles"), wanted));
    for (path, wanted) in own.chain(inherited) {
        let mut holders = holders(&wanted, facts, observation);
        holders.retain(|holder| !holder.is_ours);
        let is_taken = |member: &&Option<&str>| {
            let mut holders = holders.iter();
            holders.any(|holder| wanted.is_cluster_wide() || holder.member() == **member)
        };
        let free = members.len() - members.iter().filter(is_taken).count();
        let room = match homes.iter().find(is_taken) {
            Some(Some(home)) => {
                format!(
                    "The next generation must run on {home}, because the previous generation or the app's data is there."
                )
            }
            _ if free < needed => format!(
                "The workloads need {needed} members, but the port is free on only {free} of {} eligible members.",
                members.len()
            ),
            _ => continue,
        };
        issues.push(wanted.refusal(path, &holders, &room));
    }
}

/// Whether the app declares a host port or a fixed address. Ignores profiles, which only [`check`] considers.
pub fn is_exclusive(spec: &AppSpec) -> bool {
    let mut devices = spec.workload.devices.values();
    devices.any(|device| host_ports(device).is_some() || fixed_address(device).is_some())
}

/// Returns the members on which any instance uses a port or address that this app needs. Ignores the app's own surplus
/// replicas, because they stop before a new workload starts.
pub fn occupied_members(
    spec: &AppSpec,
    facts: &Facts,
    observation: &Observation,
) -> BTreeSet<String> {
    let is_surplus = |one: &ClusterInstance| {
        let mut ours = observation.workloads.iter();
        let ours = ours.find(|workload| workload.name == one.name);
        ours.is_some_and(|workload| !observation.has_place(&workload.place, spec.replicas))
    };
    let wanted = wanted(&spec.workload.devices, facts);
    let holders = wanted
        .iter()
        .flat_map(|wanted| holders(wanted, facts, observation));
    holders
        .filter(|holder| !(holder.is_ours && is_surplus(holder.instance)))
        .filter_map(|holder| holder.instance.member.clone())
        .collect()
}

fn wanted<'a>(devices: &'a Devices, facts: &Facts) -> Vec<ExclusiveNeed<'a>> {
    let of_device = |(name, device): (&'a String, &'a Device)| {
        let port = host_ports(device).map(|port| ("listen", Exclusive::Port(port)));
        let addresses = unique_addresses(device, &facts.networks).into_iter();
        let addresses = addresses.map(|(setting, one)| (setting, Exclusive::Address(one)));
        let all = port.into_iter().chain(addresses);
        all.map(move |(setting, what)| ExclusiveNeed {
            device: name,
            settings: device,
            setting,
            what,
        })
    };
    devices.iter().flat_map(of_device).collect()
}

/// Returns the instances that use the port or address. A stopped instance holds no port, unless it is one of the app's
/// own workloads, which will be restarted.
fn holders<'a>(
    wanted: &ExclusiveNeed<'_>,
    facts: &'a Facts,
    observation: &Observation,
) -> Vec<Holder<'a>> {
    let has_it = |device: &Device| match &wanted.what {
        Exclusive::Port(port) => host_ports(device).is_some_and(|taken| taken.overlaps(port)),
        Exclusive::Address(address) => {
            let mut taken = unique_addresses(device, &facts.networks).into_iter();
            taken.any(|(_, taken)| taken == *address)
        }
    };
    let is_ours = |one: &ClusterInstance| {
        let mut workloads = observation.workloads.iter();
        one.project == facts.project && workloads.any(|workload| workload.name == one.name)
    };
    let holder = |instance: &'a ClusterInstance| {
        let mut devices = instance.devices.iter();
        let (device, _) = devices.find(|(_, device)| has_it(device))?;
        Some(Holder {
            instance,
            device,
            is_ours: is_ours(instance),
        })
    };
    let counts = |holder: &Holder<'_>| match wanted.what {
        Exclusive::Port(_) => holder.is_ours || !holder.instance.is_stopped,
        Exclusive::Address(_) => true,
    };
    let holders = facts.instances.iter().filter_map(holder);
    holders.filter(counts).collect()
}

/// Refuses exclusive devices in profiles. Validation has already checked the devices that the app itself declares.
fn check_profile_devices(spec: &AppSpec, devices: &Devices, issues: &mut Vec<Issue>) {
    for (name, device) in devices {
        let what = match (host_ports(device), fixed_address(device)) {
            (Some(_), _) => "takes a port of the host",
            (None, Some(_)) => "has a fixed address",
            (None, None) if is_passthrough(device, spec.workload.kind) => "is a device of the host",
            (None, None) => continue,
        };
        let is_lone = matches!(spec.replicas, Replicas::Count(1));
        let advice = match spec.strategy() {
            Strategy::BlueGreen => {
                "The old and the new generation can't share the device during an upgrade. Set `type = \"generic-exclusive\"`, \
                 which stops the old generation first, or use other profiles."
            }
            Strategy::StopReplace if fixed_address(device).is_some() && !is_lone => {
                "Two workloads cannot have one address. Set `replicas = 1`, or use other profiles."
            }
            Strategy::StopReplace if fixed_address(device).is_some() => {
                "The provider can't pass a fixed address to the next generation if a profile sets the address. Move \
                 the device to `workload.devices`, or use other profiles."
            }
            Strategy::StopReplace => continue,
        };
        issues.push(Issue::new(
            workload_path("profiles"),
            "A profile has a device that only one instance can use",
            format!("The device {name:?} of a profile {what}. {advice}"),
        ));
    }
}

/// Returns the places that have no running, up-to-date workload.
fn pending_places(spec: &AppSpec, observation: &Observation) -> Vec<Place> {
    let declared = spec.hash();
    let runs = |place: &Place| {
        let mut workloads = observation.workloads.iter();
        workloads.any(|one| {
            one.place == *place
                && can_keep_workload(spec, &declared, observation, one)
                && one.status == Status::Running
        })
    };
    let places = observation.places(spec.replicas);
    places.filter(|place| !runs(place)).collect()
}

/// Returns the member on which the next generation of a place must start: the member with the place's data, or else the
/// member of the previous workload.
fn required_member<'a>(
    place: &Place,
    spec: &AppSpec,
    facts: &Facts,
    observation: &'a Observation,
) -> Option<&'a str> {
    let is_data = |seen: &&ObservedVolume| {
        let declared = spec.volumes.get(&seen.volume);
        let pool = declared.and_then(|declared| facts.pool_of(declared));
        seen.place == *place && pool == Some(&seen.pool)
    };
    let volumes = observation.volumes.iter().filter(is_data);
    let workloads = observation
        .workloads
        .iter()
        .filter(|one| one.place == *place);
    let data = volumes.filter_map(|seen| seen.member.as_deref());
    let before = workloads.filter_map(|one| one.member.as_deref());
    let is_open =
        |member: &&str| placement::is_eligible(observation, member, spec.placement.as_ref());
    data.chain(before).find(is_open)
}

/// Returns the members that `placement` allows. `None` stands for a standalone server.
fn eligible_members<'a>(spec: &AppSpec, observation: &'a Observation) -> BTreeSet<Option<&'a str>> {
    if observation.members.is_empty() {
        return BTreeSet::from([None]);
    }
    let members = observation.members.iter();
    members
        .filter(|member| {
            spec.placement
                .as_ref()
                .is_none_or(|placement| member.is_in(placement))
        })
        .map(|member| Some(member.name.as_str()))
        .collect()
}

impl Holder<'_> {
    fn member(&self) -> Option<&str> {
        self.instance.member.as_deref()
    }

    fn describe(&self, does: &str) -> String {
        let place = self.member().map(|member| format!(" on {member}"));
        let ClusterInstance { name, project, .. } = self.instance;
        format!(
            "{name} (project {project}){} {does}",
            place.unwrap_or_default()
        )
    }
}

impl ExclusiveNeed<'_> {
    fn is_cluster_wide(&self) -> bool {
        match &self.what {
            Exclusive::Port(_) => false,
            Exclusive::Address(address) => address.is_cluster_wide,
        }
    }

    fn refusal(&self, path: Vec<Step>, holders: &[Holder<'_>], room: &str) -> Issue {
        let all = |does: &str| {
            let told = holders.iter().map(|holder| holder.describe(does));
            told.map(|told| told + ". ").collect::<String>()
        };
        match &self.what {
            Exclusive::Port(_) => Issue::new(
                path,
                "A port of the host is not free for every workload",
                format!(
                    "{room} {}Choose another port, fewer replicas or other members, or set `bind = \"instance\"` on the proxy device.",
                    all("listens there already")
                ),
            ),
            Exclusive::Address(address) => {
                // Suggest one `incus config device set` command for all addresses. Incus refuses to change one address
                // of a NIC while another address still conflicts.
                let mut settings: Vec<&str> = fixed_addresses(self.settings)
                    .map(|(setting, _)| setting)
                    .collect();
                // Always suggest a new `hwaddr`: if the other instance is a copy, its MAC address conflicts too.
                if !settings.contains(&"hwaddr") {
                    settings.push("hwaddr");
                }
                let settings: String = settings
                    .iter()
                    .map(|setting| format!(" {setting}=…"))
                    .collect();
                let change = holders.first().map(|holder| {
                    let (name, device) = (&holder.instance.name, holder.device);
                    format!(" (`incus config device set {name} {device}{settings}`)")
                });
                Issue::new(
                    path,
                    "Another instance has the fixed address",
                    format!(
                        "{}Incus doesn't start an instance while another instance has the same address, even if that instance is stopped. Nothing was stopped. \
                         Give the other instance a new address{} or delete it, or choose another address here.",
                        all(&format!("has {}, too", address.value)),
                        change.unwrap_or_default()
                    ),
                )
            }
        }
    }
}
