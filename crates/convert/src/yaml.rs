//! YAML as a tree in which each scalar keeps its text, and each node its line.
//! Typed deserializers lose both: they read `1.10` as 1.1, and can't say where a setting is.

mod fields;
mod parse;
mod spaces;
#[cfg(test)]
mod tests;

use std::rc::Rc;

pub(crate) use fields::Fields;
pub(crate) use parse::read;

use crate::report::{Diagnostic, Location};

/// A value and its place. Clones share their children.
#[derive(Debug, Clone)]
pub(crate) struct Node {
    pub(crate) value: Value,
    /// For a value in a mapping, the line of its key.
    pub(crate) location: Location,
    /// A local tag without its `!`, such as `reset`.
    pub(crate) tag: Option<Rc<str>>,
}

#[derive(Debug, Clone)]
pub(crate) enum Value {
    Null,
    Scalar {
        text: Rc<str>,
        /// Whether it has no quotes and no tag, so that other programs may read it as a number or a boolean.
        is_plain: bool,
    },
    Sequence(Rc<[Node]>),
    /// The entries in the file's order, with unique keys. Merge keys (`<<`) are resolved.
    Mapping(Rc<[Entry]>),
}

/// A key and its value.
pub(crate) type Entry = (Rc<str>, Node);

impl Node {
    pub(crate) fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    /// Returns the text of a scalar.
    pub(crate) fn text(&self) -> Result<&str, Diagnostic> {
        match &self.value {
            Value::Scalar { text, .. } => Ok(text),
            _ => Err(self.unexpected("a single value")),
        }
    }

    /// Returns the items of a sequence. Null has none.
    pub(crate) fn items(&self) -> Result<&[Node], Diagnostic> {
        match &self.value {
            Value::Sequence(items) => Ok(items),
            Value::Null => Ok(&[]),
            _ => Err(self.unexpected("a list")),
        }
    }

    /// Returns the entries of a mapping. Null has none.
    pub(crate) fn entries(&self) -> Result<&[Entry], Diagnostic> {
        match &self.value {
            Value::Mapping(entries) => Ok(entries),
            Value::Null => Ok(&[]),
            _ => Err(self.unexpected("a mapping (`key: value`)")),
        }
    }

    /// Looks up one key of a mapping, in linear time. Use [`Fields`] to read all keys.
    pub(crate) fn get(&self, key: &str) -> Option<&Node> {
        let entry = self.entries().ok()?.iter().find(|(name, _)| &**name == key);
        entry.map(|(_, node)| node).filter(|node| !node.is_null())
    }

    /// Returns a mapping with the place and the tag of this node.
    pub(crate) fn with_entries(&self, entries: impl IntoIterator<Item = Entry>) -> Node {
        Node {
            value: Value::Mapping(entries.into_iter().collect()),
            ..self.clone()
        }
    }

    /// Returns a copy of a mapping in which `key` has this value.
    pub(crate) fn with(&self, key: &str, value: Node) -> Result<Node, Diagnostic> {
        let mut entries = self.without(key).entries()?.to_vec();
        entries.push((key.into(), value));
        Ok(self.with_entries(entries))
    }

    /// Returns a copy that lacks `key`.
    pub(crate) fn without(&self, key: &str) -> Node {
        match &self.value {
            Value::Mapping(all) => {
                self.with_entries(all.iter().filter(|(name, _)| &**name != key).cloned())
            }
            _ => self.clone(),
        }
    }

    /// Estimates the bytes of the node as indented YAML.
    pub(crate) fn size(&self) -> usize {
        8 + match &self.value {
            Value::Null => 0,
            Value::Scalar { text, .. } => text.len(),
            Value::Sequence(items) => items.iter().map(Node::size).sum(),
            Value::Mapping(all) => all.iter().map(|(key, node)| key.len() + node.size()).sum(),
        }
    }

    pub(crate) fn error(&self, message: impl Into<String>) -> Diagnostic {
        Diagnostic::error(&self.location, message)
    }

    /// The message doesn't quote the value, which may be a secret.
    fn unexpected(&self, expected: &str) -> Diagnostic {
        let found = match self.value {
            Value::Null => "no value",
            Value::Scalar { .. } => "a single value",
            Value::Sequence(_) => "a list",
            Value::Mapping(_) => "a mapping",
        };
        self.error(format!("Expected {expected}, but found {found}."))
    }
}
