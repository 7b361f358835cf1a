//! Checks generated cases of every resource against the rules of OpenTofu's plugin protocol.
//!
//! No Incus is needed: members, apps and stacks are only validated and planned. A new resource gets cases
//! automatically, and hints like those below make more of its cases valid.

#![allow(
    clippy::expect_used,
    reason = "a failed expectation should fail the test"
)]

mod apps;

use apps::{app, exclusive_app, job, private_network, stack};
use tfplugin::Value;
use tfplugin::testing::{Conformance, Launch, Walk};

fn conformance(folder: &tempfile::TempDir) -> Conformance {
    let nobody = format!("unix://{}/nobody.socket", folder.path().display());
    let launch = Launch::new(env!("CARGO_BIN_EXE_terraform-provider-homelab"));
    // Planning a new app connects to Incus. Point all sockets into the temporary folder, away from any real Incus.
    let launch = launch.with("INCUS_DIR", folder.path());
    let other = format!("unix://{}/other.socket", folder.path().display());
    let endpoints = Value::List(vec![nobody.as_str().into()]);
    let run = Conformance::new(launch).configured(Value::object([("endpoints", endpoints)]));
    let run = run.hint("provider", "endpoints.*", [nobody.as_str(), other.as_str()]);
    let run = trust(run.transient("steps").transient("rollout_steps"));
    let run = devices(job(stack(app(member(seed(
        instance(network(run)),
        folder,
    ))))));
    protection(
        protection(private_network(run), "homelab_app", false),
        "homelab_stack",
        true,
    )
}

fn network(run: Conformance) -> Conformance {
    let name = "homelab_network";
    let pins = ["10.0.0.10", "10.0.0.11", "10.0.0.14"].map(Value::from);
    let claims = [vec![Value::Null; 12], pins.to_vec()].concat();
    let ranges = ["10.0.0.10-10.0.0.14", "10.0.0.10-10.0.0.40"];
    run.always(name, ["cidr", "gateway", "dns", "static_range"])
        .hint(name, "name", ["lan", "dmz"])
        .hint(name, "kind", ["lan"])
        .hint(name, "cidr", ["10.0.0.0/24", "10.0.0.0/16"])
        .hint(name, "gateway", ["10.0.0.1", "10.0.0.2"])
        .hint(name, "dns.*", ["10.0.0.1", "1.1.1.1"])
        .hint(name, "static_range", ranges)
        .hint(name, "claims.*", claims)
        .keys(name, "claims", ["node-a", "node-b", "node-c", "nas"])
}

fn instance(run: Conformance) -> Conformance {
    let name = "homelab_instance";
    run.always(name, ["network", "address"])
        .hint(name, "name", ["a", "node-b"])
        .hint(
            name,
            "mac",
            ["52:54:00:00:00:0a", "52-54-00-00-00-0A", "525400000001"],
        )
        .hint(name, "network.name", ["lan", "dmz"])
        .hint(name, "network.cidr", ["10.0.0.0/24", "10.0.0.0/16"])
        .hint(name, "network.gateway", ["10.0.0.1"])
        .hint(name, "network.dns.*", ["10.0.0.1", "1.1.1.1"])
        .hint(name, "address", ["10.0.0.10", "10.0.0.11"])
        .hint(name, "role", ["bootstrap", "join"])
        .hint(name, "os", ["incusos"])
        .hint(name, "security.tpm", [Value::from(true)])
        .hint(name, "install_disk.id", ["nvme-eui.00", "ata-WDC"])
        .hint(name, "install_disk.bus", ["nvme", "scsi"])
        .hint(name, "install_disk.min_size", ["100GB", "50GiB"])
        .hint(name, "install_disk.max_size", ["2TB", "1TiB"])
        .hint(name, "install_disk.sort_order", ["smallest", "largest"])
}

