//! Warns in a plan about a change, such as a rename, that gives an app different volumes, so that it starts without its
//! data.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::{key, volume_name};
use domain_spec::stack;
use domain_spec::value::issue::{Issue, attribute, element};

use super::matching::{Certainty, match_volumes};
use super::point::Images;
use crate::root_disk::carrier::is_root_disk;
use crate::volume_copy::{MOUNT_PATH, Source, StoredVolume};

/// The part of an app's declaration that selects its volumes. A plan knows it even if other values are unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Layout {
    pub app: String,
    pub stack: Option<String>,
    pub has_one_replica: bool,
    /// The repository of an OCI image, if it is known.
    pub repository: Option<String>,
    /// The path and the `from_stack` of each entry of `volumes`.
    pub volumes: BTreeMap<String, (String, Option<String>)>,
}

impl Layout {
    /// Returns the name in Incus of an entry of `volumes`.
    fn name_of(&self, key: &str) -> String {
        match self.stack.as_ref().zip(self.volumes[key].1.as_ref()) {
            Some((stack, shared)) => stack::volume_name(stack, shared),
            None => volume_name(&self.app, None, key),
        }
    }

    fn sources(&self) -> Vec<Source> {
        let source = |(volume, (path, _)): (&String, &(String, Option<String>))| Source {
            pool: String::new(),
            name: self.name_of(volume),
            keys: [(key::VOLUME, volume), (MOUNT_PATH, path)]
                .map(|(key, value)| (key.to_owned(), value.clone()))
                .into(),
        };
        self.volumes.iter().map(source).collect()
    }

    /// Returns the summary of a warning about these volumes.
    pub fn left_behind(&self) -> String {
        format!("This change leaves the data of app {} behind", self.app)
    }

    /// Whether `self` lacks a volume of `before`.
    pub fn leaves_data(&self, before: &Self) -> bool {
        let new = self.sources();
        before
            .sources()
            .iter()
            .any(|old| new.iter().all(|one| one.name != old.name))
    }

    /// Returns the names of the volumes that the app gives up.
    pub fn given_up(&self, before: &Self) -> Vec<String> {
        let kept = BTreeSet::from_iter(self.volumes.keys().map(|key| self.name_of(key)));
        // A shared volume stays with its stack, so it counts only if another one takes its place.
        let counted = before.volumes.iter().filter(|(key, (path, shared))| {
            shared.is_none()
                || self.volumes.contains_key(*key)
                || self.volumes.values().any(|(other, _)| other == path)
        });
        counted
            .map(|(key, _)| before.name_of(key))
            // Skip a kept root disk if the app keeps its name, because the preflight refuses to drop it.
            .filter(|name| !kept.contains(name) && (self.app != before.app || !is_root_disk(name)))
            .collect()
    }

    /// Whether this app may be `old` in another resource: it has the same name, the same program or the same volumes.
    /// `old` must have a volume.
    pub fn may_replace(&self, old: &Self) -> bool {
        let is_same_program = self.repository.is_some() && self.repository == old.repository;
        (self.app == old.app || is_same_program || self.volumes == old.volumes)
            && !old.volumes.is_empty()
    }

    /// Returns the volumes of `old` that this app gives up, or mounts at another path.
    pub fn lost_from(&self, old: &Self) -> Vec<String> {
        let moved = old
            .volumes
            .iter()
            .filter(|(key, (path, _))| self.volumes.get(*key).is_some_and(|(new, _)| new != path));
        let mut names = self.given_up(old);
        let moved = Vec::from_iter(
            moved
                .map(|(key, _)| old.name_of(key))
                .filter(|name| !names.contains(name)),
        );
        names.extend(moved);
        names
    }

