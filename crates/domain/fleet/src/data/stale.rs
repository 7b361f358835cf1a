//! Handles the outdated volumes that a failover has left on the failed member.

use crate::data::{DataRecord, Stale};
use crate::moves::volumes::Rename;
use crate::observation::MemberStatus;
use crate::site::Site;
use crate::unit::Unit;
use crate::volume_copy::{Role, Source, VolumeCopy, counter};

impl Stale {
    /// Returns the renames that turn the outdated volumes into rescue volumes.
    pub fn renames(&self, unit: &Unit, site: &Site) -> Vec<Rename> {
        let set = VolumeCopy {
            id: self.id.clone(),
            owner: unit.key(),
            from: self.member.clone(),
            to: String::new(),
            volumes: self.volumes.clone(),
            rounds: 0,
        };
        let rename = |(index, source): (usize, &Source)| {
            let mut here = site
                .superseded
                .iter()
                .chain(&site.volumes)
                .filter(|one| one.member == self.member);
            let volume = here.find(|one| {
                one.pool == source.pool
                    && one.name == source.name
                    && counter(&one.config) <= counter(&source.keys)
            })?;
            Some(Rename {
                keys: set.rescue_keys(&Source::from(volume)),
                name: set.name(Role::Rescue, index),
                volume: volume.clone(),
            })
        };
        self.volumes.iter().enumerate().filter_map(rename).collect()
    }
}

impl DataRecord {
    /// Returns the leftovers of failovers whose member answers again, or was removed.
    pub fn returned<'a>(
        &'a self,
        members: &'a [crate::observation::Member],
    ) -> impl Iterator<Item = &'a Stale> {
        let is_offline = |name: &String| {
            members
                .iter()
                .any(|member| member.name == *name && member.status == MemberStatus::Offline)
        };
        self.stale
            .iter()
            .filter(move |stale| !is_offline(&stale.member))
    }
}