/// Uses a single machine, because a seed file belongs to exactly one machine.
fn seed(run: Conformance, folder: &tempfile::TempDir) -> Conformance {
    let name = "homelab_seed";
    let certificate = include_str!("../../src/resources/seed/tests/break-glass.crt");
    let path = folder.path().join("seeds/a.tar").display().to_string();
    let recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
    let hub_key = "pRZ2cZ2LkG8cT8b7S9P7m0Z1mN4Q1o3y0l0r1s2t3U4=";
    let run = run
        .always(name, ["machine.network", "machine.address", "output"])
        .always(name, ["machine.network.dns", "machine.network.gateway"])
        .hint(name, "machine.name", ["a"])
        .hint(
            name,
            "machine.mac",
            ["52:54:00:00:00:0a", "52-54-00-00-00-0A"],
        )
        .hint(name, "machine.network.name", ["lan"])
        .hint(name, "machine.network.cidr", ["10.0.0.0/24", "10.0.0.0/16"])
        .hint(name, "machine.network.gateway", ["10.0.0.1"])
        .hint(name, "machine.network.dns.*", ["10.0.0.1", "1.1.1.1"])
        .hint(name, "machine.address", ["10.0.0.10", "10.0.0.11"])
        .hint(name, "machine.role", ["bootstrap"])
        .hint(name, "machine.os", ["incusos"])
        .hint(name, "machine.security.tpm", [Value::from(true)])
        .hint(name, "machine.install_disk.id", ["nvme-eui.00"])
        .hint(name, "machine.install_disk.bus", ["nvme"])
        .hint(name, "machine.install_disk.min_size", ["100GB", "100000MB"])
        .hint(name, "machine.install_disk.max_size", ["2TB"])
        .hint(
            name,
            "machine.install_disk.sort_order",
            ["smallest", "largest"],
        )
        .hint(name, "break_glass_certificate", [certificate])
        .hint(name, "joiner_certificate", [Value::Null])
        .hint(name, "rotate", ["once", "twice"]);
    run.hint(name, "wireguard.network.cidr", ["10.100.0.0/24"])
        .hint(name, "wireguard.address", ["10.100.0.2", "10.100.0.3"])
        .hint(name, "wireguard.hub.endpoint", ["hub.example.net:51820"])
        .hint(name, "wireguard.hub.public_key", [hub_key])
        .hint(name, "wireguard.keepalive", [Value::from(25_u64)])
        .hint(name, "applications", [Value::Null])
        .hint(name, "update.channel", ["stable", "testing"])
        .hint(name, "update.check_frequency", ["6h", "360m", "never"])
        .hint(name, "update.maintenance_windows", [Value::Null])
        .hint(name, "time", [Value::Null])
        .hint(name, "proxy", [Value::Null])
        .hint(name, "tailscale", [Value::Null])
        .hint(name, "extra_files", [Value::Null])
        .hint(name, "incusos_release", [Value::Null])
        .hint(name, "output.path", [path.as_str()])
        .hint(
            name,
            "output.format",
            ["tar", "seed-data-img", "seed-data-iso"],
        )
        .hint(
            name,
            "encrypt_to",
            [Value::Null, Value::List(vec![recipient.into()])],
        )
        .hint(name, "machine.dhcp", [Value::Null, true.into()])
}

fn member(run: Conformance) -> Conformance {
    let name = "homelab_cluster_member";
    let certificate = include_str!("../../src/resources/seed/tests/break-glass.crt");
    let durations = ["30s", "0.5m", "1m", "60s"];
    run.walk(name, Walk::ValidateAndPlan)
        .hint(name, "os.syslog.address", ["10.0.0.9:514", ""])
        .hint(name, "os.syslog.protocol", ["udp", "tcp"])
        .hint(name, "os.syslog.log_format", ["rfc5424"])
        .hint(name, "os.time.timezone", ["UTC", "Europe/Vienna"])
        .hint(name, "os.time.ntp_servers.*", ["pool.ntp.org"])
        .hint(name, "os.proxy", [Value::Null])
        .hint(name, "wait", [Value::from(true)])
        .hint(name, "os.update.channel", ["stable", "testing"])
        .hint(name, "os.update.check_frequency", ["6h", "never"])
        .hint(name, "os.update.maintenance_windows", [Value::Null])
        .hint(name, "name", ["node-a", "node-b"])
        .hint(
            name,
            "address",
            ["10.0.0.10", "10.0.0.10:8443", "10.0.0.11", "fd00::a"],
        )
        .hint(name, "role", ["bootstrap", "join"])
        .hint(
            name,
            "server_fingerprint",
            ["ab".repeat(32), "AB:".repeat(31) + "AB", "cd".repeat(32)],
        )
        .hint(name, "groups.*", ["default", "ssd", "gpu"])
        .hint(name, "config.*", ["all", "group", "manual"])
        .keys(name, "config", ["scheduler.instance", "user.rack"])
        .hint(name, "failure_domain", ["rack-1", "rack-2"])
        .hint(name, "state", ["online", "evacuated"])
        .always(name, ["storage.pool", "storage.driver"])
        .hint(name, "storage.pool", ["local", "tank"])
        .hint(name, "storage.driver", ["zfs", "dir"])
        .hint(name, "storage.source", ["local/incus", "/dev/sdb"])
        .hint(name, "metrics_certificate", [certificate])
        .hint(name, "timeouts.create", durations)
        .hint(name, "timeouts.update", durations)
        .hint(name, "timeouts.delete", durations)
}

fn trust(run: Conformance) -> Conformance {
    let name = "homelab_trust";
    let break_glass = include_str!("../../src/resources/seed/tests/break-glass.crt");
    let other = include_str!("../../../modules/fleet/tests/joiner.crt");
    let laptop = Value::Map([("laptop".to_owned(), other.into())].into());
    run.walk(name, Walk::ValidateAndPlan)
        .hint(name, "break_glass_certificate", [break_glass])
        .hint(name, "break_glass_key_wo", [Value::Null])
        .hint(name, "joiner_certificate", [Value::Null, other.into()])
        .hint(name, "client_certificates", [Value::Null, laptop])
        .hint(name, "metrics_certificates", [Value::Null])
}

