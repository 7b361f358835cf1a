//! Diagnostics for misspelled names in nested attributes.
//!
//! OpenTofu drops such names before it calls the provider, so the provider reads the configuration files itself.
//!
//! ```text
//! spelling.rs ──┬─> spelling/files.rs    parses the root module and its local modules
//!               ├─> spelling/follow.rs   finds the literals that an expression can evaluate to
//!               └─> spelling/check.rs    compares their keys with the schema
//! ```
//!
//! The check skips whatever it can't read or follow. It never prints a value.

mod check;
mod files;
mod follow;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

use tfplugin::{Diagnostic, Provider, Value};

use check::{Typo, Typos};

/// After this time the plan continues without the check.
const TIME_LIMIT: Duration = Duration::from_secs(10);

/// The parser is recursive. The system allocates only the part of the stack that it uses.
const STACK_SIZE: usize = 256 << 20;

/// A typo in these objects is an error. Other objects existed in release 0.1.0, where a plan with a typo succeeded.
const STRICT: [&str; 3] = ["files.*", "mounts.*", "workload.tmpfs.*"];

/// The typos of a configuration that no warning has shown yet.
pub(crate) struct Spelling(Mutex<Typos>);

impl Spelling {
    /// Checks the resources of `provider` in the module in `folder` and in its local modules.
    pub(crate) fn read(folder: PathBuf, provider: &impl Provider) -> Self {
        let resources = provider.resources().into_iter();
        let types: BTreeMap<_, _> = resources
            .map(|(name, resource)| (name, resource.schema().object_type()))
            .collect();
        let (send, receive) = mpsc::channel();
        let check = move || send.send(check::all(&files::read(&folder), &types));
        // If the thread can't start or panics, the channel closes and there are no warnings.
        let _ = thread::Builder::new().stack_size(STACK_SIZE).spawn(check);
        Self(Mutex::new(
            receive.recv_timeout(TIME_LIMIT).unwrap_or_default(),
        ))
    }

    /// The diagnostics for one resource, each only once.
    ///
    /// OpenTofu doesn't say which block it validates. The attribute `name` identifies the block if it is a literal.
    pub(crate) fn take_diagnostics(&self, type_name: &str, config: &Value) -> Vec<Diagnostic> {
        let mut blocks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut key = (
            type_name.to_owned(),
            config.attr("name").as_str().map(str::to_owned),
        );
        if !blocks.contains_key(&key) {
            key.1 = None;
        }
        let Some(typos) = blocks.get_mut(&key) else {
            return Vec::new();
        };
        let used = typos.extract_if(.., |typo| !config.attr(&typo.attribute).is_null());
        used.map(|typo| diagnostic(type_name, typo)).collect()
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
    let is_strict = type_name == "homelab_stack" || STRICT.contains(&parent.as_str());
    // OpenTofu shows only one of several warnings with the same summary.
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

/// The known name that `name` is most likely a misspelling of.
pub(crate) fn closest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let name = name.to_lowercase();
    let distances = known.map(|known| (strsim::osa_distance(&name, known), known));
    let (distance, closest) = distances.min()?;
    (distance <= (closest.len() / 3).clamp(1, 3)).then_some(closest)
}

#[cfg(test)]
mod tests;
