//! Decodes a stored state for UpgradeResourceState. If the state has the current schema version, extra attributes are
//! dropped and missing ones become null. For any other version, `Resource::upgrade` converts the state.

use crate::plan_rules::{empty_transient, null_write_only};
use crate::{Diagnostic, Resource, Schema, Value, json};

/// Converts a stored state to the current schema.
pub(crate) fn upgrade(
    resource: &dyn Resource,
    schema: &Schema,
    version: i64,
    stored: &[u8],
) -> Result<Value, Diagnostic> {
    let of = schema.object_type();
    let state = if version == schema.version {
        json::decode(stored, &of)
    } else {
        let raw = serde_json::from_slice(stored).map_err(|_| {
            Diagnostic::error("A stored state is not JSON").detail("The state file may be damaged.")
        })?;
        let upgraded = resource.upgrade(version, raw)?;
        Value::from_json(&upgraded, &of)
    };
    let mut state = state.map_err(|error| {
        Diagnostic::error(format!(
            "A stored state of schema version {version} cannot be read"
        ))
        .detail(format!(
            "{error}. The current schema version is {}.",
            schema.version
        ))
        .at(error.path)
    })?;
    null_write_only(&schema.attributes, &mut state);
    empty_transient(&schema.attributes, &mut state);
    Ok(state)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Attribute, Type};

    #[test]
    fn only_a_transient_list_is_emptied() {
        let list = |name| Attribute::list(name, Type::String).computed();
        let one = || Value::List(vec!["stop".into()]);
        let mut state = Value::object([("steps", one()), ("ports", one())]);
        empty_transient(&[list("steps").transient(), list("ports")], &mut state);
        assert_eq!(state.attr("steps"), &Value::List(Vec::new()));
        assert_eq!(state.attr("ports"), &one());
    }
}
