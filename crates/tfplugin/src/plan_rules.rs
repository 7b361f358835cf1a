//! Applies the schema's plan rules. The first rules fill in defaults, set write-only values to null, and keep the prior
//! spelling of equivalent values. The remaining rules mark computed values unknown and find replacements. They run only
//! if the planned state differs from the prior state, because otherwise every plan would show a change.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Attribute, Kind, Nesting, Path, Replace, Schema, Value};

type Members = BTreeMap<String, Value>;

/// Applies the schema's rules to the proposed state. Returns the planned state and the paths that force a replacement.
pub(crate) fn apply_rules(
    schema: &Schema,
    config: &Value,
    prior: &Value,
    proposed: Value,
) -> (Value, Vec<Path>) {
    let mut planned = proposed;
    let attributes = &schema.attributes;
    if let Value::Object(members) = &mut planned {
        fill_defaults(attributes, config, members);
    }
    null_write_only(attributes, &mut planned);
    keep_spelling(attributes, prior, &mut planned);
    if planned == *prior {
        return (planned, Vec::new());
    }
    if let Value::Object(members) = &mut planned {
        mark_unknown(attributes, config, prior, members);
    }
    let mut replacements = Vec::new();
    if !planned.is_null() && !prior.is_null() {
        find_replacements(
            attributes,
            prior,
            &planned,
            &Path::root(),
            &mut replacements,
        );
    }
    (planned, replacements)
}

fn fill_defaults(attributes: &[Attribute], config: &Value, planned: &mut Members) {
    for attribute in attributes {
        let Some(value) = planned.get_mut(&attribute.name) else {
            continue;
        };
        let configured = config.attr(&attribute.name);
        match &attribute.default {
            Some(default) if configured.is_null() => *value = default.clone(),
            _ => for_each_object(attribute, value, |nested, at, members| {
                let configured = at.find(configured);
                // Nested defaults apply only inside an object that the configuration sets.
                if !configured.is_null() {
                    fill_defaults(nested, configured, members);
                }
            }),
        }
    }
}

/// Returns the configuration that `planned` was made from. OpenTofu applies `ignore_changes` only to the configuration
/// that it sends for the plan, so only the values that no plan has come from `config`.
pub(crate) fn planned_config(attributes: &[Attribute], config: &Value, planned: &Value) -> Value {
    let member = |attribute: &Attribute| {
        let (configured, planned) = (config.attr(&attribute.name), planned.attr(&attribute.name));
        // A value that the provider has chosen must not look like one that the user has declared.
        let is_chosen = attribute.computed && attribute.default.is_none() && configured.is_null();
        let value = match &attribute.kind {
            _ if attribute.write_only || is_chosen => configured.clone(),
            Kind::Nested(nesting, _) if *nesting != Nesting::Set && !planned.is_unknown() => {
                let mut value = planned.clone();
                for_each_object(attribute, &mut value, |nested, at, members| {
                    let object = planned_config(nested, at.find(configured), at.find(planned));
                    if let Value::Object(merged) = object {
                        *members = merged;
                    }
                });
                value
            }
            _ if planned.is_wholly_known() => planned.clone(),
            _ => configured.clone(),
        };
        (attribute.name.clone(), value)
    };
    Value::Object(attributes.iter().map(member).collect())
}

/// Sets all write-only attributes to null, because they must never be in a plan or a state.
pub(crate) fn null_write_only(attributes: &[Attribute], value: &mut Value) {
    let (Value::Object(members) | Value::Map(members)) = value else {
        return;
    };
    for attribute in attributes {
        let Some(value) = members.get_mut(&attribute.name) else {
            continue;
        };
        if attribute.write_only {
            *value = Value::Null;
        }
        expand_unknown_elements(attribute, value);
        for_each_object(attribute, value, |nested, _, members| {
            let mut object = Value::Object(std::mem::take(members));
            null_write_only(nested, &mut object);
            if let Value::Object(kept) = object {
                *members = kept;
            }
        });
    }
}

/// Empties the lists that describe an earlier apply.
pub(crate) fn empty_transient(attributes: &[Attribute], state: &mut Value) {
    if !state.is_null() {
        for attribute in attributes.iter().filter(|one| one.transient) {
            state.set_attr(&attribute.name, Value::List(Vec::new()));
        }
    }
}

/// Turns each unknown element of a nested map into an object of unknown values, if it has a write-only attribute.
/// OpenTofu requires that attribute to be null even then.
fn expand_unknown_elements(attribute: &Attribute, value: &mut Value) {
    if let (Kind::Nested(_, nested), Value::Map(elements)) = (&attribute.kind, value)
        && nested.iter().any(|one| one.write_only)
    {
        for element in elements.values_mut().filter(|element| element.is_unknown()) {
            *element = Value::Object(
                nested
                    .iter()
                    .map(|one| (one.name.clone(), Value::Unknown))
                    .collect(),
            );
        }
    }
}

