//! Plans a `homelab_seed` by rendering its files, so that the plan shows which files change. New keys, and the files
//! that contain them, stay unknown until the apply.

use std::collections::BTreeMap;

use domain_machines::install::seed::{Advice, Declared};
use domain_spec::value::given::Given;
use domain_spec::value::hex::hex;
use sha2::{Digest as _, Sha256};
use tfplugin::{Diagnostic, Diagnostics, Plan, Value};

use super::installed;
use super::keys::MachineKeys;
use super::model::{declared, holds_secrets, machine_name, with_defaults};
use super::schema::KEY_ATTRIBUTES;
use crate::strict;

/// The contents of a seed's files by name. A content may be unknown.
pub(super) type Files = BTreeMap<String, Given<String>>;

/// Sets the computed attributes of a plan.
pub(super) fn plan(plan: &mut Plan<'_>) {
    if plan.is_destroy() {
        return;
    }
    let config = &with_defaults(plan.config, plan.prior);
    let written = match config.attr("output") {
        Value::Null => Value::Null,
        Value::Unknown => Value::Unknown,
        _ => Value::Bool(true),
    };
    // A missing output file also counts as a change. Render everything again, as the apply will.
    if plan.changed() || plan.prior.attr("written") != &written || lacks_trust_file(plan) {
        match MachineKeys::kept(plan.prior, config) {
            Ok(kept) => complete(plan, &declared(config), &kept),
            Err(diagnostic) => plan.diagnostics.push(diagnostic),
        }
        warn_of_plain_text(plan);
    }
    plan.set("written", written);
}

/// Whether the seed in the state lacks the file that lets the user log in to Operations Center or Migration Manager.
/// The provider's first release omitted that file, so the plan renders such a seed again, with the same keys.
fn lacks_trust_file(plan: &Plan<'_>) -> bool {
    let file = declared(plan.config).trust_file();
    file.is_some_and(|name| plan.prior.attr("files").attr(&name).is_null())
}

fn complete(plan: &mut Plan<'_>, seed: &Declared, kept: &MachineKeys) {
    let name = machine_name(plan.config);
    let rendered = files(seed, kept);
    plan.set("files", map(rendered.as_ref(), String::clone));
    plan.set("sha256", map(rendered.as_ref(), |content| sha256(content)));
    for (attribute, value) in KEY_ATTRIBUTES
        .into_iter()
        .zip(key_attribute_values(seed, kept))
    {
        plan.set(attribute, value);
    }
    let advice = seed.advice().into_iter();
    plan.diagnostics
        .extend(advice.map(|one| warning(name, one)));
    if plan.is_update() {
        let warnings = installed::warnings(plan.prior, &plan.planned);
        plan.diagnostics.extend(warnings);
    }
}

/// Renders the seed's files. Returns `None` while the set of file names is unknown.
pub(super) fn files(seed: &Declared, kept: &MachineKeys) -> Option<Files> {
    seed.file_names_are_known()
        .then(|| seed.render(Some(&kept.keys)))
}

/// Returns the values of the [`KEY_ATTRIBUTES`] attributes, in order.
pub(super) fn key_attribute_values(seed: &Declared, kept: &MachineKeys) -> [Value; 4] {
    let public_key = match (&seed.wireguard, kept.public_key()) {
        (Given::Absent, _) => Given::Absent,
        (Given::Known(_), Some(key)) => Given::Known(key),
        _ => Given::Unknown,
    };
    let hub_peer = match &public_key {
        Given::Known(key) => seed.hub_peer(key),
        Given::Absent => Given::Absent,
        Given::Unknown => Given::Unknown,
    };
    let or_unknown = |text: Option<&String>| text.map_or(Value::Unknown, Value::from);
    [
        value(public_key),
        value(hub_peer),
        or_unknown(kept.keys.metrics_certificate.as_ref()),
        or_unknown(kept.metrics_key.as_ref()),
    ]
}

fn value(given: Given<String>) -> Value {
    match given {
        Given::Absent => Value::Null,
        Given::Unknown => Value::Unknown,
        Given::Known(text) => text.into(),
    }
}

