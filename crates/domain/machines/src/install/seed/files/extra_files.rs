//! Renders the files from `extra_files`, and merges the `tailscale` attribute into `services.json`.

use std::collections::BTreeMap;

use domain_spec::value::given::Given;

use super::{VERSION, if_known, known_or_unknown, tailscale, to_json, trust};
use crate::install::seed::declared::Declared;
use crate::install::seed::extra;
use crate::install::seed::json::Json;
use crate::install::seed::release::Release;

pub(super) fn render(seed: &Declared) -> BTreeMap<String, Given<String>> {
    let mut files = BTreeMap::new();
    let extra_files = seed.extra_files.known().into_iter().flatten();
    for (name, declared) in extra_files.filter(|(_, declared)| declared.is_set()) {
        if name != "services" && name != "network" {
            files.insert(
                format!("{name}.json"),
                known_or_unknown(passed(seed, name, declared)),
            );
        }
    }
    files.extend(trust::render(seed));
    let services = seed
        .extra_files
        .known()
        .and_then(|files| files.get("services"));
    let services = services.unwrap_or(&Given::Absent);
    if services.is_set() || seed.tailscale.is_set() {
        files.insert(
            "services.json".to_owned(),
            known_or_unknown(render_services(seed, services)),
        );
    }
    files
}

/// Renders a file of `extra_files` in normalised form. An invalid file stays unchanged; validation reports its errors.
pub(super) fn passed(seed: &Declared, name: &str, declared: &Given<String>) -> Option<String> {
    let declared = if_known(declared)??;
    if seed.incusos_release.is_unknown() {
        return None;
    }
    let release = Release::of(&seed.incusos_release).unwrap_or(Release::Oldest);
    match extra::read(name, declared, release) {
        Ok(file) => to_json(&file),
        Err(_) => Some(declared.clone()),
    }
}

/// Renders `services.json`, with Tailscale inserted among the user's services in alphabetical order.
fn render_services(seed: &Declared, services: &Given<String>) -> Option<String> {
    let Some(tailscale) = if_known(&seed.tailscale)? else {
        return passed(seed, "services", services);
    };
    let mut all = match if_known(services)? {
        None => Vec::new(),
        Some(services) => {
            match extra::read("services", services, Release::of(&seed.incusos_release)?) {
                Ok(Json::Object(fields)) => fields,
                _ => return Some(services.clone()),
            }
        }
    };
    all.retain(|(name, _)| name != "version" && name != "tailscale");
    let place = all
        .iter()
        .position(|(name, _)| name.as_str() > "tailscale")
        .unwrap_or(all.len());
    all.insert(
        place,
        ("tailscale".to_owned(), tailscale::render(tailscale)?),
    );
    all.insert(0, ("version".to_owned(), Json::Text(VERSION.to_owned())));
    to_json(&Json::Object(all))
}