/// Copies a value from `old` to `new` wherever the attribute's `same_meaning` says that both are equivalent. Recurses
/// into nested attributes. A plain map or list is copied whole or not at all, because OpenTofu rejects a collection
/// that mixes prior and configured elements.
pub(crate) fn keep_spelling(attributes: &[Attribute], old: &Value, new: &mut Value) {
    let Value::Object(members) = new else { return };
    for attribute in attributes {
        let Some(value) = members.get_mut(&attribute.name) else {
            continue;
        };
        let old = old.attr(&attribute.name);
        if let Some(same) = attribute.same_meaning {
            let comparable = |value: &Value| !value.is_null() && value.is_wholly_known();
            if comparable(old) && comparable(value) && same(old, value) {
                *value = old.clone();
            }
        }
        for_each_object(attribute, value, |nested, at, members| {
            let mut object = Value::Object(std::mem::take(members));
            keep_spelling(nested, at.find(old), &mut object);
            if let Value::Object(kept) = object {
                *members = kept;
            }
        });
    }
}

fn mark_unknown(attributes: &[Attribute], config: &Value, prior: &Value, planned: &mut Members) {
    for attribute in attributes {
        let Some(value) = planned.get_mut(&attribute.name) else {
            continue;
        };
        let (configured, before) = (config.attr(&attribute.name), prior.attr(&attribute.name));
        if !configured.is_null() {
            for_each_object(attribute, value, |nested, at, members| {
                mark_unknown(nested, at.find(configured), at.find(before), members);
            });
        } else if attribute.computed && attribute.default.is_none() {
            let keeps = attribute.keep_prior && !before.is_null();
            *value = if keeps {
                before.clone()
            } else {
                Value::Unknown
            };
        }
    }
}

fn find_replacements(
    attributes: &[Attribute],
    prior: &Value,
    planned: &Value,
    path: &Path,
    found: &mut Vec<Path>,
) {
    for attribute in attributes {
        let (before, after) = (prior.attr(&attribute.name), planned.attr(&attribute.name));
        let path = path.clone().attr(&attribute.name);
        let replaces = match attribute.replace {
            Replace::Never => false,
            Replace::Always => before != after,
            Replace::FromKnown => before != after && !before.is_null(),
        };
        if replaces {
            found.push(path.clone());
        }
        let Kind::Nested(nesting, nested) = &attribute.kind else {
            continue;
        };
        for at in positions(*nesting, before, after) {
            find_replacements(
                nested,
                at.find(before),
                at.find(after),
                &at.extend(path.clone()),
                found,
            );
        }
    }
}

/// Where an object is in a nested attribute: the attribute's value itself, under a map key, or at a list index.
enum Position {
    Itself,
    Key(String),
    Index(usize),
}

impl Position {
    /// Returns the object at this position in `value`.
    fn find<'a>(&self, value: &'a Value) -> &'a Value {
        match self {
            Position::Itself => value,
            Position::Key(key) => value.attr(key),
            // A missing element is unknown if the list is unknown, and null otherwise. `attr("")` returns exactly that.
            Position::Index(index) => value
                .as_list()
                .and_then(|elements| elements.get(*index))
                .unwrap_or_else(|| value.attr("")),
        }
    }

    fn extend(&self, path: Path) -> Path {
        match self {
            Position::Itself => path,
            Position::Key(key) => path.key(key),
            Position::Index(index) => path.index(*index as i64),
        }
    }
}

/// Returns every position at which `before` or `after` has an object. Sets have no positions.
fn positions(nesting: Nesting, before: &Value, after: &Value) -> Vec<Position> {
    let length = |value: &Value| value.as_list().map_or(0, <[Value]>::len);
    match nesting {
        Nesting::Single => vec![Position::Itself],
        Nesting::List => (0..length(before).max(length(after)))
            .map(Position::Index)
            .collect(),
        Nesting::Set => Vec::new(),
        Nesting::Map => {
            let keys = [before, after]
                .into_iter()
                .filter_map(Value::as_map)
                .flat_map(BTreeMap::keys);
            keys.collect::<BTreeSet<_>>()
                .into_iter()
                .cloned()
                .map(Position::Key)
                .collect()
        }
    }
}

/// Calls `visit` for each object in a nested attribute. Skips sets, because [`Schema::check`] forbids computed,
/// write-only and `same_meaning` attributes in them.
fn for_each_object(
    attribute: &Attribute,
    value: &mut Value,
    mut visit: impl FnMut(&[Attribute], Position, &mut Members),
) {
    let Kind::Nested(nesting, nested) = &attribute.kind else {
        return;
    };
    match (nesting, value) {
        (Nesting::Single, Value::Object(members)) => visit(nested, Position::Itself, members),
        (Nesting::List, Value::List(elements)) => {
            for (index, element) in elements.iter_mut().enumerate() {
                if let Value::Object(members) = element {
                    visit(nested, Position::Index(index), members);
                }
            }
        }
        (Nesting::Map, Value::Map(elements)) => {
            for (key, element) in elements.iter_mut() {
                if let Value::Object(members) = element {
                    visit(nested, Position::Key(key.clone()), members);
                }
            }
        }
        _ => {}
    }
}
