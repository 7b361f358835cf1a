//! Merges an override file into the main file, with the rules of Compose.

use std::collections::HashMap;

use crate::yaml::{Node, Value};

/// Lists that an override replaces. It extends all others, and their readers let the last item of a kind win.
const REPLACED: [&str; 3] = ["command", "entrypoint", "test"];

/// Settings that can be a list in one file, and a mapping or a lone value in the other.
const MIXED: [&str; 11] = [
    "annotations",
    "depends_on",
    "dns",
    "dns_search",
    "env_file",
    "environment",
    "extra_hosts",
    "labels",
    "networks",
    "sysctls",
    "tmpfs",
];

/// Merges the values of `key`.
pub(super) fn merge(key: &str, base: &Node, change: &Node) -> Node {
    let value = match (&base.value, &change.value, change.tag.as_deref()) {
        (_, _, Some("reset")) => Value::Null,
        (_, _, Some("override")) | (Value::Null, _, _) => return change.clone(),
        (Value::Scalar { .. }, Value::Null, _) if !REPLACED.contains(&key) => {
            return change.clone();
        }
        (_, Value::Null, _) => return base.clone(),
        (Value::Mapping(base), Value::Mapping(changes), _) => {
            let places: HashMap<&str, usize> = base
                .iter()
                .enumerate()
                .map(|(place, (key, _))| (&**key, place))
                .collect();
            let mut entries = base.to_vec();
            for (key, change) in changes.iter() {
                match places.get(&**key) {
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

fn concatenate(base: &Node, change: &Node) -> Value {
    let items = [base, change].map(|node| node.items().unwrap_or(std::slice::from_ref(node)));
    Value::Sequence(items.concat().into())
}
