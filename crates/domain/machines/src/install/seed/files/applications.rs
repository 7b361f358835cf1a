//! Renders `applications.json`, which lists the applications that IncusOS downloads at first boot.

use serde::Serialize;

use super::{VERSION, if_known, list_if_known, to_json};
use crate::install::seed::declared::Declared;

#[derive(Serialize)]
struct File {
    version: &'static str,
    applications: Vec<Application>,
}

#[derive(Serialize)]
struct Application {
    name: String,
}

pub(super) fn render(seed: &Declared) -> Option<String> {
    let names = match if_known(&seed.applications)? {
        None => vec!["incus".to_owned()],
        Some(_) => list_if_known(&seed.applications)?,
    };
    to_json(&File {
        version: VERSION,
        applications: names.into_iter().map(|name| Application { name }).collect(),
    })
}
