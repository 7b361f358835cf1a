//! Creates an instance. The checks run in the same order as in Incus: some reject the request, and others fail the
//! operation later.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::super::answer::{ApiError, HandlerResult};
use super::super::call::{Call, object_url};
use super::super::operation::{self, Job};
use super::super::state::{Config, Devices, Key, State, key};
use super::super::{Incus, image, member};
use super::{Instance, check, copy, power};
use crate::server::storage::root;

/// The body of `POST /1.0/instances`.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Post {
    name: String,
    description: String,
    r#type: String,
    architecture: String,
    source: Source,
    config: Config,
    devices: Devices,
    profiles: Option<Vec<String>>,
    start: bool,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Source {
    r#type: String,
    fingerprint: String,
    alias: String,
    /// The name of the instance to copy.
    source: String,
    /// The project of the instance to copy.
    project: String,
    refresh: bool,
}

/// An accepted request, which the operation carries out.
pub(super) struct AcceptedCreate {
    pub(super) of: Key,
    pub(super) instance: Instance,
    pub(super) image: Origin,
    start: bool,
}

/// The source of a new instance.
pub(super) enum Origin {
    Nothing,
    /// An existing image, with its type: `container` or `virtual-machine`.
    Image(String),
    /// An image that doesn't exist. If the request targets a member, Incus accepts the request but fails the operation.
    Missing,
    /// An instance whose root disk has a volume.
    Disk(root::copy::Order),
}

pub(in super::super) async fn create(incus: &Arc<Incus>, call: &Call) -> HandlerResult {
    if call.header("content-type") == "application/octet-stream" {
        return root::archive::import(incus, call);
    }
    let post: Post = call.json()?;
    let order = order(&mut incus.state(), call, post)?;
    let (project, name) = order.of.clone();
    let location = order.instance.location.clone();
    member::reach(incus, &location).await?;
    if let Origin::Disk(copy) = &order.image {
        super::reach(incus, &copy.source).await?;
    }
    let is_elsewhere = incus.state().is_elsewhere(&location);
    let job = Job {
        description: "Creating instance",
        resources: json!({ "instances": [object_url("instances", &name, &project)] }),
        names_project: is_elsewhere,
        project,
        location,
    };
    let at = Arc::clone(incus);
    Ok(operation::begin(incus, job, |_| run_create(at, order)))
}

/// Validates a create request. An error here rejects the request before an operation starts.
fn order(state: &mut State, call: &Call, post: Post) -> Result<AcceptedCreate, ApiError> {
    let kind = match post.r#type.as_str() {
        "" | "container" => "container",
        "virtual-machine" => "virtual-machine",
        _ => return Err(ApiError::new(400, "Invalid instance type")),
    };
    let project = call.project();
    if !state.projects.contains_key(project) {
        let text = "Failed loading project: Project not found";
        return Err(ApiError::new(404, text));
    }
    let location = location(state, call.target())?;
    if power::is_evacuated(state, &location) {
        return Err(power::evacuated());
    }
    let location = state.location_of(&location);
    let name = match post.name.as_str() {
        "" => format!("nameless-{}", state.instances.len()),
        name => {
            check::name(name)?;
            name.to_owned()
        }
    };
    let mut instance = Instance::new(kind, &location);
    (instance.config, instance.devices) = (post.config, post.devices);
    instance.description = post.description;
    let mut profiles = post.profiles;
    let image = match post.source.r#type.as_str() {
        "copy" => {
            let home = match post.source.project.as_str() {
                "" => project,
                other => other,
            };
            let (original, disk) =
                root::copy::Order::new(state, home, &post.source.source, post.source.refresh)?;
            // Incus turns a copy to another member into a migration, which needs the architecture.
            if call.target().is_some()
                && original.location != location
                && post.architecture.is_empty()
            {
                return Err(ApiError::new(400, "Architecture isn't supported: "));
            }
            copy::fill(&mut instance, &original);
            profiles.get_or_insert_with(|| original.profiles.clone());
            disk.map_or(Origin::Nothing, Origin::Disk)
        }
        _ => origin(state, call, &post.source, &mut instance)?,
    };
    instance.profiles = profiles.unwrap_or_else(|| vec!["default".to_owned()]);
    let home = state.owning_project(project, "profiles")?;
    let missing = |name: &&String| !state.profiles.contains_key(&key(home, name));
    if let Some(name) = instance.profiles.iter().find(missing) {
        let text = format!("Requested profile \"{name}\" doesn't exist");
        return Err(ApiError::new(500, text));
    }
    add_volatile_keys(state, &mut instance);
    Ok(AcceptedCreate {
        of: key(project, &name),
        instance,
        image,
        start: post.start,
    })
}

