//! Tests the validation of `homelab_app`: which attribute each error points to, the defaults, and the spec's hash.

use super::*;
use crate::app::{Check, Kind, Replicas};
use crate::image::ImageReference;
use crate::value::issue::Step;

mod attributes;
mod check_address;
mod container;
mod disk_images;
mod images;
mod networking;
mod root_disk;
mod shares;
mod vm_devices;

fn known(text: &str) -> Given<String> {
    Given::Known(text.to_owned())
}

fn valid_app() -> Declared {
    Declared {
        name: known("web"),
        r#type: known("generic-stateless"),
        replicas: known("2"),
        image: Given::Known(DeclaredImage {
            alias: known("web/v1"),
            ..DeclaredImage::default()
        }),
        ..Declared::default()
    }
}

fn image(change: impl FnOnce(&mut DeclaredImage)) -> Declared {
    let mut image = DeclaredImage::default();
    change(&mut image);
    Declared {
        image: Given::Known(image),
        ..valid_app()
    }
}

fn remote(protocol: &str, server: &str, alias: &str) -> Declared {
    image(|image| {
        image.server = known(server);
        image.protocol = known(protocol);
        image.alias = known(alias);
    })
}

fn oci_by_digest(track: &str) -> Declared {
    let mut declared = remote(
        "oci",
        "https://h",
        &format!("web@sha256:{}", "ab".repeat(32)),
    );
    if let Given::Known(image) = &mut declared.image {
        image.track = known(track);
    }
    declared
}

fn oci_as(kind: &str) -> Declared {
    Declared {
        workload: Given::Known(DeclaredWorkload {
            kind: known(kind),
            ..DeclaredWorkload::default()
        }),
        ..remote("oci", "https://h", "web:1")
    }
}

fn health(change: impl FnOnce(&mut DeclaredHealth)) -> Declared {
    let mut health = DeclaredHealth::default();
    change(&mut health);
    Declared {
        health: Given::Known(health),
        ..valid_app()
    }
}

fn check(change: impl FnOnce(&mut DeclaredCheck)) -> Declared {
    let mut check = DeclaredCheck::default();
    change(&mut check);
    health(|health| health.check = Given::Known(check))
}

fn exec(command: &[&str], timeout: Given<String>) -> Declared {
    let command = Given::Known(command.iter().map(|word| known(word)).collect());
    check(|check| check.exec = Given::Known(DeclaredExec { command, timeout }))
}

fn http(port: u64, path: Given<String>) -> Declared {
    let port = Given::Known(port);
    check(|check| check.http = Given::Known(DeclaredHttp { port, path }))
}

fn tcp(port: Given<u64>) -> Declared {
    check(|check| check.tcp = Given::Known(DeclaredTcp { port }))
}

fn heartbeat_file(path: &str) -> Declared {
    let path = known(path);
    check(|check| check.heartbeat_file = Given::Known(DeclaredHeartbeatFile { path }))
}

fn config(key: &str) -> Declared {
    Declared {
        workload: Given::Known(DeclaredWorkload {
            config: Given::Known(GivenMap::from([(key.to_owned(), known("x"))])),
            ..DeclaredWorkload::default()
        }),
        ..valid_app()
    }
}

fn issue_paths(declared: &Declared) -> Vec<String> {
    let name = |step: &Step| match step {
        Step::Attribute(name) => format!(".{name}"),
        Step::Key(key) => format!("[{key}]"),
        Step::Index(index) => format!("[{index}]"),
    };
    let path = |issue: &Issue| issue.path.iter().map(name).collect::<String>();
    declared.check().iter().map(path).collect()
}

