//! Profile endpoints. The product stores its records in profiles. Creating a profile is the only compare-and-swap in
//! Incus: of several creations of one name, exactly one succeeds. An update reads the profile and later writes all of
//! it, so one of two concurrent updates is lost.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Incus;
use super::answer::{Answer, ApiError, HandlerResult};
use super::call::{Call, object_url};
use super::instance::Instance;
use super::state::{Config, Devices, Key, Profile, State, check_keys, key, merge};

#[derive(Deserialize, Default)]
#[serde(default)]
struct Body {
    name: String,
    description: Option<String>,
    config: Config,
    devices: Devices,
}

fn requested_key(state: &State, call: &Call, name: &str) -> Result<Key, ApiError> {
    Ok(key(state.owning_project(call.project(), "profiles")?, name))
}

/// Returns the instances that can use the profiles of `project`. For `default`, this includes the instances of projects
/// that have `features.profiles` off.
fn neighbours<'a>(
    state: &'a State,
    project: &'a str,
) -> impl Iterator<Item = (&'a Key, &'a Instance)> {
    let shares = |other: &&String| state.owning_project(other, "profiles") == Ok(project);
    let projects = state.projects.keys().filter(move |other| shares(other));
    projects.flat_map(|other| state.instances_of(Some(other)))
}

/// Returns the `used_by` list of every profile in a project, in one pass over the instances.
fn users_of_all<'a>(state: &'a State, project: &'a str) -> BTreeMap<&'a str, Vec<String>> {
    let mut users: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for ((project, name), instance) in neighbours(state, project) {
        for profile in &instance.profiles {
            let user = object_url("instances", name, project);
            users.entry(profile).or_default().push(user);
        }
    }
    users
}

fn users(state: &State, (project, name): &Key) -> Vec<Key> {
    let uses = |(_, instance): &(&Key, &Instance)| instance.profiles.contains(name);
    let users = neighbours(state, project).filter(uses);
    users.map(|(user, _)| user.clone()).collect()
}

/// Returns a profile as JSON. Agents list all profiles in each pass, so the content is serialised only once.
fn shown((project, name): &Key, profile: &Profile, users: &[String]) -> Vec<u8> {
    #[derive(Serialize)]
    struct Identity<'a> {
        name: &'a str,
        project: &'a str,
        used_by: &'a [String],
    }
    let identity = to_json(&Identity {
        name,
        project,
        used_by: users,
    });
    let content = profile.rendered.get_or_init(|| to_json(profile));
    // Join the two objects by leaving out their inner braces.
    [&content[..content.len() - 1], b",", &identity[1..]].concat()
}

fn to_json(object: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(object).expect("maps with string keys serialise")
}

pub(super) fn list(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    let from = requested_key(&state, call, "")?;
    let project = from.0.clone();
    let profiles = state
        .profiles
        .range(from..)
        .take_while(|(of, _)| of.0 == project);
    if !call.is_recursive() {
        let addresses = profiles.map(|((project, name), _)| object_url("profiles", name, project));
        return Ok(Answer::sync(&addresses.collect::<Vec<_>>()));
    }
    let users = users_of_all(&state, &project);
    let shown = profiles.map(|(of, profile)| {
        let users = users.get(of.1.as_str());
        shown(of, profile, users.map_or(&[], Vec::as_slice))
    });
    let shown = Vec::from_iter(shown);
    Ok(Answer::list(shown.iter().map(Vec::as_slice)))
}

pub(super) fn get(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let state = incus.state();
    let of = requested_key(&state, call, name)?;
    let profile = state.profiles.get(&of);
    let profile = profile.ok_or_else(|| ApiError::new(404, "Fetch profile: Profile not found"))?;
    let users = users(&state, &of);
    let users = users
        .iter()
        .map(|(project, name)| object_url("instances", name, project));
    let shown = shown(&of, profile, &users.collect::<Vec<_>>());
    Ok(Answer::rendered(&[&shown]))
}

