//! Validates and normalises `extra_files`, the seed files that the user writes as JSON, against the schema of the
//! IncusOS release. A field outside the schema is an error, because IncusOS would reject the whole file. If the seed is
//! on an external medium, IncusOS does so without reporting an error.

mod fields;
pub(super) mod network;
mod rules;
mod validate;

use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, element};

use super::declared::Declared;
use super::json::{self, Json};
use super::release::Release;
use super::secret::quoted;

/// The files that the provider generates, each with the attributes that it is generated from.
const GENERATED_FILES: [(&str, &str); 4] = [
    ("applications", "applications"),
    (
        "incus",
        "machine, break_glass_certificate and joiner_certificate",
    ),
    ("install", "machine, with its install_disk and security"),
    ("update", "update"),
];

/// Returns the sorted names of all files that IncusOS reads, without extensions.
pub fn file_names() -> Vec<&'static str> {
    let mut names = fields::names();
    names.extend(GENERATED_FILES.map(|(name, _)| name));
    names.sort_unstable();
    names
}

/// The normalised file, or one message for each error in it.
type ReadResult = Result<Json, Vec<String>>;

pub(super) fn check(seed: &Declared, release: Option<Release>, issues: &mut Vec<Issue>) {
    let Given::Known(files) = &seed.extra_files else {
        return;
    };
    for (name, given) in files {
        // Skip a file whose content OpenTofu doesn't know yet. The content may turn out to be null, meaning no file.
        let Given::Known(text) = given else {
            continue;
        };
        let path = || element("extra_files", name);
        if let Err((summary, detail)) = check_name(name, release) {
            issues.push(Issue::new(path(), summary, detail));
            continue;
        }
        let Some(release) = release else {
            continue;
        };
        match read(name, text, release) {
            Err(faults) => {
                for fault in faults {
                    issues.push(Issue::new(
                        path(),
                        format!("The seed file {name} is not valid"),
                        fault,
                    ));
                }
            }
            Ok(file) if name == "services" && file.get("tailscale").is_some() => {
                if seed.tailscale.is_set() {
                    issues.push(Issue::new(
                        path(),
                        "Tailscale is declared twice in a seed",
                        "Both the `tailscale` attribute and the `services` file in extra_files configure Tailscale. Remove one of the two.",
                    ));
                }
            }
            Ok(file) if name == "network" => {
                if let Some(fault) = network::check_uplink_not_reused(&file, &seed.machine.mac) {
                    issues.push(Issue::new(
                        path(),
                        "The seed file network is not valid",
                        fault,
                    ));
                }
            }
            Ok(_) => {}
        }
    }
}

fn check_name(name: &str, release: Option<Release>) -> Result<(), (String, String)> {
    if let Some((_, attributes)) = GENERATED_FILES.iter().find(|(ours, _)| *ours == name) {
        return Err((
            format!("The seed file {name} is generated from attributes"),
            format!(
                "extra_files has the file {name:?}. Set {attributes} instead, and remove the file."
            ),
        ));
    }
    if let Some(file) = fields::file(name) {
        return match release {
            Some(release) if release < file.since => Err((
                format!("The release of IncusOS does not know the seed file {name}"),
                format!(
                    "This seed is rendered for release {release}. Expected incusos_release to be {} or later. To \
                     install an older release, remove the file.",
                    file.since
                ),
            )),
            _ => Ok(()),
        };
    }
    // Detect names such as `kernel.json` or `Kernel.YAML`, to suggest the right spelling.
    let lower = name.to_ascii_lowercase();
    let stem = lower.split('.').next().unwrap_or_default();
    let is_known =
        fields::file(stem).is_some() || GENERATED_FILES.iter().any(|(ours, _)| *ours == stem);
    let detail = if is_known {
        format!(
            "The file name is {}. Expected {stem:?}, in lower case and without an extension. The content must be JSON.",
            quoted(name)
        )
    } else {
        format!(
            "The file name is {}. Expected one of {}.",
            quoted(name),
            fields::names().join(", ")
        )
    };
    Err((
        "A seed file has a name that IncusOS does not look for".to_owned(),
        detail,
    ))
}

/// Parses and validates one file for `release`. The result has its fields in schema order, without nulls.
pub(super) fn read(name: &str, text: &str, release: Release) -> ReadResult {
    let json = json::parse(text).map_err(|error| {
        vec![format!(
            "The text is not JSON: {error}. Expected a JSON object, for example from jsonencode({{ … }})."
        )]
    })?;
    let Some(file) = fields::file(name) else {
        return Err(vec![
            "IncusOS does not look for a file of that name.".to_owned(),
        ]);
    };
    if !matches!(json, Json::Object(_)) {
        return Err(vec![format!(
            "The file's content is {}. Expected an object with the fields of the file.",
            json.kind()
        )]);
    }
    let mut faults = Vec::new();
    let file = validate::walk(file, json, release, &mut faults);
    if faults.is_empty() {
        rules::check(name, &file, &mut faults);
    }
    if faults.is_empty() {
        Ok(file)
    } else {
        Err(faults)
    }
}
