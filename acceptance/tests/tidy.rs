//! Checks the workspace: each crate's imports, each file's header and length, and that a test or a lint enforces each
//! documented invariant. Clippy and cargo-deny check the forbidden calls and crates.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The hard limit for the length of a source file. Aim for about 250 lines.
const MAX_LINES: usize = 500;

/// The deciding crates below `crates/domain`, and those of them that each one may import.
const DOMAIN: [(&str, &[&str]); 7] = [
    ("spec", &[]),
    ("fleet", &["spec"]),
    ("machines", &["spec", "fleet"]),
    ("devices", &["spec", "fleet"]),
    ("workloads", &["spec", "fleet"]),
    ("protection", &["spec", "fleet", "workloads"]),
    ("automation", &["spec", "fleet", "workloads", "protection"]),
];

/// The folder of each other crate, and the crates of this workspace that its product code may import. `domain` stands
/// for all deciding crates.
const CRATES: [(&str, &[&str]); 17] = [
    ("crates/convert", &["domain"]),
    ("crates/incus", &[]),
    ("crates/judge", &[]),
    ("crates/launcher", &[]),
    ("crates/media", &[]),
    ("crates/secrets", &[]),
    ("crates/tfplugin", &[]),
    ("crates/tunnel", &[]),
    ("crates/nats", &["domain"]),
    ("crates/reconcile", &["domain", "incus"]),
    ("crates/simulator", &["domain"]),
    ("crates/status", &["domain"]),
    (
        "provider",
        &[
            "domain",
            "incus",
            "media",
            "nats",
            "reconcile",
            "secrets",
            "tfplugin",
        ],
    ),
    // The console runs the commands of `homelabctl`.
    (
        "agent",
        &["domain", "homelabctl", "incus", "reconcile", "status"],
    ),
    ("device", &["domain", "nats"]),
    (
        "cli",
        &[
            "convert",
            "domain",
            "incus",
            "media",
            "nats",
            "reconcile",
            "secrets",
            "status",
            "tunnel",
        ],
    ),
    // Acceptance tests parse raw HTTP and JSON. If they used the product's types, bugs in those types would go
    // unnoticed.
    ("acceptance", &["judge"]),
];

/// The modules of `reconcile`, floor by floor from the bottom. Each may import only those before it.
const FLOORS: [&str; 6] = [
    "error clock sequencer cluster context store",
    "observe admission tombstone devices logs volume image service snapshot",
    "workload network_lease networking hosts health needs stack_app joiner preflight rollout",
    "protection operation",
    "app stack job trust member",
    "update reboot shutdown recovery notify status usage uninstall self_test doctor agent console",
];

/// The files of `reconcile` that import a module above them, each with that module. Don't add to them.
const UPWARD_IMPORTS: [(&str, &str); 11] = [
    // The acting agent brings its own tools to each change.
    ("context/acting.rs", "member"),
    ("context/acting.rs", "network_lease"),
    ("context/tunnels.rs", "devices"),
    // The fence reads the records before each write, and the records are written through the fence.
    ("context/fence.rs", "store"),
    // A handover waits for the agents, and a snapshot has the forwards.
    ("service/handover.rs", "snapshot"),
    // The export of a disk may take as long as a move.
    ("volume/root_disk/archive.rs", "protection"),
    // A move, a snapshot and a stop each have to finish other work first.
    ("protection/returned.rs", "job"),
    ("protection/upgrade.rs", "operation"),
    ("rollout/execute/root_disk.rs", "protection"),
    ("workload.rs", "rollout"),
    // The revision that another process has left may be a tombstone.
    ("rollout/resume.rs", "app"),
];

#[test]
fn modules_of_reconcile_import_only_what_is_below_them() {
    let order = Vec::from_iter(FLOORS.iter().flat_map(|floor| floor.split(' ')));
    let rank = |module: &str| order.iter().position(|one| *one == module);
    let (mut wrong, mut upward) = (Vec::new(), BTreeSet::new());
    for path in files(".rs") {
        let Some(file) = path.strip_prefix("crates/reconcile/src/") else {
            continue;
        };
        let module = file.split(['/', '.']).next().unwrap_or_default();
        if module != "lib" && rank(module).is_none() {
            wrong.push(format!("add the module {module} to FLOORS"));
        }
        for other in imported_modules(&read(&path)) {
            if module != "lib" && rank(&other) > rank(module) {
                upward.insert((file.to_owned(), other));
            }
        }
    }
    let allowed =
        BTreeSet::from(UPWARD_IMPORTS.map(|(file, other)| (file.to_owned(), other.to_owned())));
    for (file, other) in upward.difference(&allowed) {
        wrong.push(format!("{file} imports {other}"));
    }
    for (file, other) in allowed.difference(&upward) {
        wrong.push(format!(
            "{file} no longer imports {other}; remove it from UPWARD_IMPORTS"
        ));
    }
    assert_none("FLOORS doesn't allow these imports:", &wrong);
}

