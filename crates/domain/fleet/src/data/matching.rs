//! Matches each current volume to the earlier volume that holds its data, even after apps, stacks or volumes were
//! renamed.

use domain_spec::app::key;

use super::point::Images;
use crate::root_disk::carrier::is_root_disk;
use crate::volume_copy::{MOUNT_PATH, Source};

/// How sure the caller is that the earlier volumes correspond to the current ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Certainty {
    /// No user reviews the result, so volumes match only by name or mount path.
    Unattended,
    /// A person confirms the result. So a volume whose mount path is unknown may be matched by a guess.
    Confirmed,
    /// A person has named the earlier volumes.
    Named,
}

/// Returns the matching earlier volume for each volume in `today`. Each list comes with the images of its apps. No
/// volume is matched twice, and a rule that fits several volumes matches none.
pub fn match_volumes<'a>(
    (earlier, earlier_images): (&'a [Source], &Images),
    (today, images): (&[Source], &Images),
    certainty: Certainty,
) -> Vec<Option<&'a Source>> {
    let same = |key: &str, old: &Source, new: &Source| {
        old.keys
            .get(key)
            .is_some_and(|value| new.keys.get(key) == Some(value))
    };
    let program = |source: &Source, images: &Images| {
        Some(
            images
                .get(source.keys.get(key::APP)?)?
                .full_name()?
                .repository,
        )
    };
    // Two programs may use the same path, such as /data.
    let is_related = |old: &Source, new: &Source| {
        certainty == Certainty::Named
            || same(key::APP, old, new)
            || program(old, earlier_images) == program(new, images)
                && old
                    .keys
                    .get(key::APP)
                    .is_none_or(|app| !images.contains_key(app))
    };
    let may_guess = |old: &Source| {
        certainty == Certainty::Named
            || certainty == Certainty::Confirmed && !old.keys.contains_key(MOUNT_PATH)
    };
    let rules: [&Rule<'_>; 6] = [
        &|old, new| old.name == new.name,
        &|old, new| same(MOUNT_PATH, old, new) && same(key::APP, old, new),
        &|old, new| same(MOUNT_PATH, old, new) && same(key::VOLUME, old, new),
        &|old, new| same(MOUNT_PATH, old, new),
        &|old, new| may_guess(old) && same(key::VOLUME, old, new),
        &|old, _| may_guess(old),
    ];
    let mut found: Vec<Option<&Source>> = vec![None; today.len()];
    for rule in rules {
        let mut pairs = Vec::new();
        for old in earlier.iter().filter(|old| !found.contains(&Some(old))) {
            let fits = |(index, new): &(usize, &Source)| {
                found[*index].is_none()
                    && is_root_disk(&old.name) == is_root_disk(&new.name)
                    && rule(old, new)
                    && (old.name == new.name || is_related(old, new))
            };
            pairs.extend(
                today
                    .iter()
                    .enumerate()
                    .filter(fits)
                    .map(|(index, _)| (old, index)),
            );
        }
        for (old, index) in &pairs {
            if pairs
                .iter()
                .filter(|other| other.0.name == old.name || other.1 == *index)
                .nth(1)
                .is_none()
            {
                found[*index] = Some(old);
            }
        }
    }
    found
}

type Rule<'a> = dyn Fn(&Source, &Source) -> bool + 'a;

#[cfg(test)]
mod tests {
    use super::Certainty::{Confirmed, Named, Unattended};
    use super::*;

    /// Parses words such as `db-data:/data`. An app runs the program that its name begins with.
    fn volumes(text: &str) -> (Vec<Source>, Images) {
        let parse = |word: &str| {
            let (name, path) = word.split_once(':').unwrap_or((word, ""));
            let (app, volume) = name.split_once('-').expect("a name");
            let keys = [(key::APP, app), (key::VOLUME, volume), (MOUNT_PATH, path)]
                .into_iter()
                .filter(|(_, value)| !value.is_empty());
            let source = Source {
                pool: String::new(),
                name: name.to_owned(),
                keys: keys
                    .map(|(key, value)| (key.to_owned(), value.to_owned()))
                    .collect(),
            };
            (
                source,
                (
                    app.to_owned(),
                    format!("{}:1", &app[..2]).parse().expect("an image"),
                ),
            )
        };
        text.split(' ').map(parse).unzip()
    }

    #[test]
    fn data_follows_a_rename_and_never_reaches_an_unrelated_volume() {
        for (earlier, today, certainty, expected) in [
            (
                "db-a:/x db-b:/y",
                "db-a:/y db-b:/x",
                Unattended,
                "db-a db-b",
            ),
            (
                "db-a:/x db-b:/y",
                "db-c:/y db-d:/x",
                Unattended,
                "db-b db-a",
            ),
            ("db-a:/x", "db2-a:/x db2-new:/y", Unattended, "db-a -"),
            ("db-cache:/x", "db-photos:/y", Confirmed, "-"),
            ("db-old:/x", "db-new:/y", Named, "db-old"),
            ("redis-data:/data", "minio-data:/data", Confirmed, "-"),
            ("db-a:/x", "db2-a:/x db3-a:/x", Named, "- -"),
            ("db-a:/x db-b:/y", "db-b:/y db2-a:/x", Confirmed, "db-b -"),
            // Release 0.2 has stored no paths.
            ("db-a db-b", "db-c:/x db-b:/y", Confirmed, "db-a db-b"),
            ("db-a db-b", "db-c:/x db-b:/y", Unattended, "- db-b"),
            ("db-a db-b", "db-c:/x db-d:/y", Named, "- -"),
            ("db-a db-b", "db2-b:/x db2-a:/y", Confirmed, "db-b db-a"),
        ] {
            let (old, new) = (volumes(earlier), volumes(today));
            let found = match_volumes((&old.0, &old.1), (&new.0, &new.1), certainty);
            let names = Vec::from_iter(
                found
                    .iter()
                    .map(|one| one.map_or("-", |source| &source.name)),
            );
            assert_eq!(names.join(" "), expected, "{earlier} to {today}");
        }
    }
}
