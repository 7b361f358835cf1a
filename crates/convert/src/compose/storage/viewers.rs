//! Tells an app's own folder from one that apps exchange files in, and says what a viewer of a parent no longer sees.

use super::classify::{Purpose, on_member};
use super::content::has_word;
use super::parse::{Mount, Source};
use super::places::{Group, place};
use super::{flags, last_name};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::report::Severity;

/// The last names of the paths at which a program keeps what only it needs.
const OWN_TARGETS: [&str; 4] = ["conf", "config", "database", "db"];

/// The words in the names of folders that have a subfolder for each app.
const APP_FOLDERS: [&str; 6] = [
    "appdata",
    "apps",
    "config",
    "containers",
    "docker",
    "stacks",
];

/// How many services a warning names.
const SHOWN: usize = 8;

pub(super) fn is_own_folder(app: &App<'_>, mount: &Mount, context: &Context<'_>) -> bool {
    let Source::Path(source) = &mount.source else {
        return false;
    };
    let (place, target) = (place(source, context), mount.target.as_str());
    let (parent, name) = place.rsplit_once('/').unwrap_or_default();
    let image = last_name(app.raw_image())
        .split([':', '@'])
        .next()
        .unwrap_or_default();
    let names_app = |name: &str| {
        [app.service, &context.project.name, image]
            .iter()
            .any(|own| own.eq_ignore_ascii_case(name))
    };
    let is_data = |name: &str| has_word(name, &["data"]) || has_word(name, &OWN_TARGETS);
    flags::stays_on_member(source, context) == Some(false)
        || ["/etc/", "/var/lib/"]
            .iter()
            .any(|folder| target.starts_with(folder))
        || has_word(last_name(target), &OWN_TARGETS)
        || names_app(name)
        || (is_data(name) || is_data(last_name(target)))
            && (names_app(last_name(parent)) || has_word(parent, &APP_FOLDERS))
}

/// Leaves the folder of each viewer on the member, because a volume would only have a copy of the other apps' old data.
pub(super) fn keep(group: &mut Group<'_>, context: &mut Context<'_>) {
    let viewers = &context.neighbours.grouping.viewers;
    for one in group.uses.iter_mut().filter(|one| one.purpose.is_folder()) {
        let Some(hidden) = viewers.hidden_from(&one.place) else {
            continue;
        };
        let mut names = Vec::from_iter(hidden.iter().take(SHOWN).map(String::as_str)).join(", ");
        if hidden.len() > SHOWN {
            names += &format!(" and {} more", hidden.len() - SHOWN);
        }
        let (service, folder) = (one.service, &one.place);
        let mut message = format!(
            "The service {service} no longer sees the data of {names} in {folder}. That data moves into volumes, so that it gets snapshots and backups."
        );
        let may_stay = flags::stays_on_member(one.source, context) != Some(false)
            && !context.variables.has_secret(one.source);
        if let Some(source) = on_member(one.source, context).filter(|_| may_stay) {
            *one.purpose = Purpose::HostFolder {
                source,
                is_system: false,
            };
            message += &format!(
                " To leave it on the member without them, convert with `--mount '{folder}'`."
            );
        }
        context
            .report
            .add_urgent(Severity::Warning, &one.mount.location, message);
    }
}
