//! Finds the settings of an app that make an automatic failover unsafe. Such a failover relies on a network lease: when
//! the lease ends, the member drops the old workload's packets. That works only for a container's bridged NICs, so the
//! workload must have no other path to a client or to shared data.

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::observation::marks::MAC_FILTERING;
use domain_fleet::unit::Unit;
use domain_spec::app::declared::Declared;
use domain_spec::app::device::{device_path, devices_of_profiles, is_true};
use domain_spec::app::{AppSpec, Kind, VolumeClass};
use domain_spec::protection::declared::at;
use domain_spec::value::issue::{Issue, Step, element};
use domain_workloads::rollout::relocation::ties;

/// A property that prevents the failover, such as "has the proxy device web", and a text with the reason and the
/// remedy.
type Obstacle = (String, &'static str);

pub(super) fn check_project(unit: &Unit, facts: &Facts) -> Option<Issue> {
    facts.forbids_low_level().then(|| {
        Issue::new(
            at("standby", "failover"),
            format!("The project {:?} forbids raw.lxc", facts.project),
            format!(
                "The automatic failover of {unit} needs a start hook in `raw.lxc`. Run `incus project set {} \
                 restricted.containers.lowlevel=allow`, or remove `standby.failover`.",
                facts.project
            ),
        )
    })
}

/// Returns an issue for each setting that prevents an automatic failover of `spec`, with the path of its attribute.
pub(super) fn check_app(spec: &AppSpec, facts: &Facts) -> Vec<Issue> {
    let mut found: Vec<(Vec<Step>, Obstacle)> = Vec::new();
    if spec.workload.kind == Kind::Vm {
        let help = "A member can cut off only containers. Run the app in a container.";
        found.push((
            at("workload", "kind"),
            ("is a virtual machine".to_owned(), help),
        ));
    }
    if spec.service.is_some() && spec.address().is_none() {
        found.push(service_without_address());
    }
    for (name, _) in spec.mounts.iter().filter(|(_, mount)| !mount.read_only) {
        let help = "The old workload could still write to that folder. Set `read_only = true`, or keep the data in `volumes`.";
        found.push((
            element("mounts", name),
            (format!("has the writable mount {name}"), help),
        ));
    }
    for (name, volume) in &spec.volumes {
        if volume.class == VolumeClass::Replicated {
            let help = "The old workload could still write to the shared pool. Use a local volume.";
            found.push((
                element("volumes", name),
                (format!("has the replicated volume {name}"), help),
            ));
        }
    }
    // Remove the reported mounts and devices from a copy of the spec, so that `ties` doesn't report them again.
    let mut rest = spec.clone();
    rest.mounts.retain(|_, mount| mount.read_only);
    for (name, device) in &spec.workload.devices {
        if let Some(obstacle) = check_device(name, device, facts) {
            found.push((device_path(name, "type"), obstacle));
            rest.workload.devices.remove(name);
        }
    }
    for (name, device) in &devices_of_profiles(spec, &facts.profiles) {
        let obstacle = check_device(&format!("{name} of a profile"), device, facts);
        found.extend(obstacle.map(|obstacle| (at("workload", "profiles"), obstacle)));
    }
    for tie in ties(&rest) {
        let help = "Another member may not have it. Remove it, set `same_everywhere = true` on a folder that all members share, or list the device in `workload.devices_everywhere`.";
        found.push((Vec::new(), (format!("uses {tie}"), help)));
    }
    found
        .into_iter()
        .map(|one| issue(&spec.name, one))
        .collect()
}

/// Refuses an automatic failover with a service that has no address. This check needs no cluster, so it can run in
/// `tofu validate`.
pub fn check_declared(app: &Declared) -> Option<Issue> {
    let is_automatic = app.protection.standby.known()?.failover.known()? == "auto";
    let name = app.name.known()?;
    (is_automatic && !app.service.known()?.address.is_set())
        .then(|| issue(name, service_without_address()))
}

fn service_without_address() -> (Vec<Step>, Obstacle) {
    let help = "Its clients would keep using the address of the failed member. Set `service.address` to a free address of your LAN.";
    (
        at("service", "address"),
        ("has a service without an address".to_owned(), help),
    )
}

fn issue(app: &str, (path, (what, help)): (Vec<Step>, Obstacle)) -> Issue {
    Issue::new(
        path,
        format!("App {app} can't fail over automatically: it {what}"),
        help,
    )
}

fn check_device(name: &str, device: &BTreeMap<String, String>, facts: &Facts) -> Option<Obstacle> {
    let text = |key: &str| device.get(key).map_or("", String::as_str);
    // Assume that a missing network is a bridge, because the same apply may create it.
    let is_bridged = match text("network") {
        "" => text("nictype") == "bridged",
        network => facts
            .networks
            .get(network)
            .is_none_or(|kind| kind == "bridge"),
    };
    let is_unfiltered = !text(MAC_FILTERING).is_empty() && !is_true(text(MAC_FILTERING));
    let is_writable_source = !["", "tmpfs:"].contains(&text("source"))
        && !text("source").starts_with("cloud-init:")
        && !is_true(text("readonly"));
    match text("type") {
        "proxy" => Some((
            format!("has the proxy device {name}"),
            "A member can't cut off a proxy device. Use a `service` with an `address` instead.",
        )),
        "nic" | "infiniband" if !is_bridged => Some((
            format!("has the NIC {name}, which is not bridged"),
            "A member can cut off only bridged NICs. Attach the NIC to a bridge, such as `network = \"incusbr0\"`.",
        )),
        "nic" if is_unfiltered => Some((
            format!("turns off `{MAC_FILTERING}` on the NIC {name}"),
            "A member cuts a workload off by its MAC address. Remove that key, and the agent sets it.",
        )),
        "disk" if is_writable_source => Some((
            format!("has the writable disk {name}"),
            "The old workload could still write to that disk. Keep the data in `volumes`.",
        )),
        _ => None,
    }
}
