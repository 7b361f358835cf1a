//! Tests the validation of volumes, secrets, devices and type-specific attributes.

use super::*;

fn of_type(r#type: &str, replicas: &str) -> Declared {
    Declared {
        r#type: known(r#type),
        replicas: known(replicas),
        ..valid_app()
    }
}

/// Returns an Alloy app with one destination, named `cloud`.
fn collector(destination: DeclaredDestination) -> Declared {
    let destinations = Given::Known([("cloud".to_owned(), Given::Known(destination))].into());
    Declared {
        alloy: Given::Known(DeclaredAlloy { destinations }),
        ..of_type("alloy", "per-node")
    }
}

#[test]
fn a_collector_with_a_service_stops_first_and_has_no_address_of_its_own() {
    let mut declared = collector(DeclaredDestination {
        loki_url: known("http://loki.example.net/push"),
        ..DeclaredDestination::default()
    });
    let without = declared.spec().expect("a sound declaration");
    let service = |address| {
        Given::Known(DeclaredService {
            ports: Given::Known(vec![known("514/udp")]),
            drain: Given::Absent,
            address,
        })
    };
    declared.service = service(Given::Absent);
    let with = declared.spec().expect("a sound declaration");
    assert_eq!(without.update_strategy(), "blue-green");
    assert_eq!(with.update_strategy(), "stop-replace");
    assert_eq!(with.hash(), without.hash());
    declared.service = service(known("192.168.1.220"));
    assert_eq!(issue_paths(&declared), [".service.address"]);
}

#[test]
fn per_node_excludes_placement() {
    let mut declared = valid_app();
    declared.replicas = known("per-node");
    let spec = declared.spec().expect("a sound declaration");
    assert_eq!(spec.replicas, Replicas::PerNode);
    declared.placement = Given::Known(DeclaredPlacement {
        allow_stop: Given::Absent,
        group: known("fast"),
        member: Given::Absent,
    });
    assert_eq!(issue_paths(&declared), [".placement"]);
    declared.replicas = known("2");
    let group = declared.spec().expect("a sound declaration").placement;
    assert_eq!(group, Some(crate::app::Placement::in_group("fast")));
}

fn volume(class: &str, path: &str) -> Given<DeclaredVolume> {
    Given::Known(DeclaredVolume {
        class: known(class),
        path: known(path),
        ..DeclaredVolume::default()
    })
}

/// Two generations must never write to one volume. Each volume needs a valid name, class, path and size.
#[test]
fn volumes_need_an_exclusive_app_and_valid_settings() {
    let with = |r#type: &str, volumes: &[(&str, Given<DeclaredVolume>)]| Declared {
        r#type: known(r#type),
        volumes: Given::Known(
            volumes
                .iter()
                .map(|(name, volume)| ((*name).to_owned(), volume.clone()))
                .collect(),
        ),
        ..valid_app()
    };
    let data = || volume("local", "/data");
    let stateless = with("generic-stateless", &[("data", data())]);
    assert_eq!(issue_paths(&stateless), [".volumes"]);
    for (volumes, expected) in [
        (&[("data", data())][..], &[][..]),
        (&[("root", data())], &[".volumes[root]"]),
        (
            &[("data", volume("fast", "/data"))],
            &[".volumes[data].class"],
        ),
        (
            &[("data", volume("local", "data"))],
            &[".volumes[data].path"],
        ),
        (&[("a", data()), ("b", data())], &[".volumes[b].path"]),
        (
            &[("a", data()), ("b", volume("replicated", "/b"))],
            &[".volumes[a]"],
        ),
    ] {
        let declared = with("generic-exclusive", volumes);
        assert_eq!(issue_paths(&declared), expected, "{declared:?}");
    }
    let mut sized = with("generic-exclusive", &[("data", data())]);
    let Given::Known(volumes) = &mut sized.volumes else {
        panic!("set above");
    };
    if let Some(Given::Known(data)) = volumes.get_mut("data") {
        data.size = known("1GiB");
    }
    let spec = sized.spec().expect("a sound declaration");
    assert_eq!(spec.volumes["data"].size, Some(1 << 30));
}

