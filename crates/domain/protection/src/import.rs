//! Imports external files into a volume of a unit (an app or a stack). The files first go into a temporary scratch
//! volume. The unit is then restored from that volume, as it would be from a volume that an app has left behind.

use domain_fleet::data::point::{IMPORT_ID, Point, PointKind};
use domain_fleet::unit::Unit;
use domain_fleet::volume_config::{UID, initial_keys};
use domain_fleet::volume_copy::{RESTORED_FROM, Role, Source, StoredVolume, VolumeCopy};
use domain_spec::app::Owner;
use domain_spec::value::moment::Moment;

use crate::moves::{RestoreOptions, RestoreRequest};

pub struct Import {
    /// The id of the scratch space.
    pub id: String,
    pub scratch: StoredVolume,
    pub request: RestoreRequest,
}

impl Import {
    /// `now` becomes the id of the import, so it must be unique.
    pub fn new(unit: &Unit, live: &StoredVolume, now: Moment) -> Self {
        let job = VolumeCopy {
            id: now.0.to_string(),
            owner: unit.key(),
            from: live.member.clone(),
            to: live.member.clone(),
            volumes: Vec::new(),
            rounds: 0,
        };
        let (name, mut config) = (
            job.name(Role::Scratch, 0),
            job.config(Role::Scratch, &live.into(), live.config.clone()),
        );
        // Drop the `volatile.*` keys, because the files arrive with the user and group ids that the app sees.
        config.retain(|key, _| !key.starts_with("volatile."));
        let source = Source {
            pool: live.pool.clone(),
            name: name.clone(),
            keys: Default::default(),
        };
        let request = RestoreRequest {
            unit: unit.clone(),
            point: Point {
                member: live.member.clone(),
                volumes: vec![source],
                ..Point::new(IMPORT_ID.to_owned(), PointKind::Rescue, now)
            },
            options: RestoreOptions {
                from: Some(name.clone()),
                into: Some(live.name.clone()),
                keeps_images: true,
                skips_space_check: true,
            },
            outage: None,
            is_failover: false,
        };
        Self {
            id: job.id,
            scratch: StoredVolume {
                name,
                config,
                users: Vec::new(),
                ..live.clone()
            },
            request,
        }
    }
}

/// Whether a restore has given the files of `scratch` to a live volume.
pub fn has_arrived(scratch: &StoredVolume, live: &StoredVolume) -> bool {
    let origin = live.config.get(RESTORED_FROM);
    origin.and_then(|origin| origin.split(' ').next()) == Some(&scratch.name)
}

/// Returns `live` with its owner set to that of the imported folder, unless `live` has an owner. Otherwise the first
/// app that starts with a shared volume would take ownership of the folder. That still happens if root owns the folder.
pub fn with_owner(live: &StoredVolume, (uid, gid): (u32, u32)) -> StoredVolume {
    let mut volume = live.clone();
    if uid != 0 && !volume.config.contains_key(UID) {
        let owner = Owner {
            uid,
            gid: Some(gid),
        };
        volume.config.extend(initial_keys(Some(owner), None));
    }
    volume
}
