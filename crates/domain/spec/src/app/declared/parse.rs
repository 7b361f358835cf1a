//! Parses values that several attributes share: paths, sizes, flags and `FromStr` types.
//! Each function returns `None` for an unknown or invalid value, and adds an issue only for an invalid one.

use core::fmt::Display;
use core::str::FromStr;
use std::collections::BTreeMap;

use crate::value::given::Given;
use crate::value::issue::{Issue, Step, element};
use crate::value::size::{EXPECTED, parse_declared_size};

/// The Linux limits for a path and for one file name.
const PATH_MAX: usize = 4095;
const NAME_MAX: usize = 255;

/// Returns the attribute path `map[key].attribute`.
pub fn at(map: &'static str, key: &str, attribute: &'static str) -> Vec<Step> {
    let mut path = element(map, key);
    path.push(Step::Attribute(attribute));
    path
}

/// Calls `read` on every element of a map, even after an invalid element, so that the user sees all issues at once.
pub fn read_each<T, U>(
    given: &Given<BTreeMap<String, Given<T>>>,
    mut read: impl FnMut(&str, &T) -> Option<U>,
) -> Option<BTreeMap<String, U>> {
    let elements = given.optional(Some)?.into_iter().flatten();
    let read = elements.map(|(key, value)| Some((key.clone(), read(key, value.known()?)?)));
    read.collect::<Vec<_>>().into_iter().collect()
}

/// Parses an optional string. `what` names the value in the issue, such as "The owner".
pub fn parsed<T: FromStr<Err: Display>>(
    given: &Given<String>,
    what: &str,
    at: Vec<Step>,
    issues: &mut Vec<Issue>,
) -> Option<Option<T>> {
    given.optional(|text| {
        let refuse = |error| {
            Issue::new(
                at,
                format!("{what} is not valid"),
                format!("It is {text:?}. {error}."),
            )
        };
        text.parse()
            .map_err(|error| issues.push(refuse(error)))
            .ok()
    })
}

/// Reads an optional size in bytes.
pub(crate) fn size(
    given: &Given<String>,
    at: Vec<Step>,
    issues: &mut Vec<Issue>,
) -> Option<Option<u64>> {
    given.optional(|text| {
        let bytes = parse_declared_size(text).filter(|bytes| *bytes > 0);
        if bytes.is_none() {
            issues.push(Issue::new(
                at,
                "A size is not valid",
                format!("The size is {text:?}. {EXPECTED}"),
            ));
        }
        bytes
    })
}

/// Reads a flag that is false by default.
pub(crate) fn flag(given: &Given<bool>) -> Option<bool> {
    Some(given.optional(|value| Some(*value))?.unwrap_or_default())
}

/// Reads an absolute path other than `/`. Accepts only the canonical form, so that paths can be compared as strings.
pub fn absolute_path(text: &str, at: Vec<Step>, issues: &mut Vec<Issue>) -> Option<String> {
    let is_name = |name: &str| !matches!(name, "" | "." | "..") && name.len() <= NAME_MAX;
    let fault = match text.strip_prefix('/') {
        None => "It is relative",
        Some(_) if text.len() > PATH_MAX => "It is too long",
        Some(_) if text.contains(char::is_control) => "It contains a control character",
        Some(rest) if rest.split('/').all(is_name) => return Some(text.to_owned()),
        Some(_) => "A component of the path is empty, too long, \".\" or \"..\"",
    };
    issues.push(Issue::new(
        at,
        format!("The path {text:?} is not valid"),
        format!(
            "{fault}. Expected an absolute path without a slash at its end, such as \"/srv/app\"."
        ),
    ));
    None
}