pub(super) async fn create(incus: &Incus, call: &Call) -> HandlerResult {
    let of = {
        let state = incus.state();
        requested_key(&state, call, "")?
    };
    let body: Body = call.json()?;
    let name = body.name.clone();
    if name.is_empty() {
        return Err(ApiError::new(400, "No name provided"));
    }
    if name.contains('/') {
        return Err(ApiError::new(400, "Profile names may not contain slashes"));
    }
    check_keys(&body.config)?;
    let of = key(&of.0, &name);
    incus.work().await;
    {
        let mut state = incus.state();
        if state.profiles.contains_key(&of) {
            let text =
                format!("Error inserting \"{name}\" into database: The profile already exists");
            return Err(ApiError::new(500, text));
        }
        state.profiles.insert(
            of.clone(),
            Profile {
                description: body.description.unwrap_or_default(),
                config: body.config,
                devices: body.devices,
                ..Profile::default()
            },
        );
    }
    send_event(incus, "profile-created", &of);
    Ok(Answer::created(object_url("profiles", &name, &of.0)))
}

/// Reads the profile, waits, merges the keys and writes the profile back. This overwrites concurrent changes.
pub(super) async fn patch(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let (of, mut profile) = read(incus, call, name, "=")?;
    let body: Body = call.json()?;
    check_keys(&body.config)?;
    merge(&mut profile.config, body.config);
    profile.devices.extend(body.devices);
    body.description
        .into_iter()
        .for_each(|description| profile.description = description);
    write(incus, &of, profile).await
}

/// Replaces the whole profile.
pub(super) async fn put(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let (of, _) = read(incus, call, name, " ")?;
    let body: Body = call.json()?;
    check_keys(&body.config)?;
    let profile = Profile {
        description: body.description.unwrap_or_default(),
        config: body.config,
        devices: body.devices,
        ..Profile::default()
    };
    write(incus, &of, profile).await
}

/// Reads a profile. `letter` precedes the name in the "not found" error: `=` for PATCH, a space for PUT.
fn read(incus: &Incus, call: &Call, name: &str, letter: &str) -> Result<(Key, Profile), ApiError> {
    let state = incus.state();
    let of = requested_key(&state, call, name)?;
    match state.profiles.get(&of) {
        Some(profile) => Ok((of, profile.clone())),
        None => {
            let text = format!("Failed to retrieve profile{letter}\"{name}\": Profile not found");
            Err(ApiError::new(404, text))
        }
    }
}

async fn write(incus: &Incus, of: &Key, profile: Profile) -> HandlerResult {
    incus.work().await;
    {
        let mut state = incus.state();
        let Some(there) = state.profiles.get_mut(of) else {
            return Err(ApiError::new(404, "Profile not found"));
        };
        *there = profile;
        there.rendered.take();
        // Refresh the expanded configuration of the instances that use the profile.
        for user in users(&state, of) {
            state.change(&user, |_| {});
        }
    }
    send_event(incus, "profile-updated", of);
    Ok(Answer::done())
}

pub(super) async fn delete(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let of = {
        let state = incus.state();
        requested_key(&state, call, name)?
    };
    if name == "default" {
        let text = "The \"default\" profile cannot be deleted";
        return Err(ApiError::new(403, text));
    }
    incus.work().await;
    {
        let mut state = incus.state();
        if !state.profiles.contains_key(&of) {
            return Err(ApiError::new(404, "Profile not found"));
        }
        if !users(&state, &of).is_empty() {
            return Err(ApiError::new(500, "Profile is currently in use"));
        }
        state.profiles.remove(&of);
    }
    send_event(incus, "profile-deleted", &of);
    Ok(Answer::done())
}

fn send_event(incus: &Incus, action: &str, (project, name): &Key) {
    let first = incus.state().first().to_owned();
    let source = object_url("profiles", name, project);
    incus
        .events
        .lifecycle(action, &source, (project, &first), None, true);
}
