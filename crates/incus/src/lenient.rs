//! Serde helpers for JSON in which Incus deviates from its documentation, and a `Debug` helper that hides secrets.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// Deserializes `null` as the default value. Incus often sends `null` for an empty list or map.
pub(crate) fn null_as_empty<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Default,
{
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

/// Deserializes a map of string lists, and treats a `null` map or list as empty.
pub(crate) fn text_lists<'de, D>(deserializer: D) -> Result<BTreeMap<String, Vec<String>>, D::Error>
where
    D: Deserializer<'de>,
{
    let lists: BTreeMap<String, Option<Vec<String>>> = null_as_empty(deserializer)?;
    let list = |(name, list): (String, Option<Vec<String>>)| (name, list.unwrap_or_default());
    Ok(lists.into_iter().map(list).collect())
}

/// Deserializes a map of strings, and converts bare numbers and booleans to strings.
pub(crate) fn texts<'de, D>(deserializer: D) -> Result<BTreeMap<String, String>, D::Error>
where
    D: Deserializer<'de>,
{
    let values: BTreeMap<String, Value> = null_as_empty(deserializer)?;
    Ok(values
        .into_iter()
        .map(|(key, value)| match value {
            Value::String(text) => (key, text),
            other => (key, other.to_string()),
        })
        .collect())
}

/// A `Debug` wrapper that prints only the keys of a map, because the values may be secrets.
pub(crate) struct KeysOf<'a, V>(pub(crate) &'a BTreeMap<String, V>);

impl<V> fmt::Debug for KeysOf<'_, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

/// Devices by name, each a flat map of settings.
pub type Devices = BTreeMap<String, BTreeMap<String, String>>;
