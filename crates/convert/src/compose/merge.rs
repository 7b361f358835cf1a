//! Merges an override file into the main file, with the rules of Compose.

use std::collections::HashMap;

use crate::yaml::{Node, Value};

/// Lists that an override replaces. It extends all others, and their readers let the last item of a kind win.
const REPLACED: [&str; 3] = ["command", "entrypoint", "test"];

/// Settings that can be a list in one file, and a mapping or a lone value in the other.
const MIXED: [&str; 12] = [
    "annotations",
    "depends_on",
    "dns",
    "dns_search",
    "env_file",
    "environment",
    "extra_hosts",
    "label_file",
    "labels",
    "networks",
    "sysctls",
    "tmpfs",
];

/// Settings whose list is short for a mapping.
const NAMED: [&str; 2] = ["depends_on", "networks"];

/// Merges the values of `key`. What `!reset` removes stays as a null with that tag, for a later merge.
pub(super) fn merge(key: &str, base: &Node, change: &Node) -> Node {
    let [base, change] =
        &[base, change].map(|node| as_mapping(key, node).unwrap_or_else(|| node.clone()));
    let value = match (&base.value, &change.value, change.tag.as_deref()) {
        (_, _, Some("reset")) => Value::Null,
        (_, _, Some("override")) | (Value::Null, _, _) => return change.clone(),
        (_, Value::Null, _) if REPLACED.contains(&key) => return change.clone(),
        (_, Value::Null, _) => return base.clone(),
        (Value::Mapping(base), Value::Mapping(changes), _) => {
            let places: HashMap<&str, usize> = base
                .iter()
                .enumerate()
                .map(|(place, (key, _))| (&**key, place))
                .collect();
            // A variable without a value replaces one that has a value.
            let has_values = MIXED.contains(&key) && !NAMED.contains(&key);
            let mut entries = base.to_vec();
            for (key, change) in changes.iter() {
                match places.get(&**key) {
                    Some(place) if has_values && change.is_null() => {
                        entries[*place].1 = change.clone()
                    }
                    Some(place) => entries[*place].1 = merge(key, &base[*place].1, change),
                    None => entries.push((key.clone(), change.clone())),
                }
            }
            Value::Mapping(entries.into())
        }
        (Value::Sequence(_), Value::Sequence(_), _) if !REPLACED.contains(&key) => {
            concatenate(base, change)
        }
        _ if MIXED.contains(&key) => concatenate(base, change),
        _ => return change.clone(),
    };
    Node {
        value,
        location: base.location.clone(),
        tag: change.tag.clone(),
    }
}

/// Returns the mapping for a list of names. A key can't have a variable, so such a list stays one.
fn as_mapping(key: &str, list: &Node) -> Option<Node> {
    let Value::Sequence(items) = &list.value else {
        return None;
    };
    let entry = |item: &Node| {
        let name = item
            .text()
            .ok()
            .filter(|name| NAMED.contains(&key) && !name.contains('$'))?;
        let defaults = [("condition", "service_started"), ("required", "true")];
        let settings = defaults
            .into_iter()
            .filter(|_| key == "depends_on")
            .map(|(key, text)| {
                let value = Value::Scalar {
                    text: text.into(),
                    is_plain: true,
                };
                (
                    key.into(),
                    Node {
                        value,
                        ..item.clone()
                    },
                )
            });
        Some((name.into(), item.with_entries(settings)))
    };
    let entries: Vec<_> = items.iter().map(entry).collect::<Option<_>>()?;
    (!entries.is_empty()).then(|| list.with_entries(entries))
}

fn concatenate(base: &Node, change: &Node) -> Value {
    let items = [base, change].map(|node| node.items().unwrap_or(std::slice::from_ref(node)));
    Value::Sequence(items.concat().into())
}