fn devices(run: Conformance) -> Conformance {
    let container = |tag: &str, time: &str| {
        let container = Value::object([
            (
                "image",
                Value::object([("reference", format!("web:{tag}").into())]),
            ),
            ("health", Value::object([("min_healthy_time", time.into())])),
            (
                "secrets_wo",
                Value::Map([("TOKEN".to_owned(), "secret".into())].into()),
            ),
            ("secrets_wo_version", 1_u64.into()),
        ]);
        Value::Map([("web".to_owned(), container)].into())
    };
    let containers = [
        container("1", "30s"),
        container("1", "0.5m"),
        container("2", "30s"),
    ];
    let placements = ["pi", "shed"].map(|device| Value::object([("device", device.into())]));
    let run = ["homelab_device", "homelab_device_app"]
        .into_iter()
        .fold(run, |run, name| {
            run.walk(name, Walk::ValidateAndPlan)
                .hint(name, "name", ["pi", "shed"])
                .hint(name, "timeouts", [Value::Null])
        });
    run.hint("provider", "nats", [Value::Null])
        .hint(
            "homelab_device",
            "agent.reference",
            [format!("agent:0.2.0@sha256:{}", "ab".repeat(32))],
        )
        .hint("homelab_device", "password_wo_version", [1_u64, 2])
        .hint("homelab_device_app", "placement", placements)
        .hint("homelab_device_app", "containers", containers)
}

/// Returns the number of cases per resource. The nightly workflow sets 256.
fn cases() -> u32 {
    let asked = std::env::var("CONFORMANCE_CASES").ok();
    asked.map_or(64, |number| number.parse().expect("a number"))
}

#[tokio::test]
async fn the_provider_keeps_to_every_rule() {
    let folder = tempfile::tempdir().expect("a folder");
    let cases = cases();
    let run = conformance(&folder).cases(cases).run();
    let report = run.await.expect("a running provider");
    assert!(report.is_sound(), "{report}");
    for name in ["homelab_seed", "homelab_trust"] {
        let tally = report.tally(name).expect(name);
        assert!(tally.updated > cases / 16, "{report}");
    }
    for name in [
        "homelab_network",
        "homelab_cluster_member",
        "homelab_app",
        "homelab_stack",
        "homelab_private_network",
        "homelab_job",
        "homelab_device",
        "homelab_device_app",
    ] {
        let tally = report.tally(name).expect(name);
        assert!(
            tally.updated > cases / 16 && tally.replaced > cases / 32,
            "{report}"
        );
    }
    let mut all = report.tallies.iter();
    assert!(all.all(|tally| tally.cases == cases), "{report}");
}

#[tokio::test]
async fn exclusive_apps_with_volumes_keep_to_every_rule() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = exclusive_app(conformance(&folder)).cases(cases()).run();
    let report = run.await.expect("a running provider");
    let apps = report.tally("homelab_app").expect("apps");
    assert!(report.is_sound() && apps.updated > cases() / 16, "{report}");
}

/// Sets valid values for the attributes that protect data, or leaves them out.
fn protection(run: Conformance, name: &str, is_allowed: bool) -> Conformance {
    let run = run.hint(name, "start_without.*", ["/cache", "db-data"]);
    let run = run.hint(name, "backup_secrets_wo", [Value::Null]).hint(
        name,
        "backup_secrets_wo_version",
        [1_u64, 2],
    );
    if !is_allowed {
        let attributes = ["snapshot_before_upgrade", "standby", "backup"];
        return attributes.into_iter().fold(run, |run, attribute| {
            run.hint(name, attribute, [Value::Null])
        });
    }
    run.hint(name, "standby.every", ["5m", "300s", "1h"])
        .hint(name, "standby.member", ["m3"])
        .hint(name, "standby.failover", ["manual", "auto"])
        .hint(name, "standby.max_loss", ["2h", "120m"])
        .hint(
            name,
            "backup.repository",
            ["s3:https://s3.example.net/a", "b2:bucket"],
        )
        .hint(name, "backup.every", ["24h", "1440m", "1h"])
        .hint(name, "backup.at", ["03:00", "23:30"])
        .hint(name, "backup.timezone", [Value::Null])
        .hint(name, "backup.test_every", ["168h", "24h"])
        .hint(name, "backup.nfs", [Value::Null])
        .hint(name, "backup.smb", [Value::Null])
        .hint(
            name,
            "backup.secrets_wo",
            [
                Value::Null,
                Value::Map([("RESTIC_PASSWORD".to_owned(), "of-the-backups".into())].into()),
            ],
        )
        .hint(name, "backup.secrets_wo_version", [1_u64, 2])
        .hint(name, "backup.keep", [Value::Null])
        .hint(name, "backup.image.reference", ["restic/restic:0.18.1"])
        .always(name, ["backup_secrets_wo_version"])
}