#[test]
fn bad_declarations_are_refused_at_their_attribute() {
    let named = |name: &str| Declared {
        name: known(name),
        ..valid_app()
    };
    let times = |text: &str| Declared {
        replicas: known(text),
        ..valid_app()
    };
    let of_type = |text: &str| Declared {
        r#type: known(text),
        ..valid_app()
    };
    let both_checks = check(|check| {
        check.running = Given::Known(());
        check.exec = Given::Known(DeclaredExec::default());
    });
    let two_and_an_unknown_one = check(|check| {
        check.running = Given::Unknown;
        check.tcp = Given::Known(DeclaredTcp::default());
        check.heartbeat_file = Given::Known(DeclaredHeartbeatFile::default());
    });
    let no_check = check(|_| {});
    let long = "a".repeat(49);
    for (declared, path) in [
        (named("Web"), ".name"),
        (named("web_1"), ".name"),
        (named("-web"), ".name"),
        (named(""), ".name"),
        (named(&long), ".name"),
        (of_type("postgres"), ".type"),
        (times(""), ".replicas"),
        (times("0"), ".replicas"),
        (times("-1"), ".replicas"),
        (times("02"), ".replicas"),
        (times("+2"), ".replicas"),
        (times("2.5"), ".replicas"),
        (times("many"), ".replicas"),
        (times("1000"), ".replicas"),
        (image(|_| {}), ".image"),
        (image(|image| image.alias = known("")), ".image"),
        (
            image(|image| {
                image.alias = known("a");
                image.fingerprint = known("0123456789ab");
            }),
            ".image",
        ),
        (
            image(|image| image.fingerprint = known("ABCDEF012345")),
            ".image.fingerprint",
        ),
        (
            image(|image| image.fingerprint = known("0123")),
            ".image.fingerprint",
        ),
        (remote("gopher", "https://h", "a"), ".image.protocol"),
        (remote("oci", "https://me:pass@h", "a"), ".image.server"),
        (remote("oci", "https://h", "Web:1"), ".image.alias"),
        (
            image(|image| {
                image.protocol = known("oci");
                image.alias = known("web");
            }),
            ".image.server",
        ),
        (
            image(|image| {
                image.server = known("https://h");
                image.alias = known("web");
            }),
            ".image.protocol",
        ),
        (
            image(|image| {
                image.server = known("https://h");
                image.protocol = known("oci");
                image.fingerprint = known("0123456789ab");
            }),
            ".image.fingerprint",
        ),
        (
            image(|image| {
                image.fingerprint = known("0123456789ab");
                image.track = known("follow");
            }),
            ".image.track",
        ),
        (oci_by_digest("follow"), ".image.track"),
        (oci_as("vm"), ".workload.kind"),
        (
            health(|health| health.min_healthy_time = known("soon")),
            ".health.min_healthy_time",
        ),
        (
            health(|health| health.min_healthy_time = known("10m")),
            ".health.min_healthy_time",
        ),
        (
            health(|health| health.healthy_deadline = known("30s")),
            ".health.min_healthy_time",
        ),
        (
            health(|health| health.healthy_deadline = known("-1s")),
            ".health.healthy_deadline",
        ),
        (both_checks, ".health.check"),
        (two_and_an_unknown_one, ".health.check"),
        (no_check, ".health.check"),
        (exec(&[], Given::Absent), ".health.check.exec.command"),
        (exec(&["true"], known("10ms")), ".health.check.exec.timeout"),
        (http(0, Given::Absent), ".health.check.http.port"),
        (http(65536, Given::Unknown), ".health.check.http.port"),
        (http(80, known("")), ".health.check.http.path"),
        (http(80, known("health")), ".health.check.http.path"),
        (http(80, known("/a b")), ".health.check.http.path"),
        (http(80, known("/ü")), ".health.check.http.path"),
        (http(80, known("/#top")), ".health.check.http.path"),
        (http(80, known("/\r\nX: y")), ".health.check.http.path"),
        (tcp(Given::Known(0)), ".health.check.tcp.port"),
        (tcp(Given::Known(1 << 40)), ".health.check.tcp.port"),
        (heartbeat_file(""), ".health.check.heartbeat_file.path"),
        (
            heartbeat_file("run/beat"),
            ".health.check.heartbeat_file.path",
        ),
        (heartbeat_file("/run/"), ".health.check.heartbeat_file.path"),
        (heartbeat_file("/a\n"), ".health.check.heartbeat_file.path"),
        (
            config("user.homelab-ops.app"),
            ".workload.config[user.homelab-ops.app]",
        ),
        (config("environment.A"), ".workload.config[environment.A]"),
        (config("volatile.uuid"), ".workload.config[volatile.uuid]"),
    ] {
        assert_eq!(issue_paths(&declared), [path], "{declared:?}");
    }
}

#[test]
fn reports_all_issues_at_once() {
    let mut declared = image(|image| {
        image.server = known("images.example.net");
        image.track = known("latest");
    });
    declared.name = known("Web");
    declared.replicas = known("0");
    let expected = [
        ".name",
        ".replicas",
        ".image.server",
        ".image.protocol",
        ".image",
        ".image.track",
    ];
    assert_eq!(issue_paths(&declared), expected);
}

#[test]
fn unknown_values_cause_no_issues() {
    let unknown = Declared {
        root_disk: Given::Unknown,
        networking: DeclaredNetworking {
            reaches_all_ports: Given::Unknown,
            private_networks: Given::Unknown,
            private_aliases: Given::Unknown,
            lan: Given::Unknown,
            network_of: Given::Unknown,
        },
        noun: Noun::App,
        protection: Default::default(),
        agent_settings: Default::default(),
        service: Given::Unknown,
        name: Given::Unknown,
        r#type: Given::Unknown,
        replicas: Given::Unknown,
        image: Given::Unknown,
        workload: Given::Unknown,
        health: Given::Unknown,
        volumes: Given::Unknown,
        placement: Given::Unknown,
        live_migration: Given::Unknown,
        secrets: Given::Unknown,
        secrets_version: Given::Unknown,
        node_secrets: Given::Unknown,
        multiline_secrets: BTreeSet::new(),
        node_secrets_version: Given::Unknown,
        alloy: Given::Unknown,
        primary: Given::Unknown,
        socket: Given::Unknown,

        files: Given::Unknown,
        mounts: Given::Unknown,
        stack: Given::Unknown,
        aliases: Given::Unknown,
        needs: Given::Unknown,
    };
    let alias = image(|image| image.alias = Given::Unknown);
    let whole_check = health(|health| health.check = Given::Unknown);
    let command = exec(&["check"], Given::Unknown);
    let port = tcp(Given::Unknown);
    let path = http(80, Given::Unknown);
    let only = check(|check| check.heartbeat_file = Given::Unknown);
    let which = check(|check| {
        check.running = Given::Known(());
        check.tcp = Given::Unknown;
    });
    let server = image(|image| {
        image.alias = known("a");
        image.server = Given::Unknown;
    });
    assert_eq!(issue_paths(&server), [""; 0]);
    for declared in [
        unknown,
        alias,
        whole_check,
        command,
        port,
        path,
        only,
        which,
    ] {
        assert_eq!(issue_paths(&declared), [""; 0], "{declared:?}");
        assert_eq!(declared.spec(), Err(SpecError::Unknown));
    }
}

