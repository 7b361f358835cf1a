//! Tests the conversion of repositories that differ from a small fleet in one way each.

use std::fs;

use super::*;
use crate::Severity;

const NETWORK: &str = "\
kind: Network
name: lan
cidr: 10.1.0.0/24
gateway: 10.1.0.1
dhcp_excluded_range: 10.1.0.20-10.1.0.29
dns: [10.1.0.1]
";

const WEB: &str =
    "kind: App\nname: web\ntype: generic-stateless\nreplicas: 2\nimage: {alias: web/v1}\n";
const AGENT: &str =
    "kind: App\nname: agent\ntype: agent\nreplicas: per-node\nimage: {alias: old/agent}\n";

/// Returns a machine of five lines, followed by `more`.
fn machine(name: &str, number: u8, more: &str) -> String {
    format!(
        "kind: Instance\nname: {name}\nmac: 02:00:00:00:00:{number:02x}\nnetwork: lan\n\
         security: {{tpm: true, secure_boot: true}}\n{more}"
    )
}

/// The result of a conversion.
pub(super) struct Outcome {
    /// All files, or nothing after an error.
    pub(super) hcl: String,
    /// One line for each diagnostic, such as `Error fleet.yaml:3 The …`.
    pub(super) report: Vec<String>,
}

impl Outcome {
    pub(super) fn of_files(files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        for (name, text) in files {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a subfolder");
            fs::write(path, text).expect("a file");
        }
        let (hcl, report) = match convert(folder.path()) {
            Ok(done) => (
                done.files.into_iter().map(|file| file.text).collect(),
                done.report,
            ),
            Err(report) => (String::new(), report),
        };
        assert_eq!(
            hcl.is_empty(),
            report.iter().any(|one| one.severity == Severity::Error)
        );
        hcl_edit::parser::parse_body(&hcl).expect("valid HCL");
        let prefix = format!("{}/", folder.path().display());
        let lines = report
            .iter()
            .map(|one| format!("{:?} {} {}", one.severity, one.location, one.message));
        Self {
            hcl,
            report: lines.map(|line| line.replace(&prefix, "")).collect(),
        }
    }

    fn of(documents: &[&str]) -> Self {
        Self::of_files(&[("fleet.yaml", &documents.join("---\n"))])
    }

    /// Compares without the alignment and the line breaks.
    #[track_caller]
    fn writes(&self, text: &str) -> &Self {
        let hcl = Vec::from_iter(self.hcl.split_whitespace()).join(" ");
        assert!(
            hcl.contains(text),
            "{text}\n{}\n{:#?}",
            self.hcl,
            self.report
        );
        self
    }

    #[track_caller]
    fn reports(&self, start: &str) -> &Self {
        assert!(
            self.report.iter().any(|line| line.starts_with(start)),
            "{start}\n{:#?}",
            self.report
        );
        self
    }

    #[track_caller]
    fn never_has(&self, text: &str) -> &Self {
        assert!(
            !self.hcl.contains(text) && !self.report.concat().contains(text),
            "{}\n{:#?}",
            self.hcl,
            self.report
        );
        self
    }
}

#[test]
fn machines_get_addresses_in_the_order_of_files_and_documents() {
    let first = [machine("zinc", 1, ""), machine("iron", 2, "")].join("---\n");
    let second = [
        machine("gold", 3, ""),
        machine("lead", 4, "static_ip: 10.1.0.21\n"),
    ]
    .join("---\n");
    let network = NETWORK.replace("[10.1.0.1]", "[10.1.0.22]");
    let outcome =
        Outcome::of_files(&[("b.yml", &second), ("a.yaml", &first), ("c.yaml", &network)]);
    for (name, address) in [("zinc", 20), ("lead", 21), ("iron", 23), ("gold", 24)] {
        outcome.writes(&format!("{name} = \"10.1.0.{address}\""));
    }
    outcome
        .reports("Guess b.yml:2 The machine has no `static_ip`")
        .writes("`incus cluster list`. gold =");
}