/// Secrets need a version and valid names. Per-machine secrets need a per-node app.
#[test]
fn secrets_need_a_version_and_valid_names() {
    let names =
        |names: &[&str]| Given::Known(names.iter().map(|name| (*name).to_owned()).collect());
    let unversioned = Declared {
        secrets: names(&["TOKEN"]),
        ..valid_app()
    };
    assert_eq!(issue_paths(&unversioned), [".secrets_wo_version"]);
    let misnamed = Declared {
        secrets: names(&["A B"]),
        secrets_version: Given::Known(1),
        ..valid_app()
    };
    assert_eq!(issue_paths(&misnamed), [".secrets_wo[A B]"]);
    let of_machines = Declared {
        node_secrets: Given::Known(BTreeMap::new()),
        node_secrets_version: Given::Known(1),
        ..valid_app()
    };
    assert_eq!(issue_paths(&of_machines), [".node_secrets_wo"]);
    // A version without secrets is valid, because the OpenTofu state omits the write-only secrets.
    let stored = Declared {
        secrets_version: Given::Known(3),
        ..valid_app()
    };
    assert_eq!(stored.spec().expect("a sound declaration").secrets, Some(3));
}

#[test]
fn type_specific_attributes_must_match_the_type() {
    assert_eq!(issue_paths(&of_type("agent", "3")), [".replicas"]);
    assert_eq!(issue_paths(&of_type("alloy", "per-node")), [".alloy"]);
    let mut led = of_type("generic-stateless", "1");
    led.primary = known("a");
    assert_eq!(issue_paths(&led), [".primary"]);
    led.r#type = known("agent");
    led.replicas = known("per-node");
    assert_eq!(issue_paths(&led), [""; 0]);

    let destination = DeclaredDestination {
        loki_url: known("ftp://x"),
        username: known("me"),
        ..DeclaredDestination::default()
    };
    let expected = [
        ".alloy.destinations[cloud].loki_url",
        ".alloy.destinations[cloud]",
    ];
    assert_eq!(issue_paths(&collector(destination)), expected);
}

/// A URL may contain a token, and OpenTofu doesn't redact diagnostics.
#[test]
fn issue_omits_the_invalid_destination_url() {
    for (url, fault) in [
        (
            "https://1234:glc_token@logs.example.net/push",
            "contains an @",
        ),
        ("1234:glc_token@logs.example.net", "neither http:// nor"),
        ("https:///glc_token", "no host"),
        ("https://logs.example.net/glc_token push", "a space"),
    ] {
        let destination = DeclaredDestination {
            loki_url: known(url),
            ..DeclaredDestination::default()
        };
        let declared = collector(destination);
        let told: String = declared.check().iter().map(ToString::to_string).collect();
        assert!(told.contains(fault), "{told}");
        assert!(!told.contains("glc_token"), "{told}");
    }
}

#[test]
fn collector_needs_a_container_and_both_certificate_and_key() {
    let with = |r#type: &str, names: &[&str], kind: Given<String>| {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        let declared = Declared {
            alloy: Given::Unknown,
            node_secrets: Given::Known(BTreeMap::from([("a".to_owned(), Given::Known(names))])),
            node_secrets_version: Given::Known(1),
            workload: Given::Known(DeclaredWorkload {
                kind,
                ..DeclaredWorkload::default()
            }),
            ..of_type(r#type, "per-node")
        };
        issue_paths(&declared)
    };
    let (both, half) = (&["metrics_crt", "metrics_key"][..], &["metrics_key"][..]);
    let absent = || Given::Absent;
    assert_eq!(with("alloy", both, absent()), [""; 0]);
    assert_eq!(with("alloy", half, absent()), [".node_secrets_wo[a]"]);
    assert_eq!(with("alloy", both, known("vm")), [".workload.kind"]);
    assert_eq!(with("generic-stateless", half, known("vm")), [""; 0]);
}