/// Returns the first name after each `crate::` in the product code of a file, or each name in the braces after it.
fn imported_modules(text: &str) -> Vec<String> {
    let product = text
        .split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap_or_default();
    let lines = product
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"));
    let first_name = |path: &str| {
        let mut names = path
            .trim()
            .split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        names.next().unwrap_or_default().to_owned()
    };
    let mut modules = Vec::new();
    for rest in String::from_iter(lines).split("crate::").skip(1) {
        match rest.strip_prefix('{').and_then(|list| list.split_once('}')) {
            Some((list, _)) => modules.extend(list.split(',').map(first_name)),
            None => modules.push(first_name(rest)),
        }
    }
    modules
}

#[test]
fn crates_import_only_what_is_below_them() {
    let manifests = files("Cargo.toml");
    assert_eq!(
        manifests.len(),
        folders().count(),
        "add the new crate to CRATES or DOMAIN"
    );
    let mut wrong = Vec::new();
    for (folder, allowed) in CRATES {
        for name in dependencies(folder) {
            let group = if name.starts_with("domain-") {
                "domain"
            } else {
                &name
            };
            if root().join("crates").join(group).is_dir() && !allowed.contains(&group) {
                wrong.push(format!("{folder} imports {name}"));
            }
        }
    }
    assert_none("CRATES doesn't allow these imports:", &wrong);
}

#[test]
fn deciding_crates_import_each_other_one_way() {
    let mut wrong = Vec::new();
    for (own, allowed) in DOMAIN {
        for name in dependencies(&format!("crates/domain/{own}")) {
            if name
                .strip_prefix("domain-")
                .is_some_and(|other| !allowed.contains(&other))
            {
                wrong.push(format!("domain-{own} imports {name}"));
            }
        }
    }
    assert_none("DOMAIN doesn't allow these imports:", &wrong);
}

/// A change of OpenTofu's plugin protocol should affect only `tfplugin`.
#[test]
fn only_tfplugin_imports_the_protocol_crates() {
    let protocol = [
        "prost",
        "prost-types",
        "protox",
        "rmpv",
        "tonic",
        "tonic-prost",
        "tonic-prost-build",
    ];
    assert_none(
        "use the types of tfplugin instead of these crates:",
        &imports_outside(&["crates/tfplugin"], &protocol),
    );
}

/// All requests must go through the crate `incus`, which adds logging, certificate checks and failover.
#[test]
fn only_incus_imports_an_http_client() {
    let http = [
        "hyper",
        "hyper-util",
        "reqwest",
        "tokio-tungstenite",
        "ureq",
    ];
    // Three others may import HTTP crates too, because they implement servers. A device talks to Podman, never to Incus.
    let allowed = [
        "device",
        "crates/incus",
        "crates/simulator",
        "crates/status",
        "crates/tfplugin",
    ];
    assert_none(
        "send requests through the crate incus instead of these crates:",
        &imports_outside(&allowed, &http),
    );
}

/// `domain` must have no side effects. Clippy checks its calls to `std`, and this test checks its dependencies.
#[test]
fn domain_imports_only_pure_crates() {
    let pure = [
        "base16ct",
        "base64",
        "croner",
        "ipnet",
        "percent-encoding",
        "schemars",
        "serde",
        "serde_json",
        "sha2",
        "shlex",
        "thiserror",
        "x509-cert",
    ];
    let deciding = folders().filter(|folder| folder.starts_with("crates/domain/"));
    let mut others: Vec<String> = deciding.flat_map(|folder| dependencies(&folder)).collect();
    others.retain(|name| !pure.contains(&name.as_str()) && !name.starts_with("domain-"));
    assert_none(
        "domain may import only crates without I/O, clock and randomness; if these have none, add them to this test:",
        &others,
    );
}

#[test]
fn files_have_a_header_and_are_short() {
    let mut wrong = Vec::new();
    for path in files(".rs") {
        let text = read(&path);
        if !text.starts_with("//! ") {
            wrong.push(format!("{path}: begin with a `//!` comment"));
        }
        let lines = text.lines().count();
        if lines > MAX_LINES {
            wrong.push(format!("{path}: {lines} lines; the limit is {MAX_LINES}"));
        }
    }
    assert_none("these files lack a header or are too long:", &wrong);
}

