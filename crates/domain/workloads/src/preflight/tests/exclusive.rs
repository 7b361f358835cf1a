//! Tests that preflight finds the instance that uses a port or an address, before any workload stops.

use super::*;

fn listening(count: u32, listen: &str) -> AppSpec {
    let mut declared = exclusive(count);
    let devices = &mut declared.workload.devices;
    devices.insert("http".to_owned(), proxy(listen));
    declared
}

fn neighbour(name: &str, project: &str, member: &str, listen: &str) -> ClusterInstance {
    ClusterInstance {
        name: name.to_owned(),
        project: project.to_owned(),
        member: Some(member.to_owned()),
        devices: Devices::from([("http".to_owned(), proxy(listen))]),
        ..ClusterInstance::default()
    }
}

/// Each workload that listens on a host port needs a member where no other instance, in any project, uses that port.
#[test]
fn ports_of_the_host_must_be_free() {
    let port = "workload.devices[\"http\"][\"listen\"]: A port of the host is not free";
    let any = "tcp:0.0.0.0:80";
    // `taken[0]` is the listen address of an unrelated instance on n1, and `taken[1]` of an instance on n2.
    for (count, listen, taken, fits) in [
        (2, any, &[][..], true),
        (3, any, &[], false),
        (1, any, &[any], true),
        (2, any, &["tcp:10.0.0.1:70-90"], false),
        (2, any, &["udp:0.0.0.0:80"], true),
        (2, "tcp:10.0.0.2:80", &["tcp:10.0.0.1:80"], true),
        (2, "tcp:[::]:80,443", &["tcp:10.0.0.1:443"], false),
        (1, any, &[any, any], false),
    ] {
        let mut there = facts();
        for (member, listen) in ["n1", "n2"].into_iter().zip(taken) {
            there
                .instances
                .push(neighbour("theirs", "lab", member, listen));
        }
        let told: &[&str] = if fits { &[] } else { &[port] };
        expect(&listening(count, listen), &there, told);
    }
    let mut inside = listening(3, "tcp:0.0.0.0:80");
    if let Some(device) = inside.workload.devices.get_mut("http") {
        device.insert("bind".to_owned(), "instance".to_owned());
    }
    expect(&inside, &facts(), &[]);
}

/// A workload doesn't collide with its previous generation, which is stopped first.
#[test]
fn an_apps_own_port_is_free_for_it() {
    let declared = listening(2, "tcp:0.0.0.0:80");
    let mut there = facts();
    there.groups = None;
    there.instances = vec![neighbour("web-g0", "default", "n1", "tcp:0.0.0.0:80")];
    let own = issue_texts(&declared, &there, &[workload("web-g0", "other")]);
    assert_eq!(own, [""; 0]);
}

/// A stopped instance doesn't listen. It may be a backup, or the container that the app replaces.
#[test]
fn port_of_a_stopped_instance_is_free() {
    let declared = listening(2, "tcp:0.0.0.0:80");
    let mut there = facts();
    there.instances = vec![neighbour("theirs", "lab", "n1", "tcp:0.0.0.0:80")];
    assert_eq!(issue_texts(&declared, &there, &[]).len(), 1);
    there.instances[0].is_stopped = true;
    assert_eq!(issue_texts(&declared, &there, &[]), [""; 0]);
}

/// A new generation starts on the member of the previous one, so a free port on another member doesn't help.
#[test]
fn new_generation_needs_the_port_on_the_previous_member() {
    let declared = listening(1, "tcp:0.0.0.0:80");
    let mut there = facts();
    there.instances = vec![neighbour("theirs", "lab", "n1", "tcp:0.0.0.0:80")];
    assert_eq!(issue_texts(&declared, &there, &[]), [""; 0]);
    let replaced = issue_texts(&declared, &there, &[workload("web-g0", "other")]);
    assert!(
        replaced[0].contains("must run on n1, because"),
        "{replaced:#?}"
    );
    assert!(
        replaced[0].contains("theirs (project lab) on n1 listens"),
        "{replaced:#?}"
    );
    // An up-to-date workload already has its port.
    let same = workload("web-g0", &declared.hash());
    assert_eq!(issue_texts(&declared, &there, &[same]), [""; 0]);
}

fn network_card(settings: &[(&str, &str)]) -> Devices {
    let mut nic = device(settings);
    nic.insert("type".to_owned(), "nic".to_owned());
    Devices::from([("eth0".to_owned(), nic)])
}

/// Returns an app with the NIC `ours`, and a cluster with a stopped instance on n1 that has the NIC `theirs`.
fn both_have(ours: &[(&str, &str)], theirs: &[(&str, &str)]) -> (AppSpec, Facts) {
    let mut declared = exclusive(1);
    declared.workload.devices = network_card(ours);
    let mut there = facts();
    let networks = [("br0", "bridge"), ("ovn0", "ovn"), ("lan", "macvlan")];
    there.networks = device(&networks);
    there.instances = vec![ClusterInstance {
        name: "copy".to_owned(),
        project: "default".to_owned(),
        member: Some("n1".to_owned()),
        is_stopped: true,
        devices: network_card(theirs),
        ..ClusterInstance::default()
    }];
    (declared, there)
}

