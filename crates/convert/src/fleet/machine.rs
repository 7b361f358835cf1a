//! Reads `kind: Instance`, which describes a machine.

use std::net::Ipv4Addr;

use domain_machines::install::machine::Declared;
use domain_spec::value::issue::Step;
use domain_spec::value::mac::Mac;

use super::document::{Mapping, Text, check_unique, given, report_issue};
use super::network;
use crate::hcl::Object;
use crate::report::{Location, Report};
use crate::yaml::Node;

pub(super) struct Machine<'a> {
    pub(super) name: Text<'a>,
    /// `None` only after an error, like `network`.
    pub(super) mac: Option<Text<'a>>,
    pub(super) network: Option<Text<'a>>,
    pub(super) static_ip: Option<(Ipv4Addr, &'a Location)>,
    pub(super) role: Option<Text<'a>>,
    /// The attribute `security`, unless its defaults apply.
    pub(super) security: Option<Object>,
}

pub(super) fn read_all<'a>(documents: &'a [Node], report: &mut Report) -> Vec<Machine<'a>> {
    let machines = Vec::from_iter(documents.iter().filter_map(|one| read(one, report)));
    let names = machines
        .iter()
        .map(|one| (one.name.value, one.name.location));
    check_unique(names, "machine has this name", report);
    let macs = machines
        .iter()
        .filter_map(|one| Some((Mac::parse(one.mac?.value).ok()?, one.mac?.location)));
    check_unique(macs, "machine has this MAC address", report);
    let bootstraps = machines
        .iter()
        .filter_map(|one| one.role)
        .filter(|role| role.value == "bootstrap");
    check_unique(
        bootstraps.map(|role| ((), role.location)),
        "machine has the role `bootstrap`",
        report,
    );
    machines
}

fn read<'a>(node: &'a Node, report: &mut Report) -> Option<Machine<'a>> {
    let mut document = Mapping::document(node, report)?;
    let [name, mac, network] = ["name", "mac", "network"].map(|key| document.required(key));
    let static_ip = document.text("static_ip");
    let role = document.one_of("cluster_role", &["bootstrap", "join"]);
    let security = read_security(&mut document, node);
    read_defaults(&mut document);
    document.finish();

    let declared = Declared {
        name: given(name),
        mac: given(mac),
        ..Declared::default()
    };
    for issue in declared.check() {
        let text = if issue.path == [Step::Attribute("mac")] {
            mac
        } else {
            name
        };
        report_issue(
            &issue,
            text.map_or(&node.location, |text| text.location),
            report,
        );
    }
    let static_ip =
        static_ip.and_then(|text| Some((network::address(text, report)?, text.location)));
    Some(Machine {
        name: name?,
        mac,
        network,
        static_ip,
        role,
        security,
    })
}

/// In homelab-ops, `tpm` and `secure_boot` are false unless they are set. In the provider they are true.
fn read_security(document: &mut Mapping<'_, '_>, node: &Node) -> Option<Object> {
    let flags = document.child("security").map(|mut security| {
        let flags = (security.flag("tpm"), security.flag("secure_boot"));
        security.finish();
        flags
    });
    match flags.unwrap_or_default() {
        (true, true) => None,
        (false, true) => Some(Object::default().with("tpm", false)),
        (true, false) => Some(Object::default().with("secure_boot", false)),
        (false, false) => {
            document.report.warn(
                &node.get("security").unwrap_or(node).location,
                "The machine declares neither a TPM nor Secure Boot, but IncusOS needs one of them. The HCL assumes \
                 both. Set `security` before you install the machine again.",
            );
            None
        }
    }
}

/// Reads the keys for which homelab-ops supports only the value that is also the provider's default.
fn read_defaults(document: &mut Mapping<'_, '_>) {
    let mut defaults = Vec::new();
    for (key, value) in [
        ("os", "incusos"),
        ("runtime", "incus"),
        ("disk", "single"),
        ("nic", "single"),
    ] {
        defaults.extend(document.one_of(key, &[value]));
    }
    for application in document.texts("applications") {
        if application.value == "incus" {
            defaults.push(application);
        } else {
            document.report.warn(
                application.location,
                "Applications other than `incus` are left out, because the HCL has no install seeds. To install the \
                 machine again, list them in `applications` of a `homelab_seed`.",
            );
        }
    }
    for text in defaults {
        document
            .report
            .ignore(text.location, "The provider has the same default.");
    }
}
