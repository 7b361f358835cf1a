//! Reads a mapping with known keys, so that no key is dropped unnoticed.

use super::{Entry, Node};
use crate::report::{Diagnostic, Report};

/// The entries of a mapping, and the keys that the reader has asked for. End with [`Fields::finish`].
#[must_use]
pub(crate) struct Fields<'a> {
    entries: &'a [Entry],
    known: Vec<&'static str>,
}

impl<'a> Fields<'a> {
    pub(crate) fn of(node: &'a Node) -> Result<Self, Diagnostic> {
        Ok(Self {
            entries: node.entries()?,
            known: Vec::new(),
        })
    }

    /// Returns the value of `key`, unless it is missing, null or taken already.
    pub(crate) fn take(&mut self, key: &'static str) -> Option<&'a Node> {
        if self.known.contains(&key) {
            return None;
        }
        self.known.push(key);
        let entry = self.entries.iter().find(|(name, _)| &**name == key);
        entry.map(|(_, node)| node).filter(|node| !node.is_null())
    }

    /// Takes keys that have no effect, and reports each with `reason`.
    pub(crate) fn ignore(&mut self, keys: &[&'static str], reason: &str, report: &mut Report) {
        for node in keys.iter().filter_map(|key| self.take(key)) {
            report.ignore(&node.location, reason);
        }
    }

    /// Reports each key that the reader didn't ask for. Keys that start with `x-` are the user's own.
    pub(crate) fn finish(self, report: &mut Report) {
        for (key, node) in self
            .entries
            .iter()
            .filter(|(key, _)| !self.known.contains(&&**key))
        {
            if key.starts_with("x-") {
                report.ignore(
                    &node.location,
                    "Keys that start with `x-` have no effect of their own.",
                );
            } else if !key
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || "_-.".contains(letter))
                || key.len() > 64
            {
                // A misplaced `PASSWORD=…:` is a key, too.
                report.error(
                    &node.location,
                    "The key is unknown here. Check its indentation.",
                );
            } else {
                let similar = self.known.iter().find(|known| {
                    strsim::damerau_levenshtein(known, key) <= 2.min(known.len() / 3)
                });
                let advice = similar
                    .map_or("Check its indentation, or remove it.".to_owned(), |known| {
                        format!("Did you mean `{known}`?")
                    });
                report.error(
                    &node.location,
                    format!("The key `{key}` is unknown here. {advice}"),
                );
            }
        }
    }
}