#[test]
fn the_static_range_follows_the_dhcp_settings() {
    for (settings, pin, range) in [
        (
            "dhcp: {pool: 10.1.0.2-10.1.0.199}",
            "",
            "10.1.0.200-10.1.0.255",
        ),
        (
            "dhcp: {mode: full, pool: 10.1.0.50-10.1.0.60}",
            "",
            "10.1.0.50-10.1.0.60",
        ),
        ("dhcp: {mode: full}", "", "10.1.0.0-10.1.0.255"),
        ("", "static_ip: 10.1.0.7\n", "10.1.0.7-10.1.0.7"),
    ] {
        let network = NETWORK.replace("dhcp_excluded_range: 10.1.0.20-10.1.0.29", settings);
        Outcome::of(&[&network, &machine("a", 1, pin)])
            .writes(&format!("static_range = \"{range}\""));
    }
}

#[test]
fn a_machine_without_an_address_gets_no_member() {
    let network = NETWORK.replace("dhcp_excluded_range", "#");
    Outcome::of(&[&network, &machine("a", 1, "")])
        .writes("resource \"homelab_instance\" \"dhcp\"")
        .reports("Warning fleet.yaml:9 The machine uses DHCP")
        .never_has("homelab_cluster_member");
}

#[test]
fn addresses_that_the_repository_lacks_become_variables() {
    Outcome::of(&["kind: Network\nname: lan\n", &machine("a", 1, "")])
        .writes("claims = var.lan.claims")
        .reports("Todo fleet.yaml:2 Only the web app");
    Outcome::of(&[&NETWORK.replace("gateway: 10.1.0.1", "gateway: ''")])
        .writes("gateway = var.lan_gateway");
}

#[test]
fn networks_that_only_homelab_ops_accepts_are_adjusted() {
    let network = NETWORK
        .replace("name: lan", "name: Home LAN")
        .replace("0.0/24", "0.9/24")
        .replace("[10", "['fd00::1', 10");
    Outcome::of(&[&network])
        .writes("name = \"home-lan\" cidr = \"10.1.0.0/24\"")
        .writes("dns = [\"10.1.0.1\"]")
        .reports("Warning fleet.yaml:6 An IPv6");
}

#[test]
fn missing_security_settings_are_false() {
    let with = |security| {
        Outcome::of(&[
            NETWORK,
            &machine("a", 1, "").replace("tpm: true, secure_boot: true", security),
        ])
    };
    with("secure_boot: yes").writes("security = { tpm = false }");
    with("tpm: True").writes("security = { secure_boot = false }");
    with("")
        .writes("security = null")
        .reports("Warning fleet.yaml:12 The machine declares neither");
}

#[test]
fn members_and_apps_are_imported_but_the_old_agent_is_not() {
    let (a, b) = (machine("a", 1, ""), machine("b", 2, ""));
    for designation in ["kind: Designation\nprimary: b\n", "primary: b\n"] {
        Outcome::of(&[AGENT, NETWORK, &a, &b, WEB, designation])
            .writes("to = homelab_cluster_member.node[each.key] id = each.key")
            .writes("to = homelab_app.web id = \"web\"")
            .writes("name = \"homelab-agent\" type = \"agent\"")
            .writes("primary = \"b\"")
            .writes("a = { mac = \"02:00:00:00:00:01\" role = \"join\"")
            .reports("Todo fleet.yaml:2 Stop the agents")
            .never_has("old/agent")
            .never_has("homelab_app.homelab_agent");
    }
}

#[test]
fn app_types_and_images_are_translated() {
    Outcome::of(&[&WEB.replace("generic-stateless", "wiki")])
        .writes("type = \"generic-stateless\"")
        .reports("Guess fleet.yaml:3");
    Outcome::of(&[&WEB
        .replace("generic-stateless", "alloy")
        .replace(": 2", ": per-node")])
    .writes("type = \"alloy\"")
    .writes("destinations = var.web_destinations");
    Outcome::of(&[&WEB.replace(
        "{alias",
        "{server: 'https://i.example', fingerprint: 0123456789ab, alias",
    )])
    .writes("protocol = \"incus\", fingerprint = \"0123456789ab\"");
}