#[test]
fn live_migration_needs_a_virtual_machine() {
    let mut moving = valid_app();
    moving.live_migration = Given::Known(true);
    assert_eq!(issue_paths(&moving), [".live_migration"]);
    moving.workload = Given::Known(DeclaredWorkload {
        kind: known("vm"),
        ..DeclaredWorkload::default()
    });
    assert_eq!(issue_paths(&moving), [""; 0]);
}

/// The user can't override `cluster.evacuate` of a per-node app, or a key that `live_migration` sets.
#[test]
fn a_key_that_the_provider_sets_is_reserved() {
    let of = |replicas: &str, key: &str| Declared {
        replicas: known(replicas),
        ..config(key)
    };
    let reserved = |key: &str| [format!(".workload.config[{key}]")];
    assert_eq!(
        issue_paths(&of("per-node", "cluster.evacuate")),
        reserved("cluster.evacuate")
    );
    assert_eq!(issue_paths(&of("2", "cluster.evacuate")), [""; 0]);
    let protection = "security.protection.delete";
    assert_eq!(issue_paths(&of("2", protection)), reserved(protection));
    let mut moving = config("migration.stateful");
    assert_eq!(issue_paths(&moving), [""; 0]);
    if let Given::Known(workload) = &mut moving.workload {
        workload.kind = known("vm");
    }
    moving.live_migration = Given::Known(true);
    assert_eq!(issue_paths(&moving), reserved("migration.stateful"));
    moving = config("cluster.evacuate");
    moving.live_migration = Given::Known(true);
    assert!(issue_paths(&moving).concat().contains("cluster.evacuate"));
}

