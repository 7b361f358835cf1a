//! The storage volumes of instances. An instance gets one when a request first needs it.

pub(in crate::server) mod archive;
pub(in crate::server) mod copy;
pub(in crate::server) mod snapshot;

use http::header::ETAG;

use super::record::Place;
use super::{Post, Volume};
use crate::server::answer::{Answer, ApiError, HandlerResult};
use crate::server::call::Call;
use crate::server::instance::{Instance, requested_key};
use crate::server::state::{Config, Key, State};
use crate::server::{Incus, etag};

impl State {
    /// Returns the volume of an instance's root disk.
    fn root_volume(&mut self, of: &Key) -> Result<&mut Volume, ApiError> {
        if let Some(id) = self.instance(of)?.root_volume {
            return self.volume(id);
        }
        let instance = self.instance(of)?.clone();
        let mut devices = instance.expanded.1.values();
        let root = devices.find(|device| device.get("path").is_some_and(|path| path == "/"));
        let pool = root
            .and_then(|root| root.get("pool"))
            .cloned()
            .unwrap_or_default();
        let is_shared = self.pools.get(&pool).is_some_and(|pool| pool.is_shared());
        let location = if is_shared {
            String::new()
        } else {
            instance.location
        };
        let id = self.add_volume(
            Place {
                pool,
                project: of.0.clone(),
                location,
                name: of.1.clone(),
            },
            "",
            Config::new(),
        );
        self.instance(of)?.root_volume = Some(id);
        let volume = self.volume(id)?;
        (volume.kind, volume.head.records) = (instance.kind, instance.records);
        Ok(volume)
    }

    /// Gives the volume of an instance that instance's name and member.
    pub(in crate::server) fn follow_instance(&mut self, of: &Key, instance: &Instance) {
        if let Some(volume) = instance.root_volume.and_then(|id| self.volume(id).ok()) {
            volume.name.clone_from(&of.1);
            if !volume.location.is_empty() {
                volume.location.clone_from(&instance.location);
            }
        }
    }

    pub(in crate::server) fn remove_instance(&mut self, of: &Key) {
        if let Some(id) = self.instances.remove(of).and_then(|one| one.root_volume) {
            self.volumes.retain(|one| one.id != id);
        }
    }
}

/// Lists the volumes of the instances of one type.
pub(in crate::server) fn list(incus: &Incus, call: &Call, pool: &str, kind: &str) -> HandlerResult {
    let state = incus.state();
    let listed = state
        .volumes
        .iter()
        .filter(|one| one.pool == pool && one.project == call.project() && one.kind == kind);
    Ok(Answer::sync(&Vec::from_iter(
        listed.map(|one| one.shown(&state)),
    )))
}

pub(in crate::server) fn get(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let mut state = incus.state();
    let id = state.root_volume(&requested_key(call, name))?.id;
    let volume = state
        .volumes
        .iter()
        .find(|one| one.id == id)
        .ok_or_else(super::not_found)?;
    let mut answer = Answer::sync(&volume.shown(&state));
    answer.headers.push((ETAG, etag::of(&volume.config)));
    Ok(answer)
}

pub(in crate::server) fn put(incus: &Incus, call: &Call, name: &str) -> HandlerResult {
    let (put, mut state): (Post, _) = (call.json()?, incus.state());
    let volume = state.root_volume(&requested_key(call, name))?;
    etag::check(call, &etag::of(&volume.config))?;
    volume.config = put.config.unwrap_or_default();
    Ok(Answer::done())
}
