//! Decides whether an app's own edits to a declared file carry over to the next generation. Each generation has its own
//! copy of the file on its root disk, so a rollout would otherwise lose them.

use std::collections::BTreeSet;

use domain_fleet::observation::Observation;
use domain_fleet::observation::edits::{Editor, to_rescue};
use domain_fleet::volume_config::Config;
use domain_spec::app::secret::SecretMap;
use domain_spec::app::{AppSpec, AppType, File, Kind};
use domain_spec::service::stable_hash;
use serde::{Deserialize, Serialize};

use crate::render::Target;
use crate::render::files::stored_paths;

/// The config key with the edited files in a rescue instance of a replaced app. The new app has no earlier spec from
/// which it could tell them.
const EDITED_FILES: &str = "user.homelab-ops.edited-files";

/// An element of [`EDITED_FILES`].
#[derive(Serialize, Deserialize)]
struct EditedFile {
    path: String,
    stored: String,
    /// A hash of the declared content.
    declared: u32,
}

/// A file of the running spec that the app may have edited. It has no `Debug`, because the content may be a secret.
pub struct Editable {
    /// The path at which the app sees the file.
    pub path: String,
    /// The path at which the running workload stores the file.
    pub stored: String,
    declared: Vec<u8>,
    /// The stored path and the declared content in the next generation. `None` if the file is no longer declared.
    next: Option<(String, Vec<u8>)>,
}

impl Editable {
    fn declared_hash(&self) -> u32 {
        stable_hash(&self.declared.escape_ascii().to_string())
    }

    /// Returns the path in the next generation to which the edited file is copied. `None` if the declared content has
    /// changed or the file is no longer declared.
    pub fn carried_to(&self) -> Option<&str> {
        let (stored, next) = self.next.as_ref()?;
        (*next == self.declared).then_some(stored)
    }

    /// Whether `content` is an edit by the app. An empty file is not, so a user can reset the file by emptying it.
    pub fn is_edit(&self, content: &[u8]) -> bool {
        let is_next = self.next.as_ref().is_some_and(|(_, next)| next == content);
        !content.is_empty() && content != self.declared && !is_next
    }
}

/// Whether the app may edit one of its files. Only an exclusive app in a container may. One that keeps its root disk
/// doesn't count, because it gets no new generations.
pub fn has_editable(spec: &AppSpec) -> bool {
    spec.r#type == AppType::GenericExclusive
        && spec.workload.kind == Kind::Container
        && !spec.keeps_root_disk()
        && spec.files.values().any(is_editable)
}

/// A file with `reload` doesn't count, because an interrupted reload leaves content that would look like an edit.
fn is_editable(file: &File) -> bool {
    !file.write_once && file.reload.is_none()
}

/// Returns the files of `before` that the app may have edited.
pub fn editable(
    (before, old_secrets): (&AppSpec, &SecretMap),
    (spec, secrets): (&AppSpec, &SecretMap),
    target: &Target,
) -> Vec<Editable> {
    if !has_editable(before) {
        return Vec::new();
    }
    let next = Vec::from_iter(spec.files.iter().zip(stored_paths(spec, target)));
    let files = before.files.iter().zip(stored_paths(before, target));
    let files = files.filter(|((_, file), _)| is_editable(file));
    files
        .filter_map(|((path, file), stored)| {
            let next = next.iter().find(|((other, _), _)| *other == path);
            Some(Editable {
                path: path.clone(),
                stored,
                declared: file.source.bytes(old_secrets)?,
                next: next.and_then(|((_, file), stored)| {
                    Some((stored.clone(), file.source.bytes(secrets)?))
                }),
            })
        })
        .collect()
}

/// Returns the instances that may have edited files, the newest first: the workloads of `before` that have run, and
/// then those that a move or a replacement has left for their successors.
pub fn editors(before: &AppSpec, observation: &Observation) -> Vec<Editor> {
    let hash = before.hash();
    let workloads = observation.workloads.iter().rev().filter(|workload| {
        // Compare only the prefix, because the hash of a workload that was edited in Incus has a marker appended.
        workload.spec.starts_with(&hash)
            && workload.ever_started
            && workload.status.is_reachable()
            && !observation.adopted.contains(&workload.name)
    });
    let rescues = observation.editors.iter().rev().cloned();
    workloads.map(Editor::of_workload).chain(rescues).collect()
}

/// Returns the newest of the [`editors`] in each place. Leaves out one with other data on its root disk, because the app
/// that takes the edits deletes the instance.
pub fn to_inherit(spec: &AppSpec, observation: &Observation) -> impl Iterator<Item = Editor> {
    let (with_data, mut places) = (to_rescue(&[spec], observation), BTreeSet::new());
    let all = editors(spec, observation).into_iter();
    all.filter(move |editor| {
        places.insert(editor.place.clone()) && !with_data.contains(&editor.name)
    })
}

/// Returns the config keys by which the rescue `editor` offers its `edited` files to the app that replaces its own.
pub fn offer(editor: &Editor, edited: &[Editable]) -> Config {
    let files = Vec::from_iter(edited.iter().map(|file| EditedFile {
        path: file.path.clone(),
        stored: file.stored.clone(),
        declared: file.declared_hash(),
    }));
    // Serialising strings and numbers can't fail.
    let files = serde_json::to_string(&files).unwrap_or_default();
    [editor.key(), (EDITED_FILES.to_owned(), files)].into()
}

/// Returns those of the `declared` files that a rescue with this `config` offers, unless their declared content has
/// changed. Also returns whether these are all that it offers.
pub fn offered(config: &Config, declared: Vec<Editable>) -> (Vec<Editable>, bool) {
    let offer = config.get(EDITED_FILES);
    let offer: Option<Vec<EditedFile>> = offer.and_then(|text| serde_json::from_str(text).ok());
    let taken = Vec::from_iter(declared.into_iter().filter_map(|file| {
        let mut all = offer.iter().flatten();
        let old = all.find(|old| old.path == file.path && old.declared == file.declared_hash())?;
        Some(Editable {
            stored: old.stored.clone(),
            ..file
        })
    }));
    let is_all = offer.is_some_and(|offer| offer.len() == taken.len());
    (taken, is_all)
}

/// Returns the rescues whose edited files a later workload has got. Call this only after a rollout has succeeded,
/// because a rollback would delete that workload.
pub fn spent(observation: &Observation) -> Vec<&Editor> {
    let is_spent = |editor: &&Editor| {
        observation.workloads.iter().any(|workload| {
            workload.place == editor.place
                && workload.generation > editor.generation
                && workload.ever_started
        })
    };
    observation.editors.iter().filter(is_spent).collect()
}
