//! Brings foreign files into a unit. They go into a scratch volume, which is then restored like one that an app has left.

use domain_fleet::data::point::{IMPORT_ID, Point, PointKind};
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Role, Source, StoredVolume, VolumeCopy};
use domain_spec::value::moment::Moment;

use crate::moves::{RestoreOptions, RestoreRequest};

pub struct Import {
    /// The id of the scratch space.
    pub id: String,
    pub scratch: StoredVolume,
    pub request: RestoreRequest,
}

impl Import {
    /// `now` must be unique.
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
        // The files arrive with the ids that the app sees.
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
