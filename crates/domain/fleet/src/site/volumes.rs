//! Lists the volumes of an app or a stack: those that it declares, and those that exist.

use std::collections::BTreeSet;

use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Volume, VolumeClass, is_volume_name, key};
use domain_spec::stack::{self, SharedVolume};

use crate::root_disk::carrier::is_root_disk;
use crate::site::Site;
use crate::store::{Fleet, Progress};
use crate::unit::Unit;
use crate::volume_config::{self, SIZE};
use crate::volume_copy::{MOUNT_PATH, StoredVolume};

#[derive(Debug, Clone)]
pub struct DeclaredVolume {
    /// The volume as an apply would create it, without a member.
    pub new: StoredVolume,
    pub class: VolumeClass,
}

impl DeclaredVolume {
    /// Whether this volume may have the name `name`. An app that once had several replicas keeps the name that contains
    /// an ordinal.
    pub fn has_name(&self, name: &str) -> bool {
        let keys = self
            .new
            .config
            .get(key::APP)
            .zip(self.new.config.get(key::VOLUME));
        self.new.name == name
            || keys.is_some_and(|(app, volume)| is_volume_name(app, &Place::FIRST, volume, name))
    }
}

impl Fleet {
    /// Whether a restore takes an app back to its last good declaration, because its rollout has failed or is unfinished.
    pub fn reverts(&self, app: &str) -> bool {
        match self.apps.get(app) {
            // The lock revision hides how the last rollout ended, so read that from the restore's record.
            Some(record) if record.is_locked() => {
                let restore = self
                    .moves
                    .get(&self.unit_of(app))
                    .and_then(|(_, moving)| moving.restore.as_ref());
                restore.is_some_and(|restore| restore.reverts.contains(app))
            }
            Some(record) => matches!(
                record.progress(),
                Progress::Failed(_) | Progress::WithApply(_) | Progress::WithAgent
            ),
            None => false,
        }
    }

    /// Returns the declaration with which an app starts after a restore.
    pub fn settled_spec(&self, app: &str) -> Option<&AppSpec> {
        let record = self.apps.get(app)?;
        record
            .last_good()
            .filter(|_| self.reverts(app))
            .or(record.spec())
    }

    /// Returns the volumes of the [`settled_spec`](Self::settled_spec) of each app, and those of the stack.
    pub fn declared_volumes(&self, unit: &Unit, project: &str) -> Vec<DeclaredVolume> {
        let declare = |pool: Option<&String>, name, config, class| DeclaredVolume {
            new: StoredVolume {
                pool: pool.cloned().unwrap_or_default(),
                name,
                config,
                ..StoredVolume::default()
            },
            class,
        };
        let mut all = Vec::new();
        for spec in unit
            .apps(self)
            .iter()
            .filter_map(|app| self.settled_spec(app))
        {
            let info = self
                .apps
                .get(&spec.name)
                .and_then(|record| record.resume_info());
            all.extend(
                spec.data_volumes()
                    .iter()
                    .map(|(key, volume): (&String, &Volume)| {
                        let default = info.and_then(|info| match volume.class {
                            VolumeClass::Local => Some(&info.storage_pool),
                            VolumeClass::Replicated => info.shared_pool.as_ref(),
                        });
                        let config =
                            volume_config::of_app(spec, &Place::FIRST, key, volume, project);
                        declare(
                            volume.pool.as_ref().or(default),
                            spec.volume_name(&Place::FIRST, key),
                            config,
                            volume.class,
                        )
                    }),
            );
        }
        if let Unit::Stack(name) = unit
            && let Some(spec) = self.stack(name).and_then(|entry| entry.spec.as_ref())
        {
            all.extend(
                spec.volumes
                    .iter()
                    .map(|(key, volume): (&String, &SharedVolume)| {
                        let config = volume_config::of_stack(name, key, volume, project);
                        declare(
                            volume.pool.as_ref(),
                            stack::volume_name(name, key),
                            config,
                            volume.class,
                        )
                    }),
            );
        }
        all
    }
}

