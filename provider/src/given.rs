//! Attributes and arguments in `domain`'s words: absent, unknown, or known.
//!
//! Before: values as OpenTofu sent them. After: the checks of `domain`, which judge what is known.

use std::collections::BTreeMap;

use domain::value::given::Given;
use domain::value::line;
use serde_json::Value as Json;
use tfplugin::{Diagnostic, Value};

/// What `read` makes of a known value.
pub(crate) fn given<T>(value: &Value, read: impl FnOnce(&Value) -> T) -> Given<T> {
    if value.is_unknown() {
        Given::Unknown
    } else if value.is_null() {
        Given::Absent
    } else {
        Given::Known(read(value))
    }
}

/// A text. The schema or the signature has seen to it that a known value is one.
pub(crate) fn text(value: &Value) -> Given<String> {
    given(value, |value| value.as_str().unwrap_or_default().to_owned())
}

/// A value of one line, without what a file has around it.
pub(crate) fn line(value: &Value) -> Given<String> {
    given(value, |value| {
        line::value(value.as_str().unwrap_or_default()).to_owned()
    })
}

/// Whether two values of one line differ only by what a file has around them; for `Attribute::same_meaning`.
pub(crate) fn same_line(one: &Value, other: &Value) -> bool {
    let value = |value: &Value| value.as_str().map(|text| line::value(text).to_owned());
    value(one).is_some() && value(one) == value(other)
}

/// Yes or no.
pub(crate) fn flag(value: &Value) -> Given<bool> {
    given(value, |value| value.as_bool().unwrap_or_default())
}

/// A whole number from 0. Every other is 0: [`validate_whole`] has refused it, or 0 itself will be.
pub(crate) fn whole(value: &Value) -> Given<u64> {
    given(value, |value| number(value).unwrap_or_default())
}

/// Refuses what [`whole`] cannot tell from 0; for `Attribute::validate`.
pub(crate) fn validate_whole(value: &Value) -> Result<(), Diagnostic> {
    match number(value) {
        Some(_) => Ok(()),
        None => Err(Diagnostic::error("A number is not whole").detail(format!(
            "It is negative, has decimals, or is too large. Expected a whole number from 0 to {}; of a hash, 16 hexadecimal \
             digits fit.",
            u64::MAX
        ))),
    }
}

fn number(value: &Value) -> Option<u64> {
    value.as_number()?.as_u64()
}

/// Refuses elements that are null, for `Attribute::validate`: where each one counts, leaving it out would be a guess.
pub(crate) fn validate_no_nulls(value: &Value) -> Result<(), Diagnostic> {
    let nulls = nulls(value);
    match nulls.is_empty() {
        true => Ok(()),
        false => Err(Diagnostic::error("An element is null").detail(format!(
            "Null is {}. Expected a value for each; to leave one out, leave out its element, too.",
            nulls.join(", ")
        ))),
    }
}

/// Where the nulls are, as they are written in an expression.
fn nulls(value: &Value) -> Vec<String> {
    let below = |place: String, element: &Value| match element.is_null() {
        true => vec![place],
        false => nulls(element)
            .into_iter()
            .map(|rest| format!("{place}{rest}"))
            .collect(),
    };
    let items = value.as_list().into_iter().flatten().enumerate();
    let items = items.flat_map(|(index, element)| below(format!("[{index}]"), element));
    let members = value.as_map().into_iter().flatten();
    let members = members.flat_map(|(key, element)| below(format!("[{key:?}]"), element));
    items.chain(members).collect()
}

/// The texts of a map that is known.
pub(crate) fn texts(map: &Value) -> BTreeMap<String, Given<String>> {
    let element = |(key, value): (&String, &Value)| (key.clone(), text(value));
    map.as_map().into_iter().flatten().map(element).collect()
}

/// The texts of a list that is known.
pub(crate) fn list(list: &Value) -> Vec<Given<String>> {
    list.as_list().into_iter().flatten().map(text).collect()
}

/// The attributes of an object as the user spelled them: what the fleet store keeps.
pub(crate) fn spelled(object: &Value, names: &[&str]) -> Json {
    let attribute = |name: &&str| Some(((*name).to_owned(), object.attr(name).to_json()?));
    Json::Object(names.iter().filter_map(attribute).collect())
}