/// Each invariant in `docs/contributing/architecture.md` must name its check: `file.rs::test_name`, `clippy.toml` or `deny.toml`.
#[test]
fn every_invariant_names_a_test_that_exists() {
    let invariants = invariants(&read("docs/contributing/architecture.md"));
    assert!(
        !invariants.is_empty(),
        "docs/contributing/architecture.md has no numbered list under `## Invariants`"
    );
    let mut wrong = Vec::new();
    for (number, invariant) in (1..).zip(&invariants) {
        let quoted = invariant.split('`').skip(1).step_by(2);
        let checks: Vec<&str> = quoted.filter(|text| is_check(text)).collect();
        if checks.is_empty() {
            wrong.push(format!(
                "invariant {number} names no test, clippy.toml or deny.toml"
            ));
        }
        for check in checks.into_iter().filter(|check| !exists(check)) {
            wrong.push(format!("invariant {number}: {check} doesn't exist"));
        }
    }
    assert_none(
        "correct the invariants in docs/contributing/architecture.md:",
        &wrong,
    );
}

/// Returns the numbered items of the section "Invariants", each with its continuation lines.
fn invariants(page: &str) -> Vec<String> {
    let section = page.lines().skip_while(|line| *line != "## Invariants");
    let mut items: Vec<String> = Vec::new();
    for line in section.skip(1).take_while(|line| !line.starts_with("## ")) {
        let number = line.split_once(". ").map(|(number, _)| number);
        if number.is_some_and(|number| number.parse::<u32>().is_ok()) {
            items.push(String::new());
        }
        if let Some(item) = items.last_mut() {
            item.push_str(line);
        }
    }
    items
}

fn is_check(text: &str) -> bool {
    text.contains(".rs::") || text.ends_with("clippy.toml") || text.ends_with("deny.toml")
}

fn exists(check: &str) -> bool {
    match check.split_once("::") {
        Some((path, test)) => fs::read_to_string(root().join(path))
            .is_ok_and(|text| text.contains(&format!("fn {test}("))),
        None => root().join(check).is_file(),
    }
}

fn assert_none(advice: &str, findings: &[String]) {
    assert!(findings.is_empty(), "{advice}\n  {}", findings.join("\n  "));
}

/// Reports each crate that depends on one of `names`, unless the crate's folder is in `allowed`.
fn imports_outside(allowed: &[&str], names: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    for folder in folders() {
        for name in dependencies(&folder) {
            if names.contains(&name.as_str()) && !allowed.contains(&folder.as_str()) {
                found.push(format!("{folder} imports {name}"));
            }
        }
    }
    found
}

fn folders() -> impl Iterator<Item = String> {
    let deciding = DOMAIN.map(|(name, _)| format!("crates/domain/{name}"));
    CRATES
        .map(|(folder, _)| folder.to_owned())
        .into_iter()
        .chain(deciding)
}

/// Returns the names of a crate's dependencies on all platforms, without its dev-dependencies.
fn dependencies(folder: &str) -> Vec<String> {
    let mut is_dependency = false;
    let mut names = Vec::new();
    for line in read(&format!("{folder}/Cargo.toml")).lines() {
        if line.starts_with('[') {
            is_dependency = line.ends_with("dependencies]") && !line.ends_with("dev-dependencies]");
        } else if is_dependency
            && !line.starts_with('#')
            && let Some((name, _)) = line.split_once(['.', ' ', '='])
        {
            names.push(name.to_owned());
        }
    }
    names
}

/// Lists the files in all crates whose paths end with `ending`. The paths are relative to the workspace root.
fn files(ending: &str) -> Vec<String> {
    let mut folders = ["crates", "provider", "agent", "device", "cli", "acceptance"]
        .map(String::from)
        .to_vec();
    let mut paths = Vec::new();
    while let Some(folder) = folders.pop() {
        let entries = fs::read_dir(root().join(&folder));
        let entries = entries.unwrap_or_else(|error| panic!("listing {folder}: {error}"));
        for entry in entries.flatten() {
            let path = format!("{folder}/{}", entry.file_name().display());
            if entry.path().is_dir() && entry.file_name() != "target" {
                folders.push(path);
            } else if path.ends_with(ending) {
                paths.push(path);
            }
        }
    }
    paths.sort();
    paths
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("reading {path}: {error}"))
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