/// Incus refuses multi-line environment variables. Alloy's certificate and key become files, so they may span lines.
#[test]
fn a_secret_is_one_line() {
    let with = |r#type: &str, machine: Option<&str>, name: &str| {
        let long = (machine.map(str::to_owned), name.to_owned());
        let declared = Declared {
            r#type: known(r#type),
            multiline_secrets: BTreeSet::from([long]),
            ..valid_app()
        };
        let issues = issue_paths(&declared);
        issues.into_iter().find(|path| path.contains("secrets_wo"))
    };
    for (r#type, machine, name, expected) in [
        ("generic-stateless", None, "KEY", Some(".secrets_wo[KEY]")),
        (
            "generic-stateless",
            Some("a"),
            "metrics_key",
            Some(".node_secrets_wo[a][metrics_key]"),
        ),
        ("alloy", Some("a"), "metrics_key", None),
        ("alloy", None, "KEY", Some(".secrets_wo[KEY]")),
    ] {
        assert_eq!(with(r#type, machine, name).as_deref(), expected, "{name}");
    }
}

/// A host port or a fixed address needs a type that stops the old generation first. A fixed address also needs
/// `replicas = 1`.
#[test]
fn refuses_exclusive_devices_if_two_workloads_would_share_them() {
    let of = |r#type: &str, replicas: &str, settings: &[(&str, &str)]| {
        let setting = |(key, value): &(&str, &str)| ((*key).to_owned(), known(value));
        let device: GivenMap = settings.iter().map(setting).collect();
        let devices = BTreeMap::from([("x".to_owned(), Given::Known(device))]);
        Declared {
            workload: Given::Known(DeclaredWorkload {
                devices: Given::Known(devices),
                ..DeclaredWorkload::default()
            }),
            ..of_type(r#type, replicas)
        }
    };
    let host = &[("type", "proxy"), ("listen", "tcp:0.0.0.0:80")][..];
    let nat = &[
        ("type", "proxy"),
        ("listen", "tcp:10.0.0.1:80"),
        ("nat", "true"),
    ][..];
    let inside = &[
        ("type", "proxy"),
        ("listen", "tcp:0.0.0.0:80"),
        ("bind", "instance"),
    ][..];
    let fixed = &[("type", "nic"), ("ipv4.address", "10.0.0.9")][..];
    let filtered = &[("type", "nic"), ("ipv4.address", "none")][..];
    let (listen, address) = (
        ".workload.devices[x][listen]",
        ".workload.devices[x][ipv4.address]",
    );
    for (r#type, replicas, settings, expected) in [
        ("generic-stateless", "1", host, &[listen][..]),
        ("generic-stateless", "1", nat, &[listen][..]),
        ("generic-stateless", "1", inside, &[][..]),
        ("generic-stateless", "1", fixed, &[address][..]),
        ("generic-stateless", "1", filtered, &[][..]),
        ("generic-exclusive", "2", host, &[][..]),
        ("generic-exclusive", "1", fixed, &[][..]),
        ("generic-exclusive", "2", fixed, &[address][..]),
        ("generic-exclusive", "per-node", fixed, &[address][..]),
    ] {
        assert_eq!(
            issue_paths(&of(r#type, replicas, settings)),
            expected,
            "{type} {replicas} {settings:?}"
        );
    }
    // Containers can share the host's GPU. A virtual machine takes the whole device.
    let mut handed_over = of("generic-stateless", "1", &[("type", "gpu")]);
    assert!(issue_paths(&handed_over).is_empty());
    if let Given::Known(workload) = &mut handed_over.workload {
        workload.kind = known("vm");
    }
    assert_eq!(issue_paths(&handed_over), [".workload.devices[x][type]"]);
    let disk = &[("type", "disk"), ("source", "/srv"), ("path", "/data/")][..];
    let mut twice = of("generic-exclusive", "1", disk);
    twice.volumes = Given::Known(BTreeMap::from([(
        "data".to_owned(),
        volume("local", "/data"),
    )]));
    assert_eq!(issue_paths(&twice), [".volumes[data].path"]);
}

#[test]
fn the_settings_after_a_rollout_are_checked_together() {
    let summaries = |r#type: &str, interval: &str, on_failure: &str| {
        let mut app = health(|health| {
            (health.interval, health.on_failure) = (known(interval), known(on_failure))
        });
        (app.r#type, app.replicas) = (known(r#type), known("per-node"));
        Vec::from_iter(app.check().into_iter().map(|issue| issue.summary))
    };
    assert_eq!(summaries("generic-stateless", "1s", "restart"), [""; 0]);
    assert_eq!(
        summaries("generic-stateless", "500ms", "Restart"),
        [
            "The health interval is out of range",
            "The reaction to a failed health check is unknown"
        ]
    );
    assert_eq!(
        summaries("agent", "1m", "report"),
        [
            "The agent app has no `health.interval`",
            "The agent app has no `health.on_failure`"
        ]
    );
}

#[test]
fn devices_everywhere_takes_declared_hardware_and_changes_no_hash() {
    let app = |names: &[&str]| {
        let device = |pairs: &[(&str, &str)]| {
            let pairs = pairs.iter();
            Given::Known(
                pairs
                    .map(|(key, value)| ((*key).to_owned(), known(value)))
                    .collect(),
            )
        };
        let devices = BTreeMap::from([
            ("gpu".to_owned(), device(&[("type", "gpu")])),
            (
                "tpm".to_owned(),
                device(&[("type", "tpm"), ("path", "/dev/tpm0")]),
            ),
        ]);
        Declared {
            workload: Given::Known(DeclaredWorkload {
                devices: Given::Known(devices),
                devices_everywhere: Given::Known(names.iter().map(|name| known(name)).collect()),
                ..DeclaredWorkload::default()
            }),
            ..of_type("generic-exclusive", "1")
        }
    };
    let hash = |names| app(names).spec().expect("a sound declaration").hash();
    assert_eq!(hash(&["gpu"]), hash(&[]));
    assert_eq!(
        issue_paths(&app(&["tpm", "gpu", "typo"])),
        [".workload.devices_everywhere"; 2]
    );
}
