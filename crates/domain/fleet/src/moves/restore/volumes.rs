//! Plans the volumes that a restore or a restore test creates, and checks that there is space for them.

use domain_spec::value::size::parse_size;

use super::Restore;
use crate::data::point::PointKind;
use crate::data::snapshot::RESERVE;
use crate::facts::PoolSpace;
use crate::site::Site;
use crate::unit::Unit;
use crate::volume_config::{Config, REFQUOTA, SIZE};
use crate::volume_copy::{Role, Source, StoredVolume, VolumeCopy, is_copy_on_write};

#[derive(Debug, Clone)]
pub struct RestoreVolume {
    pub volume: StoredVolume,
    /// The name of the volume in the point whose data it gets. `None` leaves it empty.
    pub origin: Option<String>,
    /// The volume in the cluster that has that data. `None` for a backup.
    pub holder: Option<StoredVolume>,
}

impl RestoreVolume {
    /// Returns `holder` if Incus must copy all its data, because a copy-on-write clone is not possible.
    pub fn fully_copied(&self, site: &Site) -> Option<&StoredVolume> {
        let StoredVolume { pool, member, .. } = &self.volume;
        let has_clones = site
            .facts
            .pools
            .get(pool)
            .is_some_and(|pool| is_copy_on_write(&pool.driver));
        self.holder
            .as_ref()
            .filter(|holder| !has_clones || (&holder.pool, &holder.member) != (pool, member))
    }
}

impl Restore {
    /// Returns the volume of the point whose data the new volume `name` gets.
    pub fn origin(&self, name: &str) -> Option<&Source> {
        let name = self
            .origins
            .get(name)
            .map_or(Some(name), Option::as_deref)?;
        self.point.volumes.iter().find(|old| old.name == name)
    }

    /// Returns a volume with `role` for each of `job.volumes`.
    pub fn new_volumes(
        &self,
        site: &Site,
        unit: &Unit,
        job: &VolumeCopy,
        role: Role,
    ) -> Result<Vec<RestoreVolume>, String> {
        let (wanted, live) = (site.wanted_volumes(unit), site.data_volumes(unit));
        let new_volume = |(index, source): (usize, &Source)| {
            let origin = self.origin(&source.name);
            let holder = origin
                .filter(|_| self.point.kind != PointKind::Backup)
                .map(|old| {
                    self.point
                        .holder(old, &site.volumes)
                        .ok_or_else(|| format!("the data of volume {} is gone", old.name))
                });
            let holder = holder.transpose()?;
            let model = wanted
                .iter()
                .chain(&live)
                .find(|one| one.name == source.name)
                .or(holder);
            let model =
                model.ok_or_else(|| format!("{unit} no longer has a volume {}", source.name))?;
            let is_shared = live
                .iter()
                .any(|one| one.name == source.name && one.member.is_empty());
            let volume = StoredVolume {
                pool: source.pool.clone(),
                name: job.name(role, index),
                member: if is_shared {
                    String::new()
                } else {
                    job.to.clone()
                },
                config: job.config(role, source, config(model, holder)),
                ..StoredVolume::default()
            };
            Ok(RestoreVolume {
                volume,
                origin: origin.map(|old| old.name.clone()),
                holder: holder.cloned(),
            })
        };
        job.volumes.iter().enumerate().map(new_volume).collect()
    }

    /// Checks that the data fits. `spaces` lists each pool of `volumes`, with the bytes that Incus must copy into it.
    pub fn check_space(
        &self,
        volumes: &[RestoreVolume],
        spaces: &[PoolSpace],
    ) -> Result<(), String> {
        let filled = Vec::from_iter(volumes.iter().filter(|new| new.origin.is_some()));
        // restic knows only the size of the whole backup.
        let backup = self
            .point
            .bytes
            .filter(|_| filled.len() == self.point.volumes.len())
            .unwrap_or(0);
        let limits = filled
            .iter()
            .map(|new| parse_size(new.volume.config.get(SIZE)?).filter(|size| *size > 0));
        if let Some(limit) = limits.sum::<Option<u64>>().filter(|limit| *limit < backup) {
            return Err(format!(
                "{} has {} MiB, but `size` allows only {} MiB. Raise `size`, and run `tofu apply`",
                self.point,
                backup.div_ceil(1 << 20),
                limit >> 20
            ));
        }
        let names = Vec::from_iter(spaces.iter().map(|space| space.pool.as_str())).join(" with ");
        let together = spaces
            .first()
            .map(|_| (&names, backup, spaces.iter().map(|space| space.free).sum()));
        let mut needs = spaces
            .iter()
            .map(|space| (&space.pool, space.data, space.free))
            .chain(together);
        match needs.find(|(_, data, free)| *data > 0 && data.saturating_add(RESERVE) > *free) {
            Some((pool, data, free)) => Err(format!(
                "the pool {pool} is too full: {} MiB are free, and {} MiB are needed. Free some space",
                free >> 20,
                data.saturating_add(RESERVE) >> 20
            )),
            None => Ok(()),
        }
    }
}

/// Returns the config of `model`. The keys that describe the stored files come from their `holder`.
fn config(model: &StoredVolume, holder: Option<&StoredVolume>) -> Config {
    let mut config = model.config.clone();
    config.retain(|key, _| !key.starts_with("volatile."));
    if let Some(holder) = holder {
        let describes_files = |key: &str| {
            let is_format = holder.pool == model.pool
                && key != REFQUOTA
                && (key.starts_with("block.") || key.starts_with("zfs."));
            is_format
                || ["volatile.", "security.", "initial."]
                    .iter()
                    .any(|prefix| key.starts_with(prefix))
        };
        config.retain(|key, _| !describes_files(key));
        config.extend(
            holder
                .config
                .clone()
                .into_iter()
                .filter(|(key, _)| describes_files(key)),
        );
    }
    config
}