    /// Returns the warning of a plan that destroys the resource of `old`, and creates another one for this app.
    pub fn replacement_warning(&self, old: &Self, deletes_volumes: bool) -> Issue {
        let has_only_shared = old.volumes.values().all(|(_, shared)| shared.is_some());
        let (old, new) = (&old.app, &self.app);
        if old == new || has_only_shared {
            return Issue::new(
                attribute("volumes"),
                format!("This plan creates app {old} again, with other volumes"),
                "If you have renamed the resource, add a block `moved { from = … to = … }`. To keep the data, declare \
                 `stack` and `volumes` as before.",
            );
        }
        let advice = if deletes_volumes {
            format!(
                "`on_destroy.delete_volumes` deletes the data of {old}. If this is a rename, add a block `moved {{ from = … to = … }}`, which keeps the volumes. Then run this after the apply"
            )
        } else {
            "If this is a rename, run this after the apply to bring the data along".to_owned()
        };
        Issue::new(
            attribute("name"),
            format!("This plan destroys app {old}, and app {new} starts without its data"),
            format!("{advice}:\n\n  homelabctl restore {new} --from {old}"),
        )
    }

    /// Returns a warning for each volume of `before` that stays behind. `stored` are the volumes that exist.
    pub fn warnings(&self, before: &Self, stored: &[StoredVolume]) -> Vec<Issue> {
        let (app, earlier, today, none) =
            (&self.app, before.sources(), self.sources(), &Images::new());
        let origins = match_volumes((&earlier, none), (&today, none), Certainty::Named);
        let pairs = today
            .iter()
            .zip(&origins)
            .filter_map(|(new, old)| Some((new, (*old)?)))
            .filter(|(new, old)| new.name != old.name);
        // A single `homelabctl restore` restores all volumes of a renamed app, so they share one warning.
        let (renamed, others): (Vec<_>, Vec<_>) = pairs.partition(|(new, old)| {
            let volume = &new.keys[key::VOLUME];
            new.name == volume_name(app, None, volume)
                && old.name == volume_name(&before.app, None, volume)
        });
        let warning = |path, pairs: &[(&Source, &Source)], arguments: String| {
            let (new, old): (Vec<&str>, Vec<&str>) = pairs
                .iter()
                .map(|(new, old)| (new.name.as_str(), old.name.as_str()))
                .unzip();
            let state = if stored.iter().any(|one| new.contains(&one.name.as_str())) {
                "with what is in there already. That is right if you undo a rename. Only to replace it with the present data"
            } else {
                "and starts empty. To bring the data along"
            };
            let (old, new) = (old.join(", "), new.join(", "));
            let detail = if self.has_one_replica || self.stack.is_some() {
                format!(
                    "Its data stays in {old}. The app gets {new} instead, {state}, run this after the apply:\n\n  homelabctl restore {app} {arguments}"
                )
            } else {
                "Each replica gets a new volume, and starts empty. The old volumes stay. Change the name back, or copy the data yourself.".to_owned()
            };
            Issue::new(path, before.left_behind(), detail)
        };
        let mut issues = Vec::from_iter((!renamed.is_empty()).then(|| {
            warning(
                attribute("name"),
                &renamed,
                format!("--from {}", before.app),
            )
        }));
        for (new, old) in others {
            issues.push(warning(
                element("volumes", &new.keys[key::VOLUME]),
                &[(new, old)],
                format!("--from {} --into {}", old.name, new.name),
            ));
        }
        // A shared volume stays with its stack.
        let dropped = earlier.iter().filter(|old| {
            // The preflight refuses to drop a kept root disk.
            !is_root_disk(&old.name)
                && !origins.contains(&Some(old))
                && before.volumes[&old.keys[key::VOLUME]].1.is_none()
        });
        issues.extend(dropped.map(|Source { name, keys, .. }| {
            Issue::new(
                attribute("volumes"),
                format!("App {app} starts without its data in {:?}", keys[MOUNT_PATH]),
                format!("The data stays in {name}, which the app no longer mounts. To copy it into another volume, run this after the apply:\n\n  homelabctl restore {app} --from {name} --into VOLUME"),
            )
        }));
        issues
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses `APP STACK KEY:PATH[:SHARED]…`.
    fn layout(text: &str) -> Layout {
        let words = Vec::from_iter(text.split(' '));
        let volume = |word: &&str| {
            let parts = Vec::from_iter(word.split(':').map(str::to_owned));
            (parts[0].clone(), (parts[1].clone(), parts.get(2).cloned()))
        };
        Layout {
            app: words[0].to_owned(),
            stack: Some(words[1].to_owned()),
            has_one_replica: true,
            repository: None,
            volumes: words[2..].iter().map(volume).collect(),
        }
    }

    #[test]
    fn each_change_that_leaves_data_behind_names_the_restore() {
        for (before, after, path, command) in [
            (
                "db s a:/x b:/y",
                "pg s a:/x b:/y",
                "name",
                "restore pg --from db",
            ),
            (
                "db s a:/x b:/y",
                "db s c:/x b:/y",
                "volumes[\"c\"]",
                "restore db --from db-a --into db-c",
            ),
            (
                "db s a:/x",
                "db s a:/x:files",
                "volumes[\"a\"]",
                "--from db-a --into stack.s.files",
            ),
            (
                "db s a:/x:files",
                "db t a:/x:files",
                "volumes[\"a\"]",
                "--from stack.s.files --into stack.t.files",
            ),
            (
                "db s a:/x b:/y",
                "db s b:/y",
                "volumes:",
                "--from db-a --into VOLUME",
            ),
        ] {
            let found = Vec::from_iter(
                layout(after)
                    .warnings(&layout(before), &[])
                    .iter()
                    .map(ToString::to_string),
            );
            assert!(
                matches!(&found[..], [only] if only.starts_with(path) && only.ends_with(command)),
                "{found:#?}"
            );
        }
    }

    #[test]
    fn a_change_that_keeps_the_volumes_has_no_warning() {
        for (before, after) in [
            ("db s a:/x", "db t a:/y b:/z"),
            ("web s a:/x:files", "www s b:/x:files"),
        ] {
            assert_eq!(layout(after).warnings(&layout(before), &[]), []);
        }
    }

    #[test]
    fn each_own_volume_that_is_gone_counts_as_given_up() {
        for (before, after, left) in [
            ("db s a:/x b:/y", "pg s a:/x b:/y", "db-a db-b"),
            ("db s a:/x b:/y", "db s c:/z b:/y", "db-a"),
            ("db s a:/x", "db s a:/x:files", "db-a"),
            ("db s a:/x:files", "db s b:/x:media", "stack.s.files"),
            ("db s a:/x:files", "pg s b:/x:files", ""),
            ("db s a:/x:files", "db s b:/y", ""),
            ("db s a:/x b:/y", "db s b:/y", "db-a"),
            ("db s a:/x", "db s a:/z b:/y", ""),
        ] {
            assert_eq!(
                layout(after).given_up(&layout(before)).join(" "),
                left,
                "{before} to {after}"
            );
        }
    }

    #[test]
    fn a_new_resource_with_the_same_name_or_program_may_be_the_old_app() {
        let with_image = |text, repository: &str| Layout {
            repository: Some(repository.to_owned()),
            ..layout(text)
        };
        let old = with_image("db s data:/data", "postgres");
        for (text, repository, is_refused) in [
            ("db s", "redis", true),
            ("db s data:/srv", "postgres", true),
            ("db s data:/data cache:/cache", "postgres", false),
            ("pg s store:/data", "postgres", true),
            ("pg s data:/data cache:/cache", "postgres", true),
            ("cache s store:/data", "redis", false),
        ] {
            let new = with_image(text, repository);
            let found = new.may_replace(&old) && new.lost_from(&old) == ["db-data"];
            assert_eq!(found, is_refused, "{text}");
        }
        let (old, new) = (layout("web s a:/x:files"), layout("www t a:/x:files"));
        assert!(new.may_replace(&old) && new.lost_from(&old) == ["stack.s.files"]);
    }
}
