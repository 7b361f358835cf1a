//! Compares a member's storage pool and daemon volumes with its spec. The daemon volumes are the custom volumes in
//! which Incus keeps its backups, images and logs.

use std::collections::BTreeMap;

use domain_fleet::member::{DAEMON_VOLUMES, MemberSpec, Storage, daemon_key};
use domain_fleet::volume_config::POOL_REFQUOTA;

use super::Difference;
use crate::member::observation::{Cluster, Member, MemberServer, Status, Volume};
use crate::member::step::Step;

/// The project that holds the daemon volumes.
const PROJECT: &str = "default";

/// Returns the declared storage, or else the IncusOS default. Returns `None` on plain Linux without declared storage.
pub(crate) fn storage_of(spec: &MemberSpec, member: &Member) -> Option<Storage> {
    let on_incusos = || member.server.as_ref().is_some_and(|server| server.incusos);
    spec.storage
        .clone()
        .or_else(|| on_incusos().then(Storage::incusos))
}

pub(super) fn pool(
    storage: &Storage,
    cluster: &Cluster,
    member: &Member,
    gaps: &mut Vec<Difference>,
) {
    let name = &storage.pool;
    let mut lack = |words: String, repair: Option<Step>| {
        gaps.push(Difference {
            description: words,
            repair,
        })
    };
    let note = || Step::DefinePool {
        name: member.name.clone(),
        pool: storage.pool.clone(),
        driver: storage.driver.clone(),
        source: storage.source.clone(),
    };
    let Some(pool) = cluster.pool(name) else {
        return lack(format!("storage pool {name}"), Some(note()));
    };
    if pool.driver != storage.driver {
        let words = format!(
            "storage pool {name} with driver {} (it has {})",
            storage.driver, pool.driver
        );
        return lack(words, None);
    }
    let is_noted = pool.members.contains(&member.name);
    // Incus can change a pool only while all members are reachable.
    let is_complete = cluster
        .members
        .iter()
        .all(|one| one.status != Status::Offline);
    match (pool.created, is_noted) {
        (true, true) if pool.driver == "zfs" && !pool.has_refquota && is_complete => {
            lack(
                format!("{POOL_REFQUOTA} = true on storage pool {name}"),
                Some(Step::UseRefquota { pool: name.clone() }),
            );
        }
        (true, true) => {}
        // The pool exists, but not on this member. No step repairs that: Incus creates a pool on all members at once.
        (true, false) => lack(format!("storage pool {name}"), None),
        (false, false) => lack(format!("storage pool {name}"), Some(note())),
        (false, true) => {
            let everywhere = cluster
                .members
                .iter()
                .all(|one| pool.members.contains(&one.name));
            let make = Step::CreatePool {
                pool: name.clone(),
                driver: storage.driver.clone(),
            };
            lack(format!("storage pool {name}"), everywhere.then_some(make));
        }
    }
}

/// Lists the missing daemon volumes, then the unset `storage.*_volume` keys. One step sets all of those keys.
pub(super) fn volumes(
    storage: &Storage,
    cluster: &Cluster,
    member: &Member,
    gaps: &mut Vec<Difference>,
) {
    let Some(server) = &member.server else {
        return;
    };
    let ready = cluster.pool(&storage.pool).is_some_and(|pool| {
        pool.created && pool.driver == storage.driver && pool.members.contains(&member.name)
    });
    let mut pointers = BTreeMap::new();
    for volume in supported_volumes(server) {
        let path = format!("{}/{volume}", storage.pool);
        let exists = cluster.volumes_on(&member.name).any(|one| {
            (&*one.pool, &*one.project, &*one.name) == (&*storage.pool, PROJECT, volume)
        });
        let key = daemon_key(volume);
        let is_set = server
            .config
            .get(&key)
            .is_some_and(|value| !value.is_empty());
        if is_set && server.config[&key] != path {
            // The user has set `storage.*_volume` to another volume, so don't create the default volume.
            continue;
        }
        if !exists {
            gaps.push(Difference {
                description: format!("custom volume {path}"),
                repair: ready.then(|| Step::CreateVolume {
                    name: member.name.clone(),
                    pool: storage.pool.clone(),
                    volume: volume.to_owned(),
                }),
            });
        }
        if !is_set && volume == "logs" && may_run_instances(member) {
            gaps.push(Difference {
                description: format!(
                    "{key} = {path} (Incus sets it only while the member runs no instance: apply `state = \"evacuated\"` once)"
                ),
                repair: None,
            });
        } else if !is_set {
            pointers.insert(key, path);
        }
    }
    let repair = ready.then(|| Step::SetServer {
        name: member.name.clone(),
        config: pointers.clone(),
    });
    gaps.extend(pointers.iter().map(|(key, path)| Difference {
        description: format!("{key} = {path}"),
        repair: repair.clone(),
    }));
}

fn may_run_instances(member: &Member) -> bool {
    let is_empty = member.instances.is_empty() && member.workloads.is_empty();
    member.status != Status::Evacuated && !is_empty
}

/// Whether the volume has the name and the project of a daemon volume.
pub(crate) fn is_daemon_volume(volume: &Volume) -> bool {
    volume.project == PROJECT && DAEMON_VOLUMES.contains(&volume.name.as_str())
}

/// Returns the daemon volumes that this server's version supports.
fn supported_volumes(server: &MemberServer) -> impl Iterator<Item = &'static str> {
    let keeps_logs = server.supports_logs_volume;
    DAEMON_VOLUMES
        .into_iter()
        .filter(move |volume| keeps_logs || *volume != "logs")
}
