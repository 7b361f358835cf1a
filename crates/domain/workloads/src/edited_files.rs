//! Decides what happens to a declared file that the app has edited. Each generation has its own copy on its root disk.

use domain_fleet::observation::{Observation, Workload};
use domain_spec::app::secret::SecretMap;
use domain_spec::app::{AppSpec, AppType, Kind};

use crate::render::Target;
use crate::render::files::stored_paths;

/// A file of the running spec that the app may have edited. It has no `Debug`, because the content may be a secret.
pub struct Editable {
    /// The path at which the app sees it.
    pub path: String,
    /// Where the running workload stores it.
    pub stored: String,
    declared: Vec<u8>,
    /// Where the next generation stores it, and what is declared for it. `None` if it is no longer declared.
    next: Option<(String, Vec<u8>)>,
}

impl Editable {
    /// Returns where the next generation stores the app's version, if the declared content stays.
    pub fn carried_to(&self) -> Option<&str> {
        let (stored, next) = self.next.as_ref()?;
        (*next == self.declared).then_some(stored)
    }

    /// Whether the app has written `content`. An empty file counts as none, which is how a user resets it.
    pub fn is_edit(&self, content: &[u8]) -> bool {
        let is_next = self.next.as_ref().is_some_and(|(_, next)| next == content);
        !content.is_empty() && content != self.declared && !is_next
    }
}

/// Returns the files of `before`. A stateless app has none, and a kept root disk has no generations.
pub fn editable(
    (before, old_secrets): (&AppSpec, &SecretMap),
    (spec, secrets): (&AppSpec, &SecretMap),
    target: &Target,
) -> Vec<Editable> {
    if before.r#type != AppType::GenericExclusive
        || before.workload.kind != Kind::Container
        || before.keeps_root_disk()
    {
        return Vec::new();
    }
    let next = Vec::from_iter(spec.files.iter().zip(stored_paths(spec, target)));
    let files = before.files.iter().zip(stored_paths(before, target));
    // An interrupted reload leaves content that would look like an edit.
    let files = files.filter(|((_, file), _)| !file.write_once && file.reload.is_none());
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

/// Returns the workloads that got the files of `before`, and have run with them. Each place has its newest first.
pub fn editors<'a>(
    before: &AppSpec,
    observation: &'a Observation,
) -> impl Iterator<Item = &'a Workload> {
    let hash = before.hash();
    observation.workloads.iter().rev().filter(move |workload| {
        // A workload that was edited in Incus has a mark after its hash.
        workload.spec.starts_with(&hash)
            && workload.ever_started
            && workload.status.is_reachable()
            && !observation.adopted.contains(&workload.name)
    })
}