impl Site {
    /// Returns the live volumes that a snapshot of `unit` covers, sorted by name.
    pub fn data_volumes(&self, unit: &Unit) -> Vec<StoredVolume> {
        let is_declared = |volume: &StoredVolume| {
            self.specs().any(|(spec, observation)| {
                let mut own = observation
                    .volumes
                    .iter()
                    .filter(|one| one.name == volume.name && one.pool == volume.pool);
                own.any(|one| {
                    // After a failed rollout, the old workload runs with the volumes of its own declaration.
                    let specs = [spec]
                        .into_iter()
                        .chain(self.fleet.settled_spec(&spec.name));
                    let mut declared =
                        specs.filter_map(|spec| spec.data_volumes().get(&one.volume).cloned());
                    one.place == Place::FIRST
                        && declared
                            .any(|declared| declared.pool.iter().all(|pool| *pool == one.pool))
                })
            })
        };
        let home = self.member_of_stack(unit);
        let is_kept = |volume: &StoredVolume| {
            let mut of_apps = self
                .apps
                .iter()
                .flat_map(|(_, observation)| &observation.volumes);
            home.is_none_or(|home| volume.is_on(home))
                && (self.stack_volumes.contains(&volume.name)
                    || of_apps.any(|one| one.name == volume.name && one.pool == volume.pool))
        };
        let belongs = |volume: &&StoredVolume| match unit {
            Unit::App(_) => is_declared(volume),
            Unit::Stack(_) => is_kept(volume),
        };
        let mut volumes: Vec<StoredVolume> = self.volumes.iter().filter(belongs).cloned().collect();
        volumes.sort_by(|one, other| one.name.cmp(&other.name));
        volumes
    }

    /// Returns the member that has a stack's volumes. A move updates the stack's entry only after it has switched all
    /// volumes. If the old member or its volumes are lost before that, the member comes from the move's record instead.
    fn member_of_stack(&self, unit: &Unit) -> Option<&str> {
        let member = self.stack(unit)?.member.as_deref()?;
        let is_removed = self.members.iter().all(|one| one.name != member);
        let is_locked = self.fleet.stack(unit.name())?.is_locked();
        match self.fleet.moves.get(unit) {
            Some((_, moving)) if is_removed || is_locked && moving.has_left(member, self) => {
                Some(moving.home())
            }
            _ => Some(member),
        }
    }

    /// Fails if a snapshot would be incomplete, because a declared volume doesn't exist or is outdated.
    pub fn check_complete(&self, unit: &Unit) -> Result<(), String> {
        self.fleet.check_not_outdated(unit, &self.volumes)?;
        let live = self.data_volumes(unit);
        let declared = self.fleet.declared_volumes(unit, &self.facts.project);
        match declared
            .iter()
            .find(|one| live.iter().all(|volume| !one.has_name(&volume.name)))
        {
            Some(one) => Err(format!("volume {} doesn't exist", one.new.name)),
            None => Ok(()),
        }
    }

    /// Returns each declared volume with its declared path and size: the live volume, or a new one if that is gone.
    pub fn wanted_volumes(&self, unit: &Unit) -> Vec<StoredVolume> {
        let live = self.data_volumes(unit);
        let wanted = |mut declared: DeclaredVolume| {
            let Some(mut volume) = live
                .iter()
                .find(|one| declared.has_name(&one.name))
                .cloned()
            else {
                declared
                    .new
                    .config
                    .extend(volume_config::of_pool(&declared.new.pool, &self.facts));
                return declared.new;
            };
            volume.config.extend(
                [MOUNT_PATH, SIZE]
                    .into_iter()
                    .filter_map(|key| declared.new.config.remove_entry(key)),
            );
            volume
        };
        self.fleet
            .declared_volumes(unit, &self.facts.project)
            .into_iter()
            .map(wanted)
            .collect()
    }

    /// Returns the config keys that a live volume lacks, because an earlier release or declaration created it.
    pub fn missing_keys(&self, volume: &StoredVolume) -> Vec<(String, String)> {
        let path = || {
            let spec = self.fleet.settled_spec(volume.config.get(key::APP)?)?;
            let path = &spec.volumes.get(volume.config.get(key::VOLUME)?)?.path;
            (volume.config.get(MOUNT_PATH) != Some(path))
                .then(|| (MOUNT_PATH.to_owned(), path.clone()))
        };
        let of_pool = volume_config::of_pool(&volume.pool, &self.facts)
            .filter(|(key, _)| !volume.config.contains_key(key) && !is_root_disk(&volume.name));
        path().into_iter().chain(of_pool).collect()
    }

    /// Returns the member that has the unit's live data. Empty in a shared pool and on a standalone server.
    pub fn home(&self, unit: &Unit) -> String {
        let of_volumes = self
            .data_volumes(unit)
            .into_iter()
            .map(|volume| volume.member)
            .find(|member| !member.is_empty());
        of_volumes
            .or_else(|| self.stack(unit)?.member.clone())
            .unwrap_or_default()
    }

    /// Returns the names of the volumes that backups leave out.
    pub fn excluded_volumes(&self, unit: &Unit) -> BTreeSet<String> {
        let of_apps = self.specs().flat_map(|(spec, _)| {
            spec.protection
                .excluded
                .iter()
                .map(|volume| spec.volume_name(&Place::FIRST, volume))
        });
        let shared = self
            .stack(unit)
            .into_iter()
            .flat_map(|stack| &stack.protection.excluded);
        of_apps
            .chain(shared.map(|volume| stack::volume_name(unit.name(), volume)))
            .collect()
    }
}
