//! Refuses a change that would put a volume into a different pool from the one that has its data.

use domain_fleet::observation::ObservedVolume;
use domain_spec::app::{AppSpec, Replicas, Volume, VolumeClass};
use domain_spec::value::issue::{Issue, Step, attribute, element};

/// Refuses changes of `replicas`, class or pool that would leave a volume's data behind.
pub fn check_data_not_moved(
    declared: &AppSpec,
    published: &AppSpec,
    seen: &[ObservedVolume],
) -> Vec<Issue> {
    // Renaming an app is allowed, because the app then gets new volumes. Removing a volume is allowed too.
    if declared.name != published.name {
        return Vec::new();
    }
    let is_declared = |one: &ObservedVolume| declared.volumes.contains_key(&one.volume);
    let per_node = |spec: &AppSpec| spec.replicas == Replicas::PerNode;
    if per_node(declared) != per_node(published) && seen.iter().any(is_declared) {
        let detail = format!(
            "`replicas` changes from {} to {}. Per-node apps and apps with a replica count use different volumes, so the \
             app would start empty. Declare an app with another name and copy the data, or change `replicas` back.",
            published.replicas, declared.replicas
        );
        let summary = "This change would leave a volume's data behind";
        return vec![Issue::new(attribute("replicas"), summary, detail)];
    }
    let (declared, published) = (&declared.volumes, &published.volumes);
    let issue = |(name, volume): (&String, &Volume)| {
        let before = published.get(name)?;
        let elsewhere = volume.pool.as_ref().and_then(|pool| {
            if let Some(elsewhere) = find_outside_pool(pool, name, seen) {
                return Some(("pool", wrong_pool_message(elsewhere, pool)));
            }
            // Refuse a change of `pool` if the old and the new pool both have the volume: either one could be a copy.
            let mut others = seen.iter().filter(|one| one.volume == *name);
            let other = others.find(|one| one.pool != *pool && volume.pool != before.pool)?;
            Some(("pool", two_pools_message(other, pool)))
        });
        let (attribute, detail) = if volume.class == before.class {
            elsewhere?
        } else {
            ("class", class_change_message(before.class, volume.class))
        };
        let mut path = element("volumes", name);
        path.push(Step::Attribute(attribute));
        Some(Issue::new(
            path,
            "This change would leave a volume's data behind",
            detail,
        ))
    };
    declared.iter().filter_map(issue).collect()
}

/// Returns an existing volume that is outside `pool`. Skips replicas that also have the volume in `pool`, because their
/// volumes in other pools are only copies.
pub(crate) fn find_outside_pool<'a>(
    pool: &str,
    volume: &str,
    seen: &'a [ObservedVolume],
) -> Option<&'a ObservedVolume> {
    let volumes = || seen.iter().filter(|one| one.volume == volume);
    let is_outside = |one: &&ObservedVolume| {
        let mut of_place = volumes().filter(|other| other.place == one.place);
        !of_place.any(|other| other.pool == pool)
    };
    volumes().find(is_outside)
}

/// Returns the error message for a volume whose data is not in `pool`. The advice restores the old `pool` before the
/// destroy, because `tofu destroy` starts with a normal plan, which would fail with this same error.
pub(crate) fn wrong_pool_message(seen: &ObservedVolume, pool: &str) -> String {
    let ObservedVolume {
        name: there,
        pool: its_pool,
        ..
    } = seen;
    format!(
        "The volume {there} is in the pool {its_pool}, but the declared pool is {pool}, where it would be empty. Set \
         `pool = {its_pool:?}`, or give the volume another name to start with an empty one. To move the data, declare \
         the old pool again, and destroy the app but keep its volumes. Then run `incus storage volume move \
         {its_pool}/{there} {pool}/{there}`, declare the new pool, and apply."
    )
}

fn two_pools_message(other: &ObservedVolume, pool: &str) -> String {
    let ObservedVolume {
        name,
        pool: its_pool,
        ..
    } = other;
    format!(
        "A volume {name} exists both in the pool {its_pool} and in the newly declared pool {pool}. The provider can't \
         tell which one holds the data. Rename the copy (`incus storage volume rename POOL {name} NEW-NAME`). The \
         provider then uses the volume that kept its name."
    )
}

