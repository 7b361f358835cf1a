//! Converts OpenTofu values to the domain's [`Given`] (absent, unknown or known), and holds shared attribute
//! validators.

use std::collections::BTreeMap;

use domain_spec::value::given::Given;
use domain_spec::value::input::Input;
use domain_spec::value::line;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use tfplugin::{Diagnostic, Value};

/// Reads the attributes of an object into the fields of a `Declared…` struct. The caller sets those that serde skips.
pub(crate) fn fields<T: DeserializeOwned + Default>(object: &Value) -> T {
    input(object).read()
}

fn input(value: &Value) -> Input<'_> {
    match value {
        Value::Null => Input::Null,
        Value::Unknown => Input::Unknown,
        Value::Bool(flag) => Input::Flag(*flag),
        // As in `whole`.
        Value::Number(number) => Input::Number(number.as_u64().unwrap_or_default()),
        Value::String(text) => Input::Text(text),
        Value::List(items) | Value::Set(items) => Input::List(items.iter().map(input).collect()),
        Value::Map(members) | Value::Object(members) => Input::Map(
            members
                .iter()
                .map(|(name, member)| (name.as_str(), input(member)))
                .collect(),
        ),
        Value::Dynamic(_, value) => input(value),
    }
}

/// Converts a value to a [`Given`], applying `read` if the value is known and not null.
pub(crate) fn given<T>(value: &Value, read: impl FnOnce(&Value) -> T) -> Given<T> {
    if value.is_unknown() {
        Given::Unknown
    } else if value.is_null() {
        Given::Absent
    } else {
        Given::Known(read(value))
    }
}

/// Reads a string. The schema or function signature guarantees the type.
pub(crate) fn text(value: &Value) -> Given<String> {
    given(value, |value| value.as_str().unwrap_or_default().to_owned())
}

/// Reads a one-line string, trimming the whitespace and byte order mark that `file()` may include.
pub(crate) fn line(value: &Value) -> Given<String> {
    given(value, |value| {
        line::trim(value.as_str().unwrap_or_default()).to_owned()
    })
}

/// Whether two one-line strings are equal after trimming as in [`line()`]. For `Attribute::same_meaning`.
pub(crate) fn same_line(one: &Value, other: &Value) -> bool {
    let value = |value: &Value| value.as_str().map(|text| line::trim(text).to_owned());
    value(one).is_some() && value(one) == value(other)
}

pub(crate) fn flag(value: &Value) -> Given<bool> {
    given(value, |value| value.as_bool().unwrap_or_default())
}

/// Reads a non-negative integer. A number such as -1 or 1.5 is read as 0, so the caller must either reject 0 or
/// validate the attribute with [`validate_whole`].
pub(crate) fn whole(value: &Value) -> Given<u64> {
    given(value, |value| number(value).unwrap_or_default())
}

/// Rejects numbers that [`whole`] would turn into 0. For `Attribute::validate`.
pub(crate) fn validate_whole(value: &Value) -> Result<(), Diagnostic> {
    match number(value) {
        Some(_) => Ok(()),
        None => Err(Diagnostic::error("The value is not a valid whole number").detail(format!(
            "The number is negative, has decimals, or is too large. Expected a whole number from 0 to {}. If you parse \
             a hash as the number, use at most 16 hexadecimal digits.",
            u64::MAX
        ))),
    }
}

fn number(value: &Value) -> Option<u64> {
    value.as_number()?.as_u64()
}

/// Rejects null elements, for collections where skipping an element would change the meaning. For
/// `Attribute::validate`.
pub(crate) fn validate_no_nulls(value: &Value) -> Result<(), Diagnostic> {
    let nulls = nulls(value);
    if nulls.is_empty() {
        Ok(())
    } else {
        Err(Diagnostic::error("An element is null").detail(format!(
            "These elements are null: {}. Give each a value, or remove it.",
            nulls.join(", ")
        )))
    }
}

/// Returns the paths of all null elements in HCL index syntax, such as `[1]["a"]`.
fn nulls(value: &Value) -> Vec<String> {
    let below = |place: String, element: &Value| {
        if element.is_null() {
            vec![place]
        } else {
            nulls(element)
                .into_iter()
                .map(|rest| format!("{place}{rest}"))
                .collect()
        }
    };
    let items = value.as_list().into_iter().flatten().enumerate();
    let items = items.flat_map(|(index, element)| below(format!("[{index}]"), element));
    let members = value.as_map().into_iter().flatten();
    let members = members.flat_map(|(key, element)| below(format!("[{key:?}]"), element));
    items.chain(members).collect()
}

/// Reads the strings of a known map.
pub(crate) fn texts(map: &Value) -> BTreeMap<String, Given<String>> {
    let element = |(key, value): (&String, &Value)| (key.clone(), text(value));
    map.as_map().into_iter().flatten().map(element).collect()
}

/// Reads the strings of a known list.
pub(crate) fn list(list: &Value) -> Vec<Given<String>> {
    list.as_list().into_iter().flatten().map(text).collect()
}

/// Returns the named attributes as JSON, for the fleet project or a plan. Write-only values become null.
pub(crate) fn attributes_json(schema: &tfplugin::Schema, object: &Value, names: &[&str]) -> Json {
    let object = schema.without_write_only(object);
    let attribute = |name: &&str| Some(((*name).to_owned(), object.attr(name).to_json()?));
    Json::Object(names.iter().filter_map(attribute).collect())
}

/// Builds a state from the JSON of [`attributes_json`]. All other attributes are null.
pub(crate) fn from_declaration(schema: &tfplugin::Schema, declaration: &Json) -> Value {
    let read = |attribute: &tfplugin::Attribute| {
        let kept = declaration.get(&attribute.name).unwrap_or(&Json::Null);
        let value = Value::from_json(kept, &attribute.value_type());
        (attribute.name.clone(), value.unwrap_or(Value::Null))
    };
    Value::Object(schema.attributes.iter().map(read).collect())
}
