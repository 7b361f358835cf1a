//! Finds the orphaned volumes that a rename or a destroy of an app or a stack has left behind.

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::observation::place;
use domain_fleet::site::Site;
use domain_fleet::store::Fleet;
use domain_fleet::volume_copy::{Source, StoredVolume};
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Replicas, is_volume_name, key};
use domain_spec::stack;

/// Whether an app or a stack has created this volume, and nothing declares or mounts it any more.
pub fn is_unused(fleet: &Fleet, volume: &StoredVolume) -> bool {
    let value = |key: &str| volume.config.get(key);
    let Some(name) = value(key::VOLUME).filter(|_| volume.users.is_empty()) else {
        return false;
    };
    // An unreadable spec counts as declaring the volume, because this release can't tell whether it does.
    match (value(key::APP), value(stack::KEY)) {
        (Some(app), _) => {
            let place = place(&volume.config);
            let declares = |spec: &AppSpec| {
                let is_surplus = matches!((&place, spec.replicas), (Place::Ordinal(ordinal), Replicas::Count(count)) if *ordinal >= count);
                spec.data_volumes().contains_key(name) && !is_surplus
            };
            let record = fleet
                .apps
                .get(app)
                .filter(|record| record.entry.is_some() && !record.is_destroyed());
            is_volume_name(app, &place, name, &volume.name)
                && !record.is_some_and(|record| {
                    record.spec().is_none_or(declares)
                        || fleet.settled_spec(app).is_some_and(declares)
                })
        }
        (None, Some(stack)) => {
            volume.name == stack::volume_name(stack, name)
                && fleet.stack(stack).is_none_or(|entry| {
                    entry
                        .spec
                        .as_ref()
                        .is_some_and(|spec| !spec.volumes.contains_key(name))
                })
        }
        (None, None) => false,
    }
}

/// Returns the data that the volume, the app or the stack with the name `old` has left behind.
pub(crate) fn point(site: &Site, old: &str) -> Option<Point> {
    let of = |key: &str| {
        let all = site
            .volumes
            .iter()
            .filter(|one| one.config.get(key).is_some_and(|name| name == old));
        Vec::from_iter(
            all.filter(|one| is_unused(&site.fleet, one) && place(&one.config) == Place::FIRST),
        )
    };
    // `old` may also be the name of a volume that the user has made. Exclude our own copies, which may be incomplete.
    let is_free = |one: &&StoredVolume| one.users.is_empty() && !one.name.starts_with("homelab.");
    let named = Vec::from_iter(
        site.volumes
            .iter()
            .filter(|one| one.name == old)
            .filter(is_free),
    );
    let volumes = [of(key::APP), of(stack::KEY), named]
        .into_iter()
        .find(|volumes| !volumes.is_empty())?;
    Some(Point {
        member: volumes.iter().map(|one| one.member.clone()).max()?,
        volumes: volumes.into_iter().map(Source::from).collect(),
        ..Point::new(old.to_owned(), PointKind::Rescue, site.now)
    })
}
