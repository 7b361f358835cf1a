//! Reads the values of a document as homelab-ops does: an empty string counts as a missing key.

use std::collections::BTreeMap;

use domain_spec::value::given::Given;
use domain_spec::value::issue::Issue;

use crate::report::{Location, Report};
use crate::yaml::{Fields, Node};

/// A single value that isn't empty.
#[derive(Debug, Clone, Copy)]
pub(super) struct Text<'a> {
    pub(super) value: &'a str,
    pub(super) location: &'a Location,
}

impl<'a> Text<'a> {
    pub(super) fn of(node: &'a Node, report: &mut Report) -> Option<Self> {
        let value = report.ok(node.text())?.trim();
        (!value.is_empty()).then_some(Self {
            value,
            location: &node.location,
        })
    }
}

/// A mapping that is being read. End with [`Mapping::finish`], which reports the unknown keys.
pub(super) struct Mapping<'a, 'r> {
    fields: Fields<'a>,
    location: &'a Location,
    pub(super) report: &'r mut Report,
}

impl<'a, 'r> Mapping<'a, 'r> {
    pub(super) fn of(node: &'a Node, report: &'r mut Report) -> Option<Self> {
        let fields = report.ok(Fields::of(node))?;
        Some(Self {
            fields,
            location: &node.location,
            report,
        })
    }

    /// Opens a whole document, whose `kind` the caller knows already.
    pub(super) fn document(node: &'a Node, report: &'r mut Report) -> Option<Self> {
        let mut document = Self::of(node, report)?;
        document.node("kind");
        Some(document)
    }

    pub(super) fn node(&mut self, key: &'static str) -> Option<&'a Node> {
        self.fields.take(key)
    }

    pub(super) fn child(&mut self, key: &'static str) -> Option<Mapping<'a, '_>> {
        Mapping::of(self.node(key)?, self.report)
    }

    pub(super) fn text(&mut self, key: &'static str) -> Option<Text<'a>> {
        Text::of(self.node(key)?, self.report)
    }

    pub(super) fn required(&mut self, key: &'static str) -> Option<Text<'a>> {
        let text = self.text(key);
        if text.is_none() {
            self.report.error(
                self.location,
                format!("The document needs a value for `{key}`. Add one."),
            );
        }
        text
    }

    pub(super) fn texts(&mut self, key: &'static str) -> Vec<Text<'a>> {
        let items = self.node(key).and_then(|node| self.report.ok(node.items()));
        let items = items.into_iter().flatten();
        items
            .filter_map(|item| Text::of(item, self.report))
            .collect()
    }

    /// Reads a key that may only have one of the values in `allowed`.
    pub(super) fn one_of(&mut self, key: &'static str, allowed: &[&str]) -> Option<Text<'a>> {
        let text = self.text(key)?;
        if !allowed.contains(&text.value) {
            let allowed = allowed.join("` or `");
            self.report.error(
                text.location,
                format!("This value of `{key}` is not supported. Write `{allowed}`."),
            );
            return None;
        }
        Some(text)
    }

    /// Reads a boolean, also in the spellings of YAML 1.1. A missing one is false.
    pub(super) fn flag(&mut self, key: &'static str) -> bool {
        let Some(text) = self.text(key) else {
            return false;
        };
        match text.value.to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "y" => return true,
            "false" | "no" | "off" | "n" => {}
            _ => self
                .report
                .error(text.location, format!("`{key}` must be `true` or `false`.")),
        }
        false
    }

    pub(super) fn finish(self) {
        self.fields.finish(self.report);
    }
}

/// Reports each value that an earlier document has already. `what` is a phrase such as "machine has this name".
pub(super) fn check_unique<'a, T: Ord>(
    values: impl Iterator<Item = (T, &'a Location)>,
    what: &str,
    report: &mut Report,
) {
    let mut seen = BTreeMap::new();
    for (value, location) in values {
        if let Some(other) = seen.insert(value, location) {
            report.error(
                location,
                format!("Another {what}, at {other}. Change or remove one of the two."),
            );
        }
    }
}

/// Reports an issue that the provider's own validation has found.
pub(super) fn report_issue(issue: &Issue, location: &Location, report: &mut Report) {
    report.error(location, format!("{}. {}", issue.summary, issue.detail));
}

pub(super) fn given(text: Option<Text<'_>>) -> Given<String> {
    text.map_or(Given::Absent, |text| Given::Known(text.value.to_owned()))
}
