//! Refuses to restore a part of a retired set by mistake. A move retires the volumes one by one, and Incus lists volumes
//! and root disks separately. So a point that was listed meanwhile has only some of them.

use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_OF, ORIGIN, Role, StoredVolume};
use domain_spec::app::volume_name;

use super::RestoreRequest;

impl RestoreRequest {
    /// Fails if the point lacks a volume of its set that the user has asked for.
    pub(super) fn check_whole_set(
        &self,
        stored: &[StoredVolume],
        live: &[StoredVolume],
    ) -> Result<(), String> {
        let point = &self.point;
        let is_in_set = |one: &StoredVolume| {
            Role::Retired.set_of(one).or(Role::Rescue.set_of(one)) == point.set.as_deref()
        };
        let missing = stored
            .iter()
            .filter(|one| point.is_retired && is_in_set(one) && point.origin_of(one).is_none())
            .filter_map(|one| Some((one, one.config.get(ORIGIN)?)))
            .find(|(one, origin)| self.asks_for(one, origin, live));
        missing.map_or(Ok(()), |(_, origin)| {
            Err(format!(
                "{point} lacks volume {origin}. If a move is running, run this again after it. Otherwise restore one volume with `--from OLD_VOLUME --into VOLUME`"
            ))
        })
    }

    /// Whether the options select `volume`, which has the data of the volume `origin`.
    fn asks_for(&self, volume: &StoredVolume, origin: &str, live: &[StoredVolume]) -> bool {
        let Some(from) = &self.options.from else {
            return live
                .iter()
                .any(|one| one.name == origin && self.is_chosen(&one.into()));
        };
        // The names may have changed, so any volume of `from` may be the match for `--into`.
        let owner = volume.config.get(DATA_OF).and_then(|key| Unit::parse(key));
        let names_volume = self.point.volumes.iter().any(|old| old.name == *from);
        !names_volume
            && (owner.is_some_and(|owner| owner.name() == from)
                || origin.starts_with(&volume_name(from, None, "")))
    }
}

#[cfg(test)]
mod tests {
    use domain_fleet::data::point::{Point, PointKind};
    use domain_fleet::volume_copy::ROLE;
    use domain_spec::app::key;
    use domain_spec::value::moment::Moment;

    use super::*;
    use crate::moves::RestoreOptions;

    fn volume<const N: usize>(name: &str, keys: [(&str, &str); N]) -> StoredVolume {
        StoredVolume {
            name: name.to_owned(),
            config: keys
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into(),
            ..StoredVolume::default()
        }
    }

    #[test]
    fn half_of_a_set_is_restored_only_if_the_options_leave_the_rest_out() {
        let live = ["data", "log"].map(|name| {
            volume(
                &format!("db-{name}"),
                [(key::APP, "db"), (key::VOLUME, name)],
            )
        });
        let stored = [
            ("homelab.retired.1.0", "db-data"),
            ("homelab.rescue.1.1", "db-log"),
        ]
        .map(|(name, origin)| {
            volume(
                name,
                [(ROLE, "retired"), (DATA_OF, "stack-wiki"), (ORIGIN, origin)],
            )
        });
        for (from, into, is_refused) in [
            (None, None, true),
            (None, Some("db"), true),
            (None, Some("log"), true),
            (None, Some("data"), false),
            (Some("wiki"), None, true),
            (Some("db"), None, true),
            (Some("db"), Some("log"), true),
            (Some("db-data"), Some("log"), false),
        ] {
            let request = RestoreRequest {
                unit: Unit::Stack("wiki".to_owned()),
                point: Point {
                    set: Some("1".to_owned()),
                    is_retired: true,
                    volumes: vec![(&live[0]).into()],
                    ..Point::new("1".to_owned(), PointKind::Rescue, Moment(0))
                },
                options: RestoreOptions {
                    from: from.map(str::to_owned),
                    into: into.map(str::to_owned),
                    ..RestoreOptions::default()
                },
                outage: None,
                is_failover: false,
            };
            let result = request.check_whole_set(&stored, &live);
            assert_eq!(result.is_err(), is_refused, "{from:?} into {into:?}");
        }
    }
}
