//! Names a project: as Compose does, unless that name says nothing, such as `docker`.

use std::path::Path;

use super::context::{Context, ProjectNames};
use super::label::host_label;
use super::paths::identity;
use crate::report::{Location, Result};
use crate::yaml::Node;

/// The words in the names of folders and files that any project may have.
const GENERIC: [&str; 21] = [
    "alpine",
    "compose",
    "contrib",
    "debian",
    "deploy",
    "deployment",
    "deployments",
    "docker",
    "example",
    "examples",
    "hosting",
    "install",
    "prod",
    "production",
    "scripts",
    "self",
    "selfhost",
    "selfhosted",
    "src",
    "stack",
    "ubuntu",
];

/// Returns the name for a project that is closest to `text`.
pub fn valid_name(text: &str) -> String {
    host_label(text, "project")
}

pub(super) fn name_project(
    declared: Option<&Node>,
    context: &mut Context<'_>,
) -> Result<ProjectNames> {
    if let Some(running) = context.options.running() {
        return Ok(ProjectNames {
            name: valid_name(context.options.name.as_ref().unwrap_or(&running.name)),
            compose_name: running.name.clone(),
            name_variable: Some(running.name.clone()),
            has_chosen_name: true,
        });
    }
    let folder = identity(context.options.files(), context.options.folder());
    let of_folder = folder.file_name().unwrap_or_default().to_string_lossy();
    let chosen = match context.setting("COMPOSE_PROJECT_NAME") {
        Some(name) => Some(name.to_owned()),
        None => declared.map(|node| context.value(node)).transpose()?,
    };
    let chosen = chosen.filter(|name| !name.is_empty());
    let in_docker = as_in_docker(chosen.as_deref().unwrap_or(&of_folder));
    let has_chosen_name = chosen.is_some();
    let usual = chosen.unwrap_or_else(|| of_folder.to_string());
    let better = telling_folders(&folder).next().filter(|_| !has_chosen_name);
    let wanted = context
        .options
        .name
        .as_ref()
        .or(better.as_ref())
        .unwrap_or(&usual);
    let name = host_label(wanted, "project");
    let file = Location::of_file(&context.options.file);
    if !wanted.is_ascii() {
        context.report.guess(&file, format!(
            "The project is called {name}, because names must be ASCII. Set `name` in the file to choose another one."
        ));
    } else if *wanted != usual && context.options.name.is_none() {
        context.report.guess(&file, format!(
            "The project is called {name}, because many folders are called {usual}. Choose another name with `--name`."
        ));
    }
    // Two projects in folders called `docker` must not seem to share `docker_default` or `docker_data`.
    let compose_name = if *wanted == usual {
        in_docker.clone()
    } else {
        name.clone()
    };
    Ok(ProjectNames {
        name,
        compose_name,
        name_variable: Some(in_docker),
        has_chosen_name,
    })
}

/// Returns the names of `folder` and of the three above it that say something. Those of the system and of homes don't.
pub(super) fn telling_folders(folder: &Path) -> impl Iterator<Item = String> {
    let is_users = |folder: &&Path| {
        let parent = folder.parent().and_then(Path::to_str);
        !matches!(parent, None | Some("/" | "/home" | "/Users"))
    };
    folder
        .ancestors()
        .take(4)
        .take_while(is_users)
        .filter_map(|folder| Some(folder.file_name()?.to_string_lossy().into_owned()))
        .filter(|name| telling_words(name).next().is_some())
}

/// Returns `media` for `docker-compose.media.yml`.
pub(super) fn of_file(file: &Path) -> Option<String> {
    let stem = file.file_stem()?.to_string_lossy();
    let words = Vec::from_iter(telling_words(&stem));
    (!words.is_empty()).then(|| host_label(&words.join("-"), "project"))
}

fn telling_words(name: &str) -> impl Iterator<Item = &str> {
    name.split(['-', '_', '.', ' '])
        .filter(|word| !word.is_empty() && !GENERIC.contains(&word.to_ascii_lowercase().as_str()))
}

fn as_in_docker(name: &str) -> String {
    let mut name = name.to_ascii_lowercase();
    name.retain(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    name.trim_start_matches(['-', '_']).to_owned()
}
