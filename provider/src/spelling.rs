//! Reports misspelled names in nested attributes. OpenTofu drops such names before it calls the provider, so the
//! provider parses the configuration files itself. The check skips what it can't parse or follow, and never prints a
//! value.

mod check;
mod files;
mod follow;
pub(crate) mod lifecycle;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

use tfplugin::{Diagnostic, Provider, Value};

use check::{NoObject, Typo, Typos};
use lifecycle::Lifecycles;

/// The time limit of the spelling check. If the check takes longer, the plan continues without its diagnostics.
const TIME_LIMIT: Duration = Duration::from_secs(10);

/// The stack size of the parser thread. The parser is recursive, and the system only allocates the pages that it uses.
const STACK_SIZE: usize = 256 << 20;

/// The nested objects in which `validate` refuses a misspelled key. Elsewhere in a `homelab_app` it only warns, so that a
/// destroy still works. The apply then refuses the key.
const STRICT: [&str; 5] = [
    "files.*",
    "mounts.*",
    "mounts.*.nfs",
    "mounts.*.smb",
    "workload.tmpfs.*",
];

/// The resources in which every misspelled key is an error.
const STRICT_TYPES: [&str; 4] = [
    "homelab_stack",
    "homelab_job",
    "homelab_device",
    "homelab_device_app",
];

/// The typos in a configuration.
pub(crate) struct Spelling {
    all: Typos,
    unreported: Mutex<Typos>,
    no_objects: Mutex<BTreeSet<NoObject>>,
    pub(crate) lifecycles: Lifecycles,
}

impl Spelling {
    /// Checks the spelling in all resource blocks of `provider`. Reads the module in `folder` and its local submodules.
    pub(crate) fn read(folder: PathBuf, provider: &impl Provider) -> Self {
        let resources = provider.resources().into_iter();
        let types: BTreeMap<_, _> = resources
            .map(|(name, resource)| (name, resource.schema().object_type()))
            .collect();
        let (send, receive) = mpsc::channel();
        let check = move || {
            let files = files::read(&folder);
            let found = (
                check::all(&files, &types),
                Lifecycles::read(&files, &folder),
            );
            // The receiver is gone after the time limit.
            let _ = send.send(found);
        };
        // If the thread can't start or panics, the channel closes and there are no warnings.
        let _ = thread::Builder::new().stack_size(STACK_SIZE).spawn(check);
        let ((all, no_objects), lifecycles): ((Typos, _), _) =
            receive.recv_timeout(TIME_LIMIT).unwrap_or_default();
        Self {
            unreported: Mutex::new(all.clone()),
            no_objects: Mutex::new(no_objects),
            all,
            lifecycles,
        }
    }

    /// Returns the diagnostics of the resource block with this `config`.
    pub(crate) fn diagnostics(&self, type_name: &str, config: &Value) -> Vec<Diagnostic> {
        let typos = self
            .all
            .get(&self.block(type_name, config))
            .into_iter()
            .flatten();
        let used = typos.filter(|typo| !config.attr(&typo.attribute).is_null());
        used.map(|typo| diagnostic(type_name, typo.clone()))
            .collect()
    }

    /// Like [`Self::diagnostics`], but returns each only once.
    pub(crate) fn take_diagnostics(&self, type_name: &str, config: &Value) -> Vec<Diagnostic> {
        let mut blocks = self
            .unreported
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let Some(typos) = blocks.get_mut(&self.block(type_name, config)) else {
            return Vec::new();
        };
        let used = typos.extract_if(.., |typo| !config.attr(&typo.attribute).is_null());
        used.map(|typo| diagnostic(type_name, typo)).collect()
    }

    /// Explains OpenTofu's "object required", each place once. OpenTofu doesn't pass such a resource to the provider, so the
    /// provider block or another resource must carry the warning.
    pub(crate) fn take_hints(&self) -> Vec<Diagnostic> {
        let mut all = self
            .no_objects
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let hint = |NoObject {
                        file,
                        line,
                        path,
                        settings,
                    }| {
            let advice = match &settings[..] {
                [] => "It has no settings, so write `{}`.".to_owned(),
                names => format!(
                    "Write `{{ NAME = … }}`. Its settings are: {}.",
                    names.join(", ")
                ),
            };
            Diagnostic::warning(format!("`{path}` in {file} line {line} must be an object"))
                .detail(advice)
        };
        std::mem::take(&mut *all).into_iter().map(hint).collect()
    }

    /// OpenTofu doesn't say which block it is validating. The block is therefore found by its `name` attribute, which
    /// works only if `name` is a literal.
    fn block(&self, type_name: &str, config: &Value) -> (String, Option<String>) {
        let key = (
            type_name.to_owned(),
            config.attr("name").as_str().map(str::to_owned),
        );
        if self.all.contains_key(&key) {
            key
        } else {
            (key.0, None)
        }
    }
}

fn diagnostic(type_name: &str, typo: Typo) -> Diagnostic {
    let Typo {
        file,
        line,
        name,
        parent,
        advice,
        attribute,
    } = typo;
    let is_strict = STRICT_TYPES.contains(&type_name) || STRICT.contains(&parent.as_str());
    // Put the location into the summary, because OpenTofu shows only one of several warnings with the same summary.
    let summary = format!("Unknown setting `{name}` in {file} line {line}");
    let diagnostic = if is_strict {
        Diagnostic::error(summary).at(attribute.as_str())
    } else {
        Diagnostic::warning(summary)
    };
    diagnostic.detail(format!(
        "`{parent}` has no setting `{name}`, so OpenTofu ignores it. {advice}"
    ))
}

/// Returns the known name that `name` most likely misspells.
pub(crate) fn closest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let name = name.to_lowercase();
    let distances = known.map(|known| (strsim::osa_distance(&name, known), known));
    let (distance, closest) = distances.min()?;
    (distance <= (closest.len() / 3).clamp(1, 3)).then_some(closest)
}

#[cfg(test)]
mod tests;
