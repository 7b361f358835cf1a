//! Project endpoints. A project with a feature turned off uses the objects of the project `default`.

use serde::Deserialize;
use serde_json::{Value, json};

use super::Incus;
use super::answer::{Answer, ApiError, HandlerResult};
use super::call::{Call, object_url};
use super::state::{Config, Project, State};

#[derive(Deserialize, Default)]
#[serde(default)]
struct Post {
    name: String,
    description: String,
    config: Config,
}

fn shown(state: &State, name: &str, project: &Project) -> Value {
    json!({
        "config": project.config, "description": project.description, "name": name,
        "used_by": used_by(state, name),
    })
}

/// Returns the URLs of a project's instances, images and profiles, including its default profile.
fn used_by(state: &State, project: &str) -> Vec<String> {
    let own = |(home, name): &(String, String), kind: &str| {
        (home == project).then(|| object_url(kind, name, project))
    };
    let instances = state.instances.keys().filter_map(|of| own(of, "instances"));
    let images = state.images.keys().filter_map(|of| own(of, "images"));
    let profiles = state.profiles.keys().filter_map(|of| own(of, "profiles"));
    instances.chain(images).chain(profiles).collect()
}

pub(super) fn list(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    let shown = state.projects.iter().map(|(name, project)| {
        if call.is_recursive() {
            shown(&state, name, project)
        } else {
            json!(format!("/1.0/projects/{name}"))
        }
    });
    Ok(Answer::sync(&shown.collect::<Vec<_>>()))
}

pub(super) fn get(incus: &Incus, name: &str) -> HandlerResult {
    let state = incus.state();
    let project = state.projects.get(name).ok_or_else(not_found)?;
    Ok(Answer::sync(&shown(&state, name, project)))
}

pub(super) async fn create(incus: &Incus, call: &Call) -> HandlerResult {
    let post: Post = call.json()?;
    let name = post.name;
    incus.work().await;
    let mut state = incus.state();
    if state.projects.contains_key(&name) {
        let text = format!(
            "Failed creating project \"{name}\": Failed adding database record: Failed to create \"projects\" entry: \
             UNIQUE constraint failed: projects.name"
        );
        return Err(ApiError::new(500, text));
    }
    let mut config = post.config;
    // Incus turns these features on unless the request sets them.
    for feature in ["images", "profiles", "storage.buckets", "storage.volumes"] {
        let key = format!("features.{feature}");
        config.entry(key).or_insert_with(|| "true".to_owned());
    }
    state.make_project(&name, &post.description, config);
    let first = state.first().to_owned();
    drop(state);
    let source = format!("/1.0/projects/{name}");
    incus
        .events
        .lifecycle("project-created", &source, (&name, &first), None, true);
    Ok(Answer::created(source))
}

pub(super) fn delete(incus: &Incus, name: &str) -> HandlerResult {
    let mut state = incus.state();
    if name == "default" {
        let text = "The 'default' project cannot be deleted";
        return Err(ApiError::new(403, text));
    }
    if !state.projects.contains_key(name) {
        return Err(not_found());
    }
    let own_profile = object_url("profiles", "default", name);
    let has_volumes = state.volumes.iter().any(|volume| volume.project == name);
    if has_volumes
        || used_by(&state, name)
            .iter()
            .any(|used| *used != own_profile)
    {
        let text = "Only empty projects can be removed.";
        return Err(ApiError::new(500, text));
    }
    state.projects.remove(name);
    state.profiles.retain(|(project, _), _| project != name);
    Ok(Answer::done())
}

fn not_found() -> ApiError {
    ApiError::new(404, "Project not found")
}
