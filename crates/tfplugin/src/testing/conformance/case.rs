//! Generates test cases. Each has two configurations (create and update) and a choice of values to make unknown.

use std::fmt;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

use super::finding::short;
use super::generate::{self, Hints};
use crate::{Schema, Value};

/// A generated test case. Only tests of managed resources use the field `second`.
#[derive(Clone, Debug)]
pub(super) struct Case {
    /// The configuration for the create.
    pub(super) first: Value,
    /// The configuration for the update.
    pub(super) second: Value,
    /// Made-up values for computed attributes. Tests that only plan use these values to build a prior state.
    pub(super) filling: Value,
    /// Selects the parts of a configuration that are unknown in the first plan.
    hidden: Vec<Index>,
}

impl Case {
    /// Returns a strategy that generates cases for this schema.
    pub(super) fn of(schema: &Schema, hints: &Hints) -> BoxedStrategy<Case> {
        let config = || generate::config(schema, hints);
        let mixed = vec(proptest::bool::weighted(0.3), schema.attributes.len());
        let hidden = vec(any::<Index>(), 0..=2);
        let filling = generate::state(schema, hints).no_shrink();
        let parts = (hidden, mixed, config(), config(), filling);
        let assemble = |(hidden, mixed, other, first, filling): (_, Vec<bool>, Value, Value, _)| {
            let second = mix(&first, &other, &mixed);
            Case {
                first,
                second,
                filling,
                hidden,
            }
        };
        parts.prop_map(assemble).boxed()
    }

    /// Returns the configuration with the selected parts replaced by unknown values.
    pub(super) fn with_unknowns(&self, config: &Value) -> Value {
        let mut config = config.clone();
        for hidden in &self.hidden {
            // Pick only among nested values, so that the configuration as a whole never becomes unknown.
            let places = count_nested(&config);
            if places > 0 {
                let mut place = hidden.index(places);
                hide(&mut config, &mut place);
            }
        }
        config
    }
}

impl fmt::Display for Case {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known = self.with_unknowns(&self.first);
        write!(formatter, "configured  {}", short(&self.first))?;
        if known != self.first {
            write!(formatter, "\n  at first    {}", short(&known))?;
        }
        if self.second != self.first {
            write!(formatter, "\n  changed to  {}", short(&self.second))?;
            let known = self.with_unknowns(&self.second);
            if known != self.second {
                write!(formatter, "\n  at first    {}", short(&known))?;
            }
        }
        Ok(())
    }
}

/// Returns `first`, with the attributes that `mixed` selects taken from `other`. This imitates a small, typical edit.
fn mix(first: &Value, other: &Value, mixed: &[bool]) -> Value {
    let (Value::Object(first), Value::Object(other)) = (first, other) else {
        return first.clone();
    };
    let pairs = first.iter().zip(other.values()).zip(mixed);
    let chosen = pairs.map(|(((name, kept), new), take)| {
        let value = if *take { new } else { kept };
        (name.clone(), value.clone())
    });
    Value::Object(chosen.collect())
}

/// Counts the known, non-null values nested in this value.
fn count_nested(value: &Value) -> usize {
    let one = |value: &Value| match value {
        Value::Null | Value::Unknown => 0,
        value => 1 + count_nested(value),
    };
    match value {
        Value::Object(members) | Value::Map(members) => members.values().map(one).sum(),
        Value::List(elements) | Value::Set(elements) => elements.iter().map(one).sum(),
        _ => 0,
    }
}

/// Walks the known, non-null values inside `value` depth-first, and makes the one at index `place` unknown. Decrements
/// `place` for each skipped value. Returns `false` if there are too few values.
fn hide(value: &mut Value, place: &mut usize) -> bool {
    let mut one = |value: &mut Value| {
        if matches!(value, Value::Null | Value::Unknown) {
            return false;
        }
        if *place == 0 {
            *value = Value::Unknown;
            return true;
        }
        *place -= 1;
        hide(value, place)
    };
    match value {
        Value::Object(members) | Value::Map(members) => members.values_mut().any(&mut one),
        Value::List(elements) | Value::Set(elements) => elements.iter_mut().any(&mut one),
        _ => false,
    }
}

/// Simulates an apply: replaces each unknown value with the value at the same path in `filling`.
pub(super) fn filled(planned: &Value, filling: &Value) -> Value {
    match planned {
        Value::Unknown => {
            if filling.is_wholly_known() {
                filling.clone()
            } else {
                Value::Null
            }
        }
        Value::Object(members) => {
            let filled = members
                .iter()
                .map(|(name, member)| (name.clone(), filled(member, filling.attr(name))));
            Value::Object(filled.collect())
        }
        Value::Map(members) => {
            let filled = members
                .iter()
                .map(|(key, member)| (key.clone(), filled(member, filling.attr(key))));
            Value::Map(filled.collect())
        }
        Value::List(elements) => Value::List(
            elements
                .iter()
                .map(|one| filled(one, &Value::Null))
                .collect(),
        ),
        Value::Set(elements) => Value::Set(
            elements
                .iter()
                .map(|one| filled(one, &Value::Null))
                .collect(),
        ),
        value => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hide_makes_exactly_one_nested_value_unknown() {
        let value = Value::object([
            ("a", vec![1i64.into(), Value::Null].into()),
            ("b", Value::object([("c", "x".into())])),
        ]);
        let shown: Vec<String> = (0..count_nested(&value))
            .map(|place| {
                let mut hidden = value.clone();
                assert!(hide(&mut hidden, &mut { place }));
                format!("{hidden:?}")
            })
            .collect();
        let expected = [
            r#"{"a": unknown, "b": {"c": "x"}}"#,
            r#"{"a": [unknown, null], "b": {"c": "x"}}"#,
            r#"{"a": [1, null], "b": unknown}"#,
            r#"{"a": [1, null], "b": {"c": unknown}}"#,
        ];
        assert_eq!(shown, expected);
    }
}