/// Returns a map from each file's name to `read(content)`. An unknown content gives an unknown value.
pub(super) fn map(files: Option<&Files>, read: impl Fn(&String) -> String) -> Value {
    let one = |(name, content): (&String, &Given<String>)| {
        let content = content.known().map(&read);
        (name.clone(), content.map_or(Value::Unknown, Value::from))
    };
    match files {
        Some(files) => Value::Map(files.iter().map(one).collect()),
        None => Value::Unknown,
    }
}

pub(super) fn sha256(content: impl AsRef<[u8]>) -> String {
    hex(&Sha256::digest(content))
}

const ENCRYPT: &str = "Save the output of `age-keygen -y KEY_FILE`, and set:\n\n  encrypt_to = [file(\"keys/recipient.txt\")]\n\n\
    Later, `homelabctl image write --identity` decrypts the seed.";

fn is_plain(config: &Value) -> bool {
    !config.attr("output").is_null() && config.attr("encrypt_to").is_null()
}

/// Returns the error of an apply that would write secrets in plain text without being told to.
pub(super) fn plain_secrets(config: &Value) -> Option<Diagnostic> {
    (is_plain(config) && holds_secrets(&declared(config))).then(|| {
        let name = machine_name(config);
        Diagnostic::error(format!("The seed of machine {name} has secrets, and no `encrypt_to`"))
            .detail(format!(
                "The apply refuses to write it. {ENCRYPT} To write it in plain text, set:\n\n  encrypt_to = []"
            ))
            .at("encrypt_to")
    })
}

fn warn_of_plain_text(plan: &mut Plan<'_>) {
    let refusals = plain_secrets(plan.config).into_iter().collect();
    plan.diagnostics
        .extend(strict::announce(Diagnostics::new(), refusals));
}

fn warning(name: &str, advice: Advice) -> Diagnostic {
    match advice {
        Advice::PlainServer => {
            Diagnostic::warning(format!("Machine {name} will be a standalone server"))
                .detail(
                    "The machine has no role or no fixed address, so it can't join a cluster. To let it join, set the \
                     machine's `role`, `network` and `address`.",
                )
                .at("machine")
        }
        Advice::HubByAddress => {
            Diagnostic::warning(format!("Machine {name} names its WireGuard hub by an IP address"))
                .detail(
                    "wireguard.hub.endpoint is an IP address, and it can't change after the installation. If the hub gets another \
                     address, you have to install every machine again. Use a DNS name.",
                )
                .at(tfplugin::Path::new("wireguard").attr("hub").attr("endpoint"))
        }
        Advice::WindowsInUtc => {
            Diagnostic::warning(format!("The maintenance windows of machine {name} are in UTC"))
                .detail(
                    "IncusOS interprets maintenance windows in the machine's time zone, which is UTC by default. Add \
                     time = { timezone = \"Europe/Vienna\" } with your own zone, or \"UTC\" if you mean UTC.",
                )
                .at(tfplugin::Path::new("update").attr("maintenance_windows"))
        }
        Advice::TailscaleWithoutKey => {
            Diagnostic::warning(format!("Machine {name} never joins the tailnet"))
                .detail(
                    "`tailscale` has no `auth_key`. IncusOS tries to join once, at its first start, and needs a key \
                     for that. Set `auth_key` to a key from the admin console of Tailscale, or remove `tailscale`.",
                )
                .at("tailscale")
        }
        Advice::UnknownBus => {
            Diagnostic::warning(format!("IncusOS probably finds no disk on machine {name}"))
                .detail(
                    "IncusOS knows the buses nvme, scsi, usb, mmc and virtio, and install_disk.bus is none of them. \
                     Write \"scsi\" for a SATA disk.",
                )
                .at(tfplugin::Path::new("machine").attr("install_disk").attr("bus"))
        }
        Advice::SmallDisk => Diagnostic::warning(format!("Machine {name} may have too small a disk"))
            .detail(
                "IncusOS needs a disk of 50 GiB or more, but install_disk.min_size allows smaller disks. Set min_size to 50GiB or more.",
            )
            .at(tfplugin::Path::new("machine").attr("install_disk")),
    }
}
