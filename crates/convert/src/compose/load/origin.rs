//! Moves the settings of another file into the main file. They keep their variables, and their paths keep their targets.

use std::path::{Path, PathBuf};

use crate::compose::context::Context;
use crate::compose::paths::normalize;
use crate::compose::text::HIDDEN;
use crate::yaml::{Node, Value};

/// What the paths and the variables of a file refer to. The default is that of the main file.
#[derive(Debug, Clone, Default)]
pub(super) struct Origin {
    /// The start of relative paths, as seen from the folder of the main file.
    pub(super) folder: PathBuf,
    pub(super) scope: usize,
}

impl Origin {
    /// Returns `path` as seen from the folder of the main file.
    pub(super) fn join(&self, path: &str) -> PathBuf {
        normalize(&self.folder.join(path))
    }

    /// Returns a copy of `node` for the main file. `keys` lead to it from the top of its document.
    pub(super) fn adopt(&self, node: &Node, keys: &[&str], context: &mut Context<'_>) -> Node {
        let mut copy = node.clone();
        copy.location.scope = self.scope;
        copy.value = match &node.value {
            Value::Null => Value::Null,
            Value::Scalar { .. } => match keys {
                ["services", _, "volumes"] => self.rebase(&copy, true, context),
                ["services", _, "env_file" | "label_file"]
                | ["services", _, "env_file", "path"]
                | ["secrets" | "configs", _, "file"] => self.rebase(&copy, false, context),
                _ => copy.value,
            },
            Value::Sequence(items) => {
                let adopt = |item| self.adopt(item, keys, context);
                Value::Sequence(items.iter().map(adopt).collect())
            }
            Value::Mapping(entries) => {
                let says_bind = |key| {
                    let text = node.get(key).and_then(|value| value.text().ok());
                    text.is_some_and(|text| text.contains("bind"))
                };
                let source = match keys {
                    ["services", _, "volumes"] if says_bind("type") => Some("source"),
                    ["volumes", _, "driver_opts"] if says_bind("o") => Some("device"),
                    _ => None,
                };
                let entries = entries.iter().map(|(key, value)| {
                    let mut value = self.adopt(value, &[keys, &[&**key]].concat(), context);
                    if source == Some(key) {
                        value.value = self.rebase(&value, false, context);
                    }
                    (key.clone(), value)
                });
                Value::Mapping(entries.collect())
            }
        };
        copy
    }

    /// Rewrites a relative path, or the source of a mount such as `./data:/data`.
    fn rebase(&self, node: &Node, is_mount: bool, context: &mut Context<'_>) -> Value {
        if self.folder.as_os_str().is_empty() {
            return node.value.clone();
        }
        // The reader of the setting reports the error.
        let (Ok(raw), Ok(text)) = (node.text(), context.text(node)) else {
            return node.value.clone();
        };
        let whole = text.as_str();
        let end = whole.find(':').filter(|_| is_mount);
        let (path, rest) = whole.split_at(end.unwrap_or(whole.len()));
        let is_path = !is_mount || end.is_some() && (path.starts_with('.') || path.contains('/'));
        if !is_path || path.starts_with(['/', '~', HIDDEN]) {
            return node.value.clone();
        }
        let text = match text.known() {
            Some(_) => template(&self.join(path)) + &rest.replace('$', "$$"),
            None => format!("{}/{raw}", template(&self.folder)),
        };
        Value::Scalar {
            text: text.into(),
            is_plain: false,
        }
    }
}

/// Writes a path so that nothing takes it for the name of a volume, or interpolates it.
fn template(path: &Path) -> String {
    let text = path.to_string_lossy().replace('$', "$$");
    if path.is_absolute() || path.starts_with("..") {
        text
    } else {
        format!("./{text}")
    }
}
