//! Finds conflicts between apps, and between apps and machines. If two apps conflict, the issue points to the second.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::declared::MAX_REPLICAS;
use domain_spec::app::workload::{self, APP_AND_MACHINE_LENGTH};
use domain_spec::value::issue::{Issue, Step};

use super::machines::check_unique_names;
use super::ports::{self, Listener};
use super::{App, Declarations, Position, duplicates, entries};

/// An app whose name is known, and its position in the input.
struct NamedApp<'a> {
    place: Position<'a>,
    name: &'a str,
    app: &'a App,
}

pub(super) fn check(fleet: &Declarations, issues: &mut Vec<Issue>) {
    let all: Vec<(Position<'_>, &App)> = entries("apps", &fleet.apps).collect();
    let names = all.iter().map(|(place, app)| (*place, &app.name));
    check_unique_names("app", names, issues);
    let named = all.iter().filter_map(|(place, app)| {
        let (place, name) = (*place, place.name(&app.name)?);
        Some(NamedApp { place, name, app })
    });
    let apps: Vec<NamedApp<'_>> = named.collect();
    let machines: BTreeSet<&str> = entries("machines", &fleet.machines)
        .filter_map(|(place, machine)| place.name(&machine.name))
        .collect();
    check_per_node_types(&apps, issues);
    check_workload_names(&apps, &machines, issues);
    check_name_lengths(&apps, &machines, issues);
    check_primaries(fleet, &apps, &machines, issues);
    check_ports(&apps, issues);
}

fn is_per_node(app: &App) -> bool {
    app.replicas
        .known()
        .is_some_and(|replicas| replicas == "per-node")
}

/// Allows at most one per-node app of each type.
fn check_per_node_types(apps: &[NamedApp<'_>], issues: &mut Vec<Issue>) {
    let per_node = apps.iter().filter(|one| is_per_node(one.app));
    let types = per_node.filter_map(|one| Some((one.place, one.app.r#type.known()?.as_str())));
    for (earlier, place, r#type) in duplicates(types) {
        let detail = format!(
            "{} and {} are of type {type:?} with replicas = \"per-node\". Expected at most one per-node app of each \
             type. Remove one of the two, or give one a fixed number of replicas.",
            earlier.describe(),
            place.describe()
        );
        let summary = format!("Two per-node apps are of type {type:?}");
        issues.push(Issue::new(place.at("replicas"), summary, detail));
    }
}

/// Returns the names of an app's workloads without the generation suffix.
fn stems(one: &NamedApp<'_>, machines: &BTreeSet<&str>) -> Vec<String> {
    if is_per_node(one.app) {
        let derived = machines
            .iter()
            .map(|machine| workload::stem(one.name, Some(machine)));
        return derived.collect();
    }
    let replicas = one
        .app
        .replicas
        .known()
        .and_then(|text| text.parse::<u32>().ok());
    match replicas {
        Some(1) => vec![workload::stem(one.name, None)],
        Some(count) => (0..count.min(MAX_REPLICAS))
            .map(|ordinal| workload::stem(one.name, Some(&ordinal.to_string())))
            .collect(),
        None => Vec::new(),
    }
}

/// Finds apps with different names whose workloads would get the same name. Reports each pair of apps once.
fn check_workload_names(apps: &[NamedApp<'_>], machines: &BTreeSet<&str>, issues: &mut Vec<Issue>) {
    let mut owners: BTreeMap<String, &NamedApp<'_>> = BTreeMap::new();
    let mut told: BTreeSet<(&str, &str)> = BTreeSet::new();
    for one in apps {
        for stem in stems(one, machines) {
            let Some(other) = owners.get(&stem) else {
                owners.insert(stem, one);
                continue;
            };
            if other.name == one.name || !told.insert((other.name, one.name)) {
                continue;
            }
            let detail = format!(
                "{} ({:?}) and {} ({:?}) would both have a workload named {stem}-g0. Rename one of the two apps.",
                other.place.describe(),
                other.name,
                one.place.describe(),
                one.name
            );
            let summary = format!("The workloads of two apps would be called {stem}");
            issues.push(Issue::new(one.place.at("name"), summary, detail));
        }
    }
}

/// Checks that each per-node app's name, a machine name and a generation fit into an instance name.
fn check_name_lengths(apps: &[NamedApp<'_>], machines: &BTreeSet<&str>, issues: &mut Vec<Issue>) {
    for one in apps.iter().filter(|one| is_per_node(one.app)) {
        let length = |machine: &str| one.name.len() + machine.len();
        let longest = machines.iter().max_by_key(|machine| length(machine));
        let Some(machine) = longest.filter(|machine| length(machine) > APP_AND_MACHINE_LENGTH)
        else {
            continue;
        };
        let detail = format!(
            "The names of per-node app {:?} and machine {machine:?} have {} characters together. Expected at most \
             {APP_AND_MACHINE_LENGTH}, which leaves room for the generation in the name of the instance. Shorten the name of \
             the app or of the machine.",
            one.name,
            length(machine)
        );
        let summary = "A per-node app and a machine have names that are too long together";
        issues.push(Issue::new(one.place.at("name"), summary, detail));
    }
}

/// Checks that each app's `primary` is a declared machine.
fn check_primaries(
    fleet: &Declarations,
    apps: &[NamedApp<'_>],
    machines: &BTreeSet<&str>,
    issues: &mut Vec<Issue>,
) {
    // Skip the check while any machine's name is unknown, because that machine may be the one that `primary` names.
    let all = fleet.machines.known().map_or(&[][..], Vec::as_slice);
    if all.is_empty() || all.iter().any(|(step, entry)| unnamed(step, entry)) {
        return;
    }
    for one in apps {
        if let Some(primary) = one.app.primary.known()
            && !machines.contains(primary.as_str())
        {
            let names: Vec<&str> = machines.iter().copied().collect();
            let detail = format!(
                "The primary of app {:?} is {primary:?}. Expected one of the machines: {}. Set primary to one of these.",
                one.name,
                names.join(", ")
            );
            let summary = "The primary is not a declared machine";
            issues.push(Issue::new(one.place.at("primary"), summary, detail));
        }
    }
}

fn unnamed(step: &Step, entry: &domain_spec::value::given::Given<super::Machine>) -> bool {
    let place = Position {
        kind: "machines",
        step,
    };
    entry.is_unknown()
        || entry
            .known()
            .is_some_and(|machine| place.name(&machine.name).is_none())
}

/// Finds apps that listen on the same host port and may run on the same member.
fn check_ports(apps: &[NamedApp<'_>], issues: &mut Vec<Issue>) {
    let listeners: Vec<(&NamedApp<'_>, Vec<Listener<'_>>)> = apps
        .iter()
        .map(|one| (one, ports::listeners(&one.app.devices)))
        .collect();
    for (index, (one, own)) in listeners.iter().enumerate() {
        for (other, others) in listeners.iter().take(index) {
            if !may_share_member(one.app, other.app) {
                continue;
            }
            let clash = own
                .iter()
                .find_map(|own| Some((own, others.iter().find(|other| own.clashes(other))?)));
            let Some((own, others)) = clash else {
                continue;
            };
            let detail = format!(
                "Device {:?} of app {:?} listens on {:?}, and device {:?} of app {:?} on {:?}. If both apps run on the \
                 same member, only one can start. Choose another port, or place the two apps in different groups.",
                own.device, one.name, own.text, others.device, other.name, others.text
            );
            let summary = format!(
                "The apps {:?} and {:?} listen on the same port of the host",
                other.name, one.name
            );
            issues.push(Issue::new(one.place.at("workload"), summary, detail));
        }
    }
}

/// Whether both apps may run on the same member. Returns `false` if their groups differ or a group is unknown.
fn may_share_member(one: &App, other: &App) -> bool {
    match (one.group.known(), other.group.known()) {
        (Some(one), Some(other)) => one == other,
        _ => !one.group.is_unknown() && !other.group.is_unknown(),
    }
}
