//! Renders `operations-center.json` or `migration-manager.json` with the break-glass certificate, the operator's client
//! certificate for emergency access. These IncusOS applications run instead of Incus, ignore `incus.json`, and allow no
//! login without a trusted certificate.

use std::collections::BTreeMap;

use domain_spec::value::certificate;
use domain_spec::value::given::Given;

use super::{VERSION, extra_files, if_known, known_or_unknown, to_json};
use crate::install::seed::declared::Declared;
use crate::install::seed::extra;
use crate::install::seed::json::Json;
use crate::install::seed::release::Release;

const APPLICATIONS: [&str; 2] = ["migration-manager", "operations-center"];
const FIELD: &str = "trusted_client_certificates";

/// Returns the application that the seed installs instead of Incus, if any.
pub(crate) fn application(seed: &Declared) -> Given<&'static str> {
    let names = match &seed.applications {
        Given::Unknown => return Given::Unknown,
        Given::Absent => return Given::Absent,
        Given::Known(names) => names,
    };
    let is_named = |application: &&str| {
        names
            .iter()
            .any(|name| name.known().is_some_and(|name| name == application))
    };
    match APPLICATIONS.into_iter().find(is_named) {
        Some(application) => Given::Known(application),
        None if names.iter().any(Given::is_unknown) => Given::Unknown,
        None => Given::Absent,
    }
}

/// Renders `operations-center.json` or `migration-manager.json`, if the seed installs that application. While OpenTofu
/// doesn't know `applications` yet, returns both files with unknown content.
pub(super) fn render(seed: &Declared) -> BTreeMap<String, Given<String>> {
    let file = |name: &str, text| (format!("{name}.json"), text);
    match application(seed) {
        Given::Absent => BTreeMap::new(),
        Given::Unknown => APPLICATIONS.map(|name| file(name, Given::Unknown)).into(),
        Given::Known(name) => [file(
            name,
            known_or_unknown(render_with_certificate(seed, name)),
        )]
        .into(),
    }
}

/// Renders `{name}.json` from its entry in `extra_files`, if any, and makes the file trust `break_glass_certificate`.
fn render_with_certificate(seed: &Declared, name: &str) -> Option<String> {
    let files = if_known(&seed.extra_files)?;
    let declared = files
        .and_then(|files| files.get(name))
        .unwrap_or(&Given::Absent);
    let mut fields = match if_known(declared)? {
        None => vec![("version".to_owned(), Json::Text(VERSION.to_owned()))],
        Some(declared) => match extra::read(name, declared, Release::of(&seed.incusos_release)?) {
            Ok(Json::Object(fields)) => fields,
            // Pass an invalid file through unchanged. Validation reports its errors.
            _ => return extra_files::passed(seed, name, &Given::Known(declared.clone())),
        },
    };
    let ours = if_known(&seed.break_glass_certificate)?.map_or("", String::as_str);
    let position = fields.iter().position(|(name, _)| name == FIELD);
    let mut trusted = match position.map(|position| fields.remove(position).1) {
        Some(Json::List(trusted)) => trusted,
        _ => Vec::new(),
    };
    let is_ours = |one: &Json| matches!(one, Json::Text(text) if certificate::is_same(text, ours));
    if !trusted.iter().any(is_ours) {
        trusted.push(Json::Text(certificate::normalised(ours)));
    }
    // IncusOS's schema lists the trusted certificates right after `version`, so keep that order.
    fields.insert(1, (FIELD.to_owned(), Json::List(trusted)));
    to_json(&Json::Object(fields))
}
