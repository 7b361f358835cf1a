//! Checks that a result matches its plan: known values must stay equal, and unknown values may become anything.
//! OpenTofu makes this check twice: on the final plan against the first, and on the new state against the final plan.

use super::Rule;
use super::finding::{Finding, short};
use super::plan_valid::{Difference, classify_difference};
use crate::{Path, Value};

/// Checks a result against its plan, and reports a mismatch as a violation of `rule`.
pub(super) fn compatible(planned: &Value, result: &Value, rule: Rule) -> Result<(), Finding> {
    check_value(planned, result, &Path::root())
        .map_err(|(path, how)| Finding::new(rule, how).at(&path))
}

fn check_value(planned: &Value, result: &Value, path: &Path) -> Result<(), (Path, String)> {
    let differs = || {
        let how = match classify_difference(planned, result) {
            Difference::Emptiness => " One value is null and the other is empty.",
            Difference::Order => " The order differs.",
            Difference::Digits => " The numbers are not exactly the same.",
            Difference::Presence | Difference::Content => "",
        };
        let (planned, result) = (short(planned), short(result));
        Err((
            path.clone(),
            format!("Expected {planned}, but got {result}.{how}"),
        ))
    };
    match (planned, result) {
        (Value::Unknown, _) => Ok(()),
        (Value::Dynamic(planned_type, planned), Value::Dynamic(result_type, result))
            if planned.is_unknown() || planned_type == result_type =>
        {
            check_value(planned, result, path)
        }
        (Value::Object(planned), Value::Object(result)) if planned.keys().eq(result.keys()) => {
            let mut members = planned.iter().zip(result.values());
            members.try_for_each(|((name, planned), result)| {
                check_value(planned, result, &path.clone().attr(name))
            })
        }
        (Value::Map(planned), Value::Map(result)) if planned.keys().eq(result.keys()) => {
            let mut members = planned.iter().zip(result.values());
            members.try_for_each(|((key, planned), result)| {
                check_value(planned, result, &path.clone().key(key))
            })
        }
        (Value::List(before), Value::List(after)) if before.len() == after.len() => {
            let mut elements = before.iter().zip(after).enumerate();
            let judged = elements.try_for_each(|(index, (before, after))| {
                check_value(before, after, &path.clone().index(index as i64))
            });
            // If two lists differ only in order, report the whole list instead of the first mismatched element.
            if matches!(classify_difference(planned, result), Difference::Order) && judged.is_err()
            {
                differs()
            } else {
                judged
            }
        }
        // A set must not grow after the plan. It may shrink, because two unknown elements may turn out equal.
        (Value::Set(planned), Value::Set(result)) => {
            let suits =
                |planned: &Value, result: &Value| check_value(planned, result, path).is_ok();
            let kept = planned
                .iter()
                .all(|planned| result.iter().any(|result| suits(planned, result)));
            let expected = result
                .iter()
                .all(|result| planned.iter().any(|planned| suits(planned, result)));
            if kept && expected && result.len() <= planned.len() {
                Ok(())
            } else {
                differs()
            }
        }
        (planned, result) if planned == result => Ok(()),
        _ => differs(),
    }
}
