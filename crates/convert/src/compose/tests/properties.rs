//! Tests that no input panics, and that each key is converted or reported.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

/// One valid setting for most keys of a service, and two unknown ones.
const SETTINGS: &[&str] = &[
    "annotations: {a: b}",
    "build: .",
    "cap_add: [NET_ADMIN]",
    "cap_drop: [MKNOD]",
    "cgroup: host",
    "command: a b",
    "configs: [c]",
    "container_name: box",
    "cpu_shares: 2",
    "cpus: 2",
    "cpuset: 0-1",
    "depends_on: [db]",
    "deploy: {replicas: 1}",
    "devices: [/dev/ttyS0]",
    "dns: 1.1.1.1",
    "dns_search: [lan]",
    "entrypoint: [a]",
    "env_file: a.env",
    "environment: [A=b]",
    "expose: [80]",
    "extends: db",
    "extra_hosts: ['a:1.1.1.1']",
    "gpus: all",
    "group_add: [video]",
    "healthcheck: {test: a}",
    "hostname: a",
    "init: true",
    "ipc: host",
    "labels: [a=b]",
    "links: ['db:base']",
    "logging: {driver: none}",
    "mem_limit: 1g",
    "mem_reservation: 1g",
    "network_mode: none",
    "networks: [a]",
    "pid: host",
    "pids_limit: 9",
    "ports: ['80:80']",
    "privileged: false",
    "profiles: [a]",
    "read_only: true",
    "restart: always",
    "runtime: runc",
    "scale: 2",
    "secrets: [s]",
    "security_opt: [no-new-privileges]",
    "shm_size: 1g",
    "stop_grace_period: 1m",
    "stop_signal: SIGINT",
    "sysctls: [a.b=1]",
    "tmpfs: /tmp",
    "tty: true",
    "ulimits: {nofile: 9}",
    "user: '1'",
    "volumes: [/data]",
    "volumes_from: [db]",
    "working_dir: /a",
    "x-own: 1",
    "unknown: 1",
];

const REST: &str = "  db: {image: a, environment: [INHERITED=a], cap_drop: [MKNOD]}\nconfigs: {c: {content: a}}\nsecrets: {s: {environment: S}}\n";

/// Text from the pieces that the readers treat specially.
fn text() -> impl Strategy<Value = String> {
    let pieces = [
        "$",
        "${",
        "${A",
        "${E}",
        "${Aé}",
        "$PASS",
        "}",
        ":-",
        ":",
        "/",
        ".",
        "=",
        " ",
        "'",
        "\"",
        "\\",
        "\n",
        "é",
        "80",
        "-",
        "a",
        "://u:p@",
        "password=",
        "sh -c ",
        "`",
        "Host(",
        "%{",
        "\u{fffc}",
        "curl -u ",
    ];
    prop::collection::vec(prop::sample::select(pieces.to_vec()), 0..12)
        .prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn each_key_is_converted_or_reported(others in prop::sample::subsequence(SETTINGS.to_vec(), 0..3), setting in prop::sample::select(SETTINGS)) {
        let others = Vec::from_iter(others.into_iter().filter(|other| *other != setting)).join("\n");
        let [with, without] = [setting, ""].map(|first| file(&(web(&format!("{first}\n{others}")) + REST)));
        let is_reported = with.report.iter().any(|one| one.location.line == Some(4));
        prop_assert!(is_reported || with.hcl != without.hcl || !without.hcl.contains("demo-web"), "{setting} is dropped");
    }

    #[test]
    fn no_value_panics_or_breaks_the_hcl(text in text()) {
        let quoted = format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"));
        let key = SETTINGS[text.bytes().map(usize::from).sum::<usize>() % SETTINGS.len()].split(':').next().unwrap_or_default();
        for settings in [
            format!("{key}: {quoted}"),
            format!("environment: {{A: {quoted}}}\ncommand: {quoted}\nhealthcheck: {{test: [CMD, a, {quoted}]}}"),
            format!("ports: [{quoted}]\nvolumes: [{quoted}]\ndevices: [{quoted}]"),
            format!("labels: {{caddy: {quoted}, traefik.http.routers.a.rule: {quoted}}}"),
        ] {
            project(&[("compose.yaml", &(web(&settings) + REST)), (".env", "E=\nPASS=é é")], |_| {});
        }
        for r#type in ["nfs", "cifs"] {
            let options = quoted.replacen('"', "\"addr=a,", 1).replace(' ', ",");
            for (options, device) in [(options.as_str(), "//a/b"), ("addr=a", quoted.as_str())] {
                let volumes = format!("volumes: {{v: {{driver_opts: {{type: {type}, o: {options}, device: {device}}}}}}}\n");
                project(&[("compose.yaml", &(web("volumes: ['v:/v']") + &volumes)), (".env", "E=\nPASS=é é")], |_| {});
            }
        }
        project(&[("compose.yaml", &text), (".env", &format!("A={text}"))], |_| {});
    }
}
