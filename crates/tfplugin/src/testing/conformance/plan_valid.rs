//! Checks whether OpenTofu would accept a plan: each value must equal the configured or the prior value, unless the
//! provider may compute it.

use super::Rule;
use super::finding::{Finding, short};
use crate::{Attribute, Kind, Nesting, Path, Value};

/// Checks the planned state of a create or update. `prior`, `config` and `planned` must conform to the schema.
pub(super) fn plan_valid(
    attributes: &[Attribute],
    prior: &Value,
    config: &Value,
    planned: &Value,
) -> Result<(), Finding> {
    if planned.is_null() {
        return Err(Finding::new(Rule::PlanLosesObject, ""));
    }
    check_object(attributes, prior, config, planned, &Path::root())
}

fn check_object(
    attributes: &[Attribute],
    prior: &Value,
    config: &Value,
    planned: &Value,
    path: &Path,
) -> Result<(), Finding> {
    attributes.iter().try_for_each(|attribute| {
        let name = attribute.name.as_str();
        let path = path.clone().attr(name);
        let (before, configured) = (prior.attr(name), config.attr(name));
        check_attribute(attribute, before, configured, planned.attr(name), &path)
    })
}

fn check_attribute(
    attribute: &Attribute,
    before: &Value,
    configured: &Value,
    planned: &Value,
    path: &Path,
) -> Result<(), Finding> {
    if attribute.write_only {
        return if planned.is_null() {
            Ok(())
        } else {
            Err(Finding::new(Rule::WriteOnlyLeaks, "The planned value is not null.").at(path))
        };
    }
    let kept = planned == before && !before.is_null() && !configured.is_null();
    let chosen = attribute.computed && configured.is_null();
    if planned == configured || kept || chosen {
        return Ok(());
    }
    if let Kind::Nested(nesting, nested) = &attribute.kind
        && !configured.is_null()
        && !configured.is_unknown()
        && !planned.is_null()
        && !planned.is_unknown()
    {
        return check_nested(*nesting, nested, before, configured, planned, path);
    }
    Err(differs(configured, planned, path))
}

fn check_nested(
    nesting: Nesting,
    nested: &[Attribute],
    before: &Value,
    configured: &Value,
    planned: &Value,
    path: &Path,
) -> Result<(), Finding> {
    let judge = |before: &Value, configured: &Value, planned: &Value, path: &Path| {
        if configured.is_null() != planned.is_null() || planned.is_unknown() {
            return if planned == configured {
                Ok(())
            } else {
                Err(differs(configured, planned, path))
            };
        }
        check_object(nested, before, configured, planned, path)
    };
    match (nesting, configured, planned) {
        (Nesting::Single, _, _) => judge(before, configured, planned, path),
        (Nesting::Map, Value::Map(wanted), Value::Map(got)) if same_keys(wanted, got) => wanted
            .iter()
            .zip(got)
            .try_for_each(|((key, wanted), (_, got))| {
                judge(before.attr(key), wanted, got, &path.clone().key(key))
            }),
        (Nesting::List, Value::List(wanted), Value::List(got)) if wanted.len() == got.len() => {
            let before = before.as_list().unwrap_or_default();
            let pairs = wanted.iter().zip(got).enumerate();
            let mut judged = pairs.map(|(index, (wanted, got))| {
                let before = before.get(index).unwrap_or(&Value::Null);
                judge(before, wanted, got, &path.clone().index(index as i64))
            });
            let judged: Result<(), Finding> = judged.try_for_each(|one| one);
            // If the plan only reorders the list, report an error for the whole list instead of for one element.
            judged.map_err(|finding| {
                if is_reordered(configured, planned) {
                    differs(configured, planned, path)
                } else {
                    finding
                }
            })
        }
        // Set elements have no keys, so each planned element must match some configured element.
        (Nesting::Set, Value::Set(wanted), Value::Set(got)) if wanted.len() == got.len() => {
            let priors = before.as_list().unwrap_or_default();
            let suits = |got: &Value| {
                let before = priors.iter().chain([&Value::Null]);
                let mut pairs =
                    before.flat_map(|before| wanted.iter().map(move |wanted| (before, wanted)));
                pairs.any(|(before, wanted)| judge(before, wanted, got, path).is_ok())
            };
            if got.iter().all(suits) {
                Ok(())
            } else {
                Err(differs(configured, planned, path))
            }
        }
        _ => Err(differs(configured, planned, path)),
    }
}

fn same_keys(
    left: &std::collections::BTreeMap<String, Value>,
    right: &std::collections::BTreeMap<String, Value>,
) -> bool {
    left.keys().eq(right.keys())
}

/// Reports that `planned` differs from `configured`. The kind of difference decides which rule the finding names.
fn differs(configured: &Value, planned: &Value, path: &Path) -> Finding {
    let rule = match classify_difference(configured, planned) {
        Difference::Emptiness => Rule::PlanConfusesNullAndEmpty,
        Difference::Order => Rule::PlanReordersList,
        Difference::Digits => Rule::PlanChangesNumber,
        Difference::Presence if configured.is_null() => Rule::PlannedWithoutComputed,
        Difference::Presence | Difference::Content => Rule::PlanDiffersFromConfig,
    };
    let seen = format!(
        "The planned value is {}, but the configured value is {}.",
        short(planned),
        short(configured)
    );
    Finding::new(rule, seen).at(path)
}

/// How two values differ.
pub(super) enum Difference {
    /// One value is null and the other is empty.
    Emptiness,
    /// One value is null and the other is not empty.
    Presence,
    /// The lists have the same elements in a different order.
    Order,
    /// The numbers differ only by rounding.
    Digits,
    /// Any other difference.
    Content,
}

pub(super) fn classify_difference(left: &Value, right: &Value) -> Difference {
    if left.is_null() || right.is_null() {
        return if is_empty(left) && is_empty(right) {
            Difference::Emptiness
        } else {
            Difference::Presence
        };
    }
    if is_reordered(left, right) {
        return Difference::Order;
    }
    match (left.as_number(), right.as_number()) {
        (Some(left), Some(right)) if nearly(left.as_f64(), right.as_f64()) => Difference::Digits,
        _ => Difference::Content,
    }
}

fn nearly(left: f64, right: f64) -> bool {
    (left - right).abs() <= left.abs() * 1e-6
}

/// Whether the value is null or empty.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::List(elements) | Value::Set(elements) => elements.is_empty(),
        Value::Map(members) => members.is_empty(),
        Value::Object(members) => members.values().all(is_empty),
        Value::Dynamic(_, value) => is_empty(value),
        Value::Unknown | Value::Bool(_) | Value::Number(_) => false,
    }
}

fn is_reordered(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::List(left), Value::List(right)) => {
            left != right && Value::Set(left.clone()) == Value::Set(right.clone())
        }
        _ => false,
    }
}
