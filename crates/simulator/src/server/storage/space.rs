//! The space that volumes and pools use, and full pools.

use serde_json::{Value, json};

use super::Volume;
use super::record::Place;
use crate::server::Incus;
use crate::server::answer::{Answer, ApiError, HandlerResult};
use crate::server::call::Call;
use crate::server::instance::Instance;
use crate::server::state::State;

/// The size of one record in a volume, and of each member's pool.
pub(in crate::server) const RECORD_SIZE: usize = 1 << 20;
const POOL_SIZE: usize = 100 << 30;

impl State {
    pub(in crate::server) fn set_full(&mut self, member: &str, is_full: bool) {
        if let Some(member) = self.members.iter_mut().find(|one| one.name == member) {
            member.is_full = is_full;
        }
    }

    /// Fails if the pools at this location are full. A shared pool never is.
    pub(super) fn check_space(&self, location: &str) -> Result<(), ApiError> {
        let mut full = self.members.iter().filter(|one| one.is_full);
        if full.any(|one| self.location_of(&one.name) == location) {
            return Err(ApiError::new(500, "No space left on device"));
        }
        Ok(())
    }
}

fn size(volume: &Volume) -> usize {
    volume.head.records.len() * RECORD_SIZE
}

pub(in crate::server) fn of_volume(
    incus: &Incus,
    call: &Call,
    pool: &str,
    name: &str,
) -> HandlerResult {
    let state = incus.state();
    // Incus doesn't relay this request, and ignores its target.
    let asked = call.asked.as_deref().unwrap_or(state.first());
    let here = state.volume_at(&Place::new(&state, call, pool, name, asked)?);
    let missing = || {
        let project = call.project();
        ApiError::new(
            404,
            format!(
                "Storage volume {name:?} in project {project:?} of type \"custom\" does not exist on pool {pool:?}: Storage volume not found"
            ),
        )
    };
    let used = size(here.ok_or_else(missing)?);
    Ok(Answer::sync(
        &json!({ "usage": { "used": used, "total": 0 } }),
    ))
}

/// Returns the usage of the custom volumes of an instance, by device name.
pub(in crate::server) fn of_disks(state: &State, project: &str, instance: &Instance) -> Value {
    let disks = instance.expanded.1.iter().filter_map(|(name, device)| {
        let mut attached = state
            .volumes
            .iter()
            .filter(|one| one.project == project && one.is_attached_to(instance));
        let volume = attached.find(|one| device.get("source") == Some(&one.name))?;
        Some((name.clone(), json!({ "usage": size(volume), "total": 0 })))
    });
    Value::Object(disks.collect())
}

pub(in crate::server) fn of_pool(incus: &Incus, call: &Call, pool: &str) -> HandlerResult {
    let state = incus.state();
    let location = Place::new(&state, call, pool, "", state.requested_member(call))?.location;
    let volumes = state.volumes.iter();
    let here = volumes.filter(|one| one.pool == pool && one.location == location);
    let used = match state.check_space(&location) {
        Ok(()) => here.map(size).sum::<usize>().min(POOL_SIZE),
        Err(_) => POOL_SIZE,
    };
    Ok(Answer::sync(
        &json!({ "space": { "used": used, "total": POOL_SIZE } }),
    ))
}
