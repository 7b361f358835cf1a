//! Changes random lines of a repository that has every key. No input may panic or give HCL that doesn't parse.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::tests::Outcome;

const REPOSITORY: &str = "\
kind: Network
name: lan
cidr: 10.1.0.0/24
gateway: 10.1.0.1
dhcp_excluded_range: 10.1.0.20-10.1.0.29
dns: [10.1.0.2]
dhcp:
  mode: off
  pool: 10.1.0.100-10.1.0.199
---
kind: Instance
name: attic
mac: 02:00:00:00:00:01
network: lan
static_ip: 10.1.0.25
cluster_role: bootstrap
os: incusos
runtime: incus
disk: single
nic: single
applications: [incus]
security:
  tpm: true
  secure_boot: true
---
kind: App
name: web
type: generic-exclusive
replicas: 3
image:
  server: https://images.example
  protocol: simplestreams
  alias: web/v1
  fingerprint: 0123456789ab
params:
  TITLE: hello
  TOKEN: hunter2
---
kind: Designation
primary: attic
";

const VALUES: [&str; 24] = [
    "",
    "''",
    "[]",
    "{}",
    "[a]",
    "{a: b}",
    "0",
    "7",
    "-1",
    "false",
    "full",
    "agent",
    "alloy",
    "oci",
    "per-node",
    "App",
    "'${a}\"%{'",
    "10.1.0.26",
    "255.255.255.255",
    "0.0.0.0/0",
    "10.0.0.0/8",
    "10.1.0.0/32",
    "0.0.0.0-255.255.255.255",
    "10.1.0.0-10.1.0.99",
];

fn value() -> impl Strategy<Value = String> {
    prop_oneof![4 => select(&VALUES[..]).prop_map(str::to_owned), 1 => any::<String>()]
}

/// Converts the repository with other values on some lines, which are counted from 0.
fn convert(changes: &[(usize, String)]) -> Outcome {
    let mut lines = Vec::from_iter(REPOSITORY.lines().map(str::to_owned));
    for (number, value) in changes {
        let key = lines[*number].split(':').next().unwrap_or_default();
        lines[*number] = format!("{key}: {value}");
    }
    Outcome::of_files(&[("fleet.yaml", &lines.join("\n"))])
}

/// A key is converted if its value matters for the result.
#[test]
fn each_key_is_converted_or_reported() {
    let original = convert(&[]);
    assert!(!original.hcl.is_empty(), "{:#?}", original.report);
    for (number, line) in REPOSITORY
        .lines()
        .enumerate()
        .filter(|(_, line)| line.contains(": "))
    {
        let place = format!(" fleet.yaml:{} ", number + 1);
        let is_reported = original.report.iter().any(|one| one.contains(&place));
        let matters = VALUES.iter().any(|value| {
            let changed = convert(&[(number, (*value).to_owned())]);
            !changed.hcl.is_empty() && changed.hcl != original.hcl
        });
        let value = line.split(": ").nth(1).unwrap_or_default();
        assert!(
            is_reported || matters || line.starts_with("kind") || original.hcl.contains(value),
            "{line}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, rng_seed: RngSeed::Fixed(31), failure_persistence: None, ..ProptestConfig::default() })]

    /// [`Outcome`] parses the HCL, and checks that there is none after an error.
    #[test]
    fn any_values_give_valid_hcl_or_an_error(changes in prop::collection::vec((any::<Index>(), value()), 1..4)) {
        let count = REPOSITORY.lines().count();
        let changes = Vec::from_iter(changes.into_iter().map(|(line, value)| (line.index(count), value)));
        let outcome = convert(&changes);
        prop_assert!(!outcome.hcl.contains("hunter2") && !outcome.report.concat().contains("hunter2"));
    }

    #[test]
    fn an_added_key_is_converted_or_reported(line in any::<Index>(), key in "added_[a-j]{1,6}") {
        let mut lines = Vec::from_iter(REPOSITORY.lines());
        let number = line.index(lines.len());
        let indent = if lines[number].starts_with(' ') { "  " } else { "" };
        let added = format!("{indent}{key}: value");
        lines.insert(number, &added);
        let outcome = Outcome::of_files(&[("fleet.yaml", &lines.join("\n"))]);
        let error = format!("Error fleet.yaml:{} ", number + 1);
        prop_assert!(outcome.hcl.contains(&key) || outcome.report.iter().any(|one| one.starts_with(&error)));
    }
}