/// Finds the image and copies its properties to the instance's `image.*` keys.
fn origin(
    state: &State,
    call: &Call,
    source: &Source,
    instance: &mut Instance,
) -> Result<Origin, ApiError> {
    if source.r#type == "none" {
        return Ok(Origin::Nothing);
    }
    let found = image::for_instance(state, call.project(), &source.fingerprint, &source.alias);
    let found = match found {
        Ok(found) => found,
        // If the target is a member rather than a `@group`, Incus reports a missing image only in the operation.
        Err(_) if call.target().is_some_and(|target| !target.starts_with('@')) => {
            return Ok(Origin::Missing);
        }
        Err(refusal) => return Err(refusal),
    };
    for (name, value) in &found.properties {
        instance.set(&format!("image.{name}"), value);
    }
    instance.set("volatile.base_image", &found.fingerprint);
    Ok(Origin::Image(found.kind.clone()))
}

/// Chooses the member for an instance: the target, or else the member with the fewest instances.
fn location(state: &State, target: Option<&str>) -> Result<String, ApiError> {
    let emptiest = || {
        let none = || ApiError::new(400, "No suitable cluster member could be found");
        state.emptiest().ok_or_else(none)
    };
    let Some(target) = target else {
        return emptiest();
    };
    if !state.is_clustered() {
        return Err(ApiError::new(400, "Target only allowed when clustered"));
    }
    if let Some(group) = target.strip_prefix('@') {
        return if group == "default" {
            emptiest()
        } else {
            let text = format!("Cluster group \"{group}\" doesn't exist");
            Err(ApiError::new(400, text))
        };
    }
    if state.has_member(target) {
        Ok(target.to_owned())
    } else {
        Err(check::no_member(target))
    }
}

/// Adds the volatile keys that Incus sets on a new instance. Keeps a uuid that the client chose.
fn add_volatile_keys(state: &mut State, instance: &mut Instance) {
    let (uuid, id) = (state.operations.uuid(), state.operations.uuid());
    let mut keys = vec![("volatile.cloud-init.instance-id", id)];
    let template = instance.config.entry("volatile.apply_template".to_owned());
    template.or_insert_with(|| "create".to_owned());
    let chosen = instance.config.get("volatile.uuid");
    let uuid = chosen.cloned().unwrap_or(uuid);
    keys.push(("volatile.uuid", uuid.clone()));
    keys.push(("volatile.uuid.generation", uuid));
    if instance.kind == "container" {
        keys.push(("volatile.idmap.base", "0".to_owned()));
        keys.push(("volatile.idmap.next", power::ID_MAP.to_owned()));
        keys.push(("volatile.last_state.idmap", "[]".to_owned()));
    }
    let keys = keys.into_iter().map(|(key, value)| (key.to_owned(), value));
    instance.config.extend(keys);
}

/// Runs the create operation: makes the checks that `order` left out, adds the instance, and starts it if requested.
async fn run_create(incus: Arc<Incus>, order: AcceptedCreate) -> Result<Value, ApiError> {
    let AcceptedCreate { of, start, .. } = &order;
    if let Origin::Disk(copy) = &order.image {
        return copy
            .run(&incus, of, &order.instance)
            .await
            .map(|()| Value::Null);
    }
    {
        let mut state = incus.state();
        check::order(&state, &order)?;
        let mut instance = order.instance.clone();
        instance.busy = Some("create");
        state.put(of.clone(), instance);
    }
    power::send_event(&incus, "instance-created", of);
    incus.unpack().await;
    let started = match start {
        true => power::switch_on(&incus, of),
        false => Ok(()),
    };
    incus.state().change(of, |instance| instance.busy = None);
    started?;
    Ok(match order.image {
        Origin::Image(_) => json!({
            "create_instance_from_image_unpack_progress": "Unpacking image: 100% (100.00MB/s)",
            "progress": { "percent": "100", "speed": "100000000", "stage": "create_instance_from_image_unpack" },
        }),
        Origin::Nothing | Origin::Missing | Origin::Disk(_) => Value::Null,
    })
}
