//! `operations-center.json` and `migration-manager.json`: the operator's certificate for an application that runs instead of
//! Incus. Both ignore `incus.json`, and allow no login without a trusted certificate.

use std::collections::BTreeMap;

use super::{VERSION, given, passed, settled, text};
use crate::install::seed::declared::Declared;
use crate::install::seed::extra;
use crate::install::seed::json::Json;
use crate::install::seed::release::Release;
use crate::value::certificate;
use crate::value::given::Given;

const APPLICATIONS: [&str; 2] = ["migration-manager", "operations-center"];
const FIELD: &str = "trusted_client_certificates";

/// The application that runs instead of Incus and has a file of its own for this.
pub(in crate::install::seed) fn application(seed: &Declared) -> Given<&'static str> {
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

/// The file of that application. While it is not known which one there is, both may come.
pub(super) fn render(seed: &Declared) -> BTreeMap<String, Given<String>> {
    let file = |name: &str, text| (format!("{name}.json"), text);
    match application(seed) {
        Given::Absent => BTreeMap::new(),
        Given::Unknown => APPLICATIONS.map(|name| file(name, Given::Unknown)).into(),
        Given::Known(name) => [file(name, given(trusting(seed, name)))].into(),
    }
}

/// What `extra_files` has for the application, and the break-glass certificate if it is not among the trusted ones.
fn trusting(seed: &Declared, name: &str) -> Option<String> {
    let files = settled(&seed.extra_files)?;
    let declared = files
        .and_then(|files| files.get(name))
        .unwrap_or(&Given::Absent);
    let mut fields = match settled(declared)? {
        None => vec![("version".to_owned(), Json::Text(VERSION.to_owned()))],
        Some(declared) => match extra::read(name, declared, Release::of(&seed.incusos_release)?) {
            Ok(Json::Object(fields)) => fields,
            // `check` refuses it.
            _ => return passed::passed(seed, name, &Given::Known(declared.clone())),
        },
    };
    let ours = settled(&seed.break_glass_certificate)?.map_or("", String::as_str);
    let position = fields.iter().position(|(name, _)| name == FIELD);
    let mut trusted = match position.map(|position| fields.remove(position).1) {
        Some(Json::List(trusted)) => trusted,
        _ => Vec::new(),
    };
    let is_ours = |one: &Json| matches!(one, Json::Text(text) if certificate::is_same(text, ours));
    if !trusted.iter().any(is_ours) {
        trusted.push(Json::Text(certificate::normalised(ours)));
    }
    // Behind the version, where it stands in the file's own order.
    fields.insert(1, (FIELD.to_owned(), Json::List(trusted)));
    text(&Json::Object(fields))
}