/// Incus starts neither of two instances that share an address, even if one is stopped. `incus copy` creates such a
/// pair, and the conflict stays hidden until the old generation stops.
#[test]
fn a_fixed_address_of_another_instance_is_found_while_the_old_generation_serves() {
    let (br0, mac) = (("network", "br0"), ("hwaddr", "10:66:6a:00:00:09"));
    let ip = ("ipv4.address", "10.0.0.9");
    let is_told = |ours: &[(&str, &str)], theirs: &[(&str, &str)]| {
        let (declared, there) = both_have(ours, theirs);
        let told = issue_texts(&declared, &there, &[workload("web-g0", "other")]);
        assert!(told.len() < 2, "{told:#?}");
        told.into_iter().next().unwrap_or_default()
    };
    let said = is_told(&[br0, ip], &[br0, ip]);
    for part in [
        "workload.devices[\"eth0\"][\"ipv4.address\"]: Another instance has the fixed address",
        "copy (project default) on n1 has 10.0.0.9, too",
        "incus config device set copy eth0 ipv4.address=",
    ] {
        assert!(said.contains(part), "{part}: {said}");
    }
    // If the IP and MAC addresses both conflict, Incus accepts only a command that changes both at once.
    let (declared, there) = both_have(&[br0, ip, mac], &[br0, ip, mac]);
    for said in issue_texts(&declared, &there, &[]) {
        let command = "incus config device set copy eth0 ipv4.address=… hwaddr=…";
        assert!(said.contains(command), "{said}");
    }
    let parent = [("parent", "br0"), ("nictype", "bridged"), ip];
    let ovn = ("network", "ovn0");
    let lan = ("network", "lan");
    for (ours, theirs, clash) in [
        (
            &[br0, mac][..],
            &[br0, ("hwaddr", "10:66:6A:00:00:09")][..],
            true,
        ),
        (
            &[br0, ("ipv6.address", "fd00::9")],
            &[br0, ("ipv6.address", "fd00:0::0009")],
            true,
        ),
        (&[br0, ip], &parent, true),
        (&[ovn, ip], &[ovn, ip], true),
        (&[br0, ip], &[br0, ("ipv4.address", "10.0.0.8")], false),
        (&[br0, ip], &[ovn, ip], false),
        (&[br0, ip, ("vlan", "5")], &[br0, ip], false),
        // Incus doesn't compare addresses on a macvlan.
        (&[lan, mac], &[lan, mac], false),
    ] {
        let said = is_told(ours, theirs);
        assert_eq!(!said.is_empty(), clash, "{ours:?} {theirs:?}: {said}");
    }
}

/// Each member has its own bridge, but an OVN network spans all members.
#[test]
fn address_conflicts_are_per_member_on_bridges_and_global_on_ovn() {
    for (network, is_new, clash) in [
        ("br0", true, false),
        ("br0", false, true),
        ("ovn0", true, true),
    ] {
        let nic = [("network", network), ("ipv4.address", "10.0.0.9")];
        let (declared, there) = both_have(&nic, &nic);
        let before = if is_new {
            Vec::new()
        } else {
            vec![workload("web-g0", "other")]
        };
        let told = issue_texts(&declared, &there, &before);
        assert_eq!(!told.is_empty(), clash, "{network} {is_new}: {told:?}");
        let taken = occupied_members(&declared, &there, &Observation::default());
        assert_eq!(Vec::from_iter(taken), ["n1"]);
    }
}

/// A member is occupied if an instance on it uses the app's host port. The app's own workloads count even if stopped.
#[test]
fn members_whose_port_is_taken_are_known() {
    let mut there = facts();
    there.instances = vec![
        neighbour("web-0-g0", "default", "n1", "tcp:0.0.0.0:80"),
        neighbour("theirs", "lab", "n2", "tcp:10.0.0.1:80"),
        neighbour("theirs", "lab", "n3", "tcp:0.0.0.0:8080"),
    ];
    let own = [workload("web-0-g0", "other")];
    let seen = of_app("web", &own, &[], &RolloutRecord::default());
    let on = |there: &Facts, listen: &str| {
        Vec::from_iter(occupied_members(&listening(2, listen), there, &seen))
    };
    assert_eq!(on(&there, "tcp:0.0.0.0:80"), ["n1", "n2"]);
    assert_eq!(on(&there, "tcp:10.0.0.2:8000-8100"), ["n3"]);
    assert!(on(&there, "udp:0.0.0.0:80").is_empty());
    for one in &mut there.instances {
        one.is_stopped = true;
    }
    assert_eq!(on(&there, "tcp:0.0.0.0:80"), ["n1"]);
    // A surplus replica stops before a new workload starts, so it occupies no member.
    let mut surplus = seen.clone();
    surplus.workloads[0].place = Place::Machine("n1".to_owned());
    assert!(occupied_members(&listening(2, "tcp:0.0.0.0:80"), &there, &surplus).is_empty());
    assert!(is_exclusive(&listening(2, "tcp:0.0.0.0:80")) && !is_exclusive(&stateless(1)));
}

#[test]
fn profiles_can_make_an_app_exclusive() {
    let with = |device: BTreeMap<String, String>| {
        let mut there = facts();
        there.profiles.insert(
            "default".to_owned(),
            Devices::from([("eth0".to_owned(), device)]),
        );
        there
    };
    let fixed = || with(device(&[("type", "nic"), ("ipv4.address", "10.0.0.9")]));
    let profile = "workload.profiles: A profile has a device that only one instance can use";
    expect(&stateless(1), &fixed(), &[profile]);
    expect(&stateless(1), &with(proxy("tcp:0.0.0.0:80")), &[profile]);
    // A fixed address in a profile is refused, because the provider can't move it to the next generation.
    expect(&exclusive(1), &fixed(), &[profile]);
    expect(&exclusive(2), &fixed(), &[profile]);
    expect(&exclusive(1), &with(proxy("tcp:0.0.0.0:80")), &[]);
    let mut own = exclusive(1);
    let eth0 = device(&[("type", "nic"), ("ipv4.address", "10.0.0.9")]);
    own.workload.devices.insert("eth0".to_owned(), eth0);
    expect(&own, &fixed(), &[]);
}