#[test]
fn params_stay_text_and_secrets_stay_out() {
    let params = "params:\n  TITLE: ${file(\"x\")}\n  V: 1.10\n  DB_PASSWORD: hunter2\n  URL: pg://u:hunter2@db\n  \
                  FLAGS: --token=hunter2\n  a=hunter2: b\n  PEM: \"hunter2\\n\"\n  signingKey: hunter2\n  CREDENTIAL: hunter2\n";
    Outcome::of(&[&format!("{WEB}{params}")])
        .writes(r#"TITLE = "$${file(\"x\")}", V = "1.10""#)
        .writes("DB_PASSWORD = var.web_db_password")
        .writes("ephemeral = true")
        .reports("Warning fleet.yaml:12 The parameter is left out")
        .never_has("hunter2");
    Outcome::of(&[&WEB.replace("{alias", "{server: 'https://u:hunter2@i.example', alias")])
        .reports("Error fleet.yaml:5")
        .never_has("hunter2");
}

#[test]
fn files_as_editors_save_them_give_the_same_result() {
    let plain = [NETWORK, &machine("a", 1, ""), WEB].join("---\n");
    let anchored = plain
        .replace("gateway: 10", "gateway: &router 10")
        .replace("[10.1.0.1]", "[*router] # DNS");
    let saved = format!("\u{feff}---\n{anchored}---\n").replace('\n', "\r\n");
    assert_eq!(
        Outcome::of(&[&saved]).writes("homelab_app").hcl,
        Outcome::of(&[&plain]).hcl
    );
}

#[test]
fn files_of_other_tools_are_skipped() {
    Outcome::of_files(&[
        ("fleet.yaml", WEB),
        (".drone.yml", "kind: pipeline\n"),
        (".broken.yml", "{"),
        ("mkdocs.yml", "site_name: Lab\n"),
        (".github/workflows/ci.yml", "{"),
        ("drafts/network.yaml", NETWORK),
    ])
    .writes("homelab_app")
    .reports("Ignored mkdocs.yml")
    .reports("Warning drafts The YAML files")
    .never_has(".github")
    .never_has("homelab_network");
    Outcome::of_files(&[("mkdocs.yml", "site_name: Lab\n")]).reports("Error");
}

#[test]
fn all_errors_are_reported_at_once_with_their_lines() {
    let small = NETWORK.replace("10.1.0.29", "10.1.0.20");
    let outcome = Outcome::of_files(&[
        ("0.yaml", &small),
        ("a.yaml", &machine("a", 1, "statc_ip: 10.1.0.20\n")),
        (
            "b.yaml",
            &machine("b", 1, "static_ip: 10.1.0.99\ndisk: raid\n"),
        ),
        ("c.yaml", &machine("a", 3, "").replace(": lan", ": wan")),
        ("d.yaml", &machine("D", 4, "")),
        ("e.yaml", "kind: Pod\n---\nname: x\n"),
        ("f.yaml", "kind: Designation\nprimary: z\nepoch: 1\n"),
        ("g.yaml", &WEB.replace(": 2", ": 0")),
        ("h.yaml", "kind: App\n name: [\n"),
        ("i.yaml", "kind: Network\nname: dmz\ngateway: 10.2.0.1\n"),
    ]);
    for error in [
        "a.yaml:6 The key `statc_ip` is unknown here. Did you mean `static_ip`?",
        "b.yaml:3 Another machine has this MAC address, at a.yaml:3",
        "b.yaml:6 The pin of machine \"b\" cannot be used",
        "b.yaml:7 This value of `disk`",
        "c.yaml:2 Another machine has this name",
        "c.yaml:4 No `kind: Network`",
        "d.yaml:2 The machine name is not valid",
        "d.yaml:2 The network has no free address",
        "e.yaml:1 The kind is unknown",
        "e.yaml:3 The document has no `kind`",
        "f.yaml:2 No `kind: Instance`",
        "f.yaml:3 The key `epoch`",
        "g.yaml:4 The number of replicas",
        "h.yaml:2 The YAML is broken",
        "i.yaml:3 The network has addresses, but no `cidr`",
    ] {
        outcome.reports(&format!("Error {error}"));
    }
}