fn class_change_message(is: VolumeClass, declared: VolumeClass) -> String {
    format!(
        "The class changes from {:?} to {:?}, but the provider doesn't move data. Declare a volume of another name and \
         copy the data, or change `class` back.",
        is.as_str(),
        declared.as_str()
    )
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use domain_spec::app::AppType;
    use domain_spec::app::place::Place;
    use domain_spec::image::{Image, ImageReference};

    use super::*;

    fn app(replicas: Replicas, class: VolumeClass, pool: Option<&str>) -> AppSpec {
        let volume = Volume {
            class,
            pool: pool.map(str::to_owned),
            path: "/data".to_owned(),
            size: None,
            owner: None,
        };
        let image = Image::local(ImageReference::Alias("v1".to_owned()));
        let mut app = AppSpec::new("db", AppType::GenericExclusive, replicas, image);
        app.volumes = BTreeMap::from([("data".to_owned(), volume)]);
        app
    }

    fn seen(name: &str, pool: &str) -> ObservedVolume {
        ObservedVolume {
            name: name.to_owned(),
            pool: pool.to_owned(),
            member: Some("m1".to_owned()),
            place: Place::FIRST,
            volume: "data".to_owned(),
            size: None,
            owner: None,
            is_new: false,
            is_detached: false,
            instance: None,
        }
    }

    /// An existing volume can't change its pool or class.
    #[test]
    fn a_volume_stays_where_its_data_is() {
        use VolumeClass::{Local, Replicated};
        let seen = seen("db-data", "fast");
        for (class, pool, expected) in [
            (Local, None, None),
            (Local, Some("fast"), None),
            (Local, Some("slow"), Some("volumes[\"data\"].pool")),
            (Replicated, None, Some("volumes[\"data\"].class")),
        ] {
            let before = app(Replicas::Count(1), Local, None);
            let after = app(Replicas::Count(1), class, pool);
            let issues = check_data_not_moved(&after, &before, core::slice::from_ref(&seen));
            let told = issues.first().map(ToString::to_string);
            let as_expected = match (&told, expected) {
                (Some(told), Some(path)) => told.starts_with(path),
                (told, path) => told.is_none() && path.is_none(),
            };
            assert!(as_expected, "{class:?} {pool:?}: {told:?}");
        }
    }

    /// A same-named copy of a volume in another pool causes an error only if the user changes the volume's `pool`.
    #[test]
    fn a_copy_in_another_pool_matters_only_where_another_pool_is_declared() {
        let seen = ["fast", "vault"].map(|pool| seen("db-data", pool));
        let told = |before: Option<&str>, after: Option<&str>| {
            let of = |pool| app(Replicas::Count(1), VolumeClass::Local, pool);
            let issues = check_data_not_moved(&of(after), &of(before), &seen);
            issues.first().map(|issue| issue.detail.clone())
        };
        for (before, after) in [(Some("fast"), Some("fast")), (None, None)] {
            assert_eq!(told(before, after), None, "{before:?} {after:?}");
        }
        for (before, after) in [(Some("fast"), Some("vault")), (None, Some("fast"))] {
            let told = told(before, after).expect("a refusal");
            assert!(told.contains("Rename the copy"), "{told}");
        }
        let nowhere = told(Some("slow"), Some("slow")).expect("a refusal");
        assert!(nowhere.contains("is in the pool fast"), "{nowhere}");
    }

    /// The changes that the error suggests are accepted: renaming the app, and removing the volume.
    #[test]
    fn accepts_a_renamed_app_or_a_removed_volume() {
        let seen = [seen("db-data", "fast")];
        let before = app(Replicas::Count(1), VolumeClass::Local, None);
        let after = || app(Replicas::PerNode, VolumeClass::Local, Some("slow"));
        assert_eq!(check_data_not_moved(&after(), &before, &seen).len(), 1);
        let renamed = AppSpec {
            name: "db2".to_owned(),
            ..after()
        };
        let without = AppSpec {
            volumes: BTreeMap::new(),
            ..after()
        };
        for after in [renamed, without] {
            assert_eq!(
                check_data_not_moved(&after, &before, &seen),
                [],
                "{after:?}"
            );
        }
    }
}