/// An invalid timeout is reported even while the command is unknown.
#[test]
fn checks_known_values_next_to_unknown_ones() {
    let mut declared = exec(&[], known("10ms"));
    if let Given::Known(health) = &mut declared.health
        && let Given::Known(check) = &mut health.check
        && let Given::Known(exec) = &mut check.exec
    {
        exec.command = Given::Unknown;
    }
    assert_eq!(issue_paths(&declared), [".health.check.exec.timeout"]);
    let beside = check(|check| {
        check.exec = Given::Unknown;
        check.tcp = Given::Known(DeclaredTcp {
            port: Given::Known(0),
        });
    });
    assert_eq!(issue_paths(&beside), [".health.check.tcp.port"]);
}

#[test]
fn absent_attributes_get_defaults() {
    let spec = valid_app().spec().expect("a sound declaration");
    assert_eq!(spec.replicas, Replicas::Count(2));
    assert_eq!(
        spec.image.reference,
        ImageReference::Alias("web/v1".to_owned())
    );
    assert_eq!(spec.workload.kind, Kind::Container);
    assert_eq!(spec.health.check, Check::Running {});
    assert_eq!(spec.health.min_healthy_time, crate::app::MIN_HEALTHY_TIME);
    assert_eq!(spec.health.healthy_deadline, crate::app::HEALTHY_DEADLINE);
    let spec = http(8080, Given::Absent)
        .spec()
        .expect("a sound declaration");
    let (port, path) = (8080, "/".to_owned());
    assert_eq!(spec.health.check, Check::Http { port, path });
}

#[test]
fn hash_ignores_spelling_and_replicas() {
    let spelled = |text: &str| health(|health| health.min_healthy_time = known(text));
    let hash = |declared: &Declared| declared.spec().expect("a sound declaration").hash();
    let more = Declared {
        replicas: known("3"),
        ..valid_app()
    };
    assert_eq!(hash(&spelled("1m30s")), hash(&spelled("90s")));
    assert_eq!(hash(&valid_app()), hash(&more));
    assert_ne!(hash(&valid_app()), hash(&spelled("90s")));
    assert_ne!(
        hash(&valid_app()),
        hash(&image(|image| image.alias = known("web/v2")))
    );
    assert_ne!(hash(&valid_app()), hash(&config("limits.cpu")));
}

#[test]
fn spec_round_trips_through_json() {
    for (declared, check) in [
        (
            exec(&["check", "-v"], known("3s")),
            r#"{"exec":{"command":["check","-v"],"timeout":3000}}"#,
        ),
        // Validation truncates durations to milliseconds to match the stored spec, or every plan would show a change.
        (
            exec(&["check", "-v"], known("3.333333333333s")),
            r#"{"exec":{"command":["check","-v"],"timeout":3333}}"#,
        ),
        (
            http(8080, known("/health?full=1")),
            r#"{"http":{"port":8080,"path":"/health?full=1"}}"#,
        ),
        (tcp(Given::Known(65535)), r#"{"tcp":{"port":65535}}"#),
        (
            heartbeat_file("/run/beat"),
            r#"{"heartbeat_file":{"path":"/run/beat"}}"#,
        ),
    ] {
        let mut spec = declared.spec().expect("a sound declaration");
        spec.image.digest = Some("0123".to_owned());
        let text = serde_json::to_string(&spec).expect("JSON");
        assert!(text.contains(check), "{text}");
        let back: AppSpec = serde_json::from_str(&text).expect("the same");
        assert_eq!(back, spec);
    }
}

/// These hashes come from an earlier release. If they changed, a provider upgrade would replace every workload.
#[test]
fn hashes_match_earlier_releases() {
    let hash = |declared: &Declared| declared.spec().expect("a sound declaration").hash();
    for (declared, expected) in [
        (valid_app(), "0ab72b87dcb1e3949e78a145f2987c75"),
        (
            exec(&["check", "-v"], known("3s")),
            "35d320d03709553191f39f368e5bc5ab",
        ),
    ] {
        assert_eq!(hash(&declared), expected, "{declared:?}");
    }
    // A published spec also has the image's digest.
    let mut published = valid_app().spec().expect("a sound declaration");
    published.image.digest = Some("ab12".to_owned());
    assert_eq!(published.hash(), "586f8e667c01259ed8fed697d424697e");
}
