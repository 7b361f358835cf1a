//! Accepts a request to copy or refresh a custom volume, or to clone a snapshot, and starts its transfer.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::record::{Data, Place};
use super::transfer::Transfer;
use super::{Post, more_than_one, name_is_taken, not_found};
use crate::server::answer::{ApiError, HandlerResult};
use crate::server::call::{Call, object_url};
use crate::server::operation::{self, Job};
use crate::server::state::{Config, State};
use crate::server::{Incus, member};

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Source {
    /// `VOLUME` or `VOLUME/SNAPSHOT`.
    name: String,
    /// Empty for the pool of the copy.
    pool: String,
    /// Empty for the member of the copy.
    location: String,
    refresh: bool,
}

/// A request for a copy, with its defaults filled in.
struct Order {
    from: Place,
    snapshot: Option<String>,
    to: Place,
    config: Option<Config>,
    refresh: bool,
}

/// Copies a volume, or clones a snapshot. As in Incus, a refresh overwrites its target even if that is in use.
pub(super) async fn copy(
    incus: &Arc<Incus>,
    call: &Call,
    pool: &str,
    post: Post,
    source: Source,
) -> HandlerResult {
    let order = Order::new(&incus.state(), call, pool, post, source)?;
    order.existing_target(&incus.state())?;
    if order.is_remote() {
        member::reach(incus, &order.from.location).await?;
        order.check_remote_source(&incus.state())?;
    }
    let (job, at) = (order.job(call), Arc::clone(incus));
    let work = |_| async move {
        at.work().await;
        let transfer = order.begin(&mut at.state())?;
        transfer.run(&at).await.map(|()| Value::Null)
    };
    Ok(operation::begin(incus, job, work))
}

impl Order {
    fn new(
        state: &State,
        call: &Call,
        pool: &str,
        post: Post,
        source: Source,
    ) -> Result<Self, ApiError> {
        let member = state.requested_member(call);
        let or = |value: String, default: &str| {
            if value.is_empty() {
                default.to_owned()
            } else {
                value
            }
        };
        let (from_pool, from_member) = (or(source.pool, pool), or(source.location, member));
        let (name, snapshot) = source.name.split_once('/').unzip();
        let name = name.unwrap_or(&source.name);
        Ok(Self {
            to: Place::new(state, call, pool, &post.name, member)?,
            from: Place::new(state, call, &from_pool, name, &from_member)?,
            snapshot: snapshot.map(str::to_owned),
            config: post.config,
            refresh: source.refresh,
        })
    }

    /// Whether the data comes from another member.
    fn is_remote(&self) -> bool {
        !self.from.location.is_empty() && self.from.location != self.to.location
    }

    /// Returns the id of the volume that a refresh overwrites. Any other copy fails if its name is taken.
    fn existing_target(&self, state: &State) -> Result<Option<u64>, ApiError> {
        match state.volume_at(&self.to) {
            Some(_) if !self.refresh => Err(name_is_taken()),
            found => Ok(found.map(|volume| volume.id)),
        }
    }

    /// Incus asks the other member for a snapshot without a `target`, so the volume's name must be unique.
    fn check_remote_source(&self, state: &State) -> Result<(), ApiError> {
        let source = state.volume_at(&self.from).ok_or_else(not_found)?;
        let Some(snapshot) = &self.snapshot else {
            return Ok(());
        };
        let namesakes = state.volumes.iter().filter(|one| self.from.names(one));
        if namesakes.count() > 1 {
            return Err(more_than_one(&self.from.name));
        }
        source.snapshot_named(snapshot).map(drop)
    }

    /// As in Incus, a copy between members belongs to no project, and only such a copy names its volume.
    fn job(&self, call: &Call) -> Job {
        let (project, resources) = if self.is_remote() {
            let volumes = format!("storage-pools/{}/volumes/custom", self.to.pool);
            let volume = object_url(&volumes, &self.to.name, "default");
            ("", json!({ "storage_volumes": [volume] }))
        } else {
            (call.project(), Value::Null)
        };
        let location = match self.to.location.as_str() {
            "" => call.target().unwrap_or_default(),
            location => location,
        };
        Job {
            description: "Copying storage volume",
            project: project.to_owned(),
            location: location.to_owned(),
            resources,
            names_project: false,
        }
    }

    /// Creates the target if it is missing. The API lists it from now on, although it has no data yet.
    fn begin(self, state: &mut State) -> Result<Transfer, ApiError> {
        let source = state.volume_at(&self.from).ok_or_else(not_found)?;
        let snapshot = self.snapshot.as_ref();
        let snapshot = snapshot
            .map(|name| source.snapshot_named(name))
            .transpose()?;
        // Only a copy within a member inherits the config, and only if the request has none.
        let inherited = snapshot.map_or(&source.config, |one| &one.config);
        let inherited = (!self.is_remote()).then(|| inherited.clone());
        let existing = self.existing_target(state)?;
        let pool = state.pools.get(&self.to.pool).ok_or_else(not_found)?;
        let (driver, content_type) = (pool.behaves_like(), source.content_type.clone());
        let (source, snapshot) = (source.id, snapshot.map(|one| one.id));
        let members = [self.from.location, self.to.location.clone()];
        let target = match existing {
            Some(id) => id,
            None => {
                let config = self.config.or(inherited).unwrap_or_default();
                let id = state.add_volume(self.to, &content_type, config);
                state.volume(id)?.head = Data::default();
                id
            }
        };
        Ok(Transfer {
            driver,
            source,
            snapshot,
            target,
            is_new: existing.is_none(),
            members,
        })
    }
}
