//! Calls a resource's create, read, update, delete or import method, and corrects the result to follow OpenTofu's
//! rules. This prevents known provider bugs: losing a half-created or undeleted object, recording a failed update as
//! done, and leaving unknown values after apply.

use crate::debug::debug_without_private;
use crate::plan_rules::{keep_spelling, null_write_only, planned_config};
use crate::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest, Imported,
    Moved, Path, ReadRequest, ReadState, Resource, Schema, Type, UpdateRequest, Value,
};

/// A request to apply a planned change.
#[derive(Clone)]
#[cfg_attr(
    not(feature = "testing"),
    expect(unreachable_pub, reason = "only `testing` exports it")
)]
pub struct ApplyRequest {
    /// The configuration. Null for a destroy.
    pub config: Value,
    /// The prior state. Null for a create.
    pub prior: Value,
    /// The planned state. Null for a destroy.
    pub planned: Value,
    /// The private state from the plan.
    pub private: Vec<u8>,
}

/// Applies a planned change: a delete if the planned state is null, a create if the prior state is null, else an
/// update.
pub(crate) async fn apply(
    resource: &dyn Resource,
    schema: &Schema,
    request: ApplyRequest,
    call: &Call,
) -> Applied {
    let ApplyRequest {
        config,
        prior,
        planned,
        private,
    } = request;
    if planned.is_null() {
        return delete(resource, prior, private, call).await;
    }
    let config = planned_config(&schema.attributes, &config, &planned);
    let (before, noted) = (prior.clone(), private.clone());
    let applied = if prior.is_null() {
        let planned = planned.clone();
        resource
            .create(
                CreateRequest {
                    config,
                    planned,
                    private,
                },
                call,
            )
            .await
    } else {
        let planned = planned.clone();
        resource
            .update(
                UpdateRequest {
                    config,
                    prior,
                    planned,
                    private,
                },
                call,
            )
            .await
    };
    check_applied(schema, applied, before, planned, noted)
}

/// Checks and normalises the result of a create or update.
fn check_applied(
    schema: &Schema,
    applied: Applied,
    prior: Value,
    planned: Value,
    noted: Vec<u8>,
) -> Applied {
    let Applied {
        state,
        private,
        mut diagnostics,
    } = applied;
    // If a failed call returns no private state, keep the private state from the plan.
    let forgotten = diagnostics.has_errors() && private.is_empty();
    let private = if forgotten { noted } else { private };
    if state.is_null() {
        if !diagnostics.has_errors() {
            diagnostics.push(bug(
                "The provider returned no state for an object that exists",
                "The state is null.",
            ));
        }
        // Fall back to the prior state, which is null for a create and the best known state for an update.
        return Applied {
            state: prior,
            private,
            diagnostics,
        };
    }
    let mut state = normalize_state(schema, state, &mut diagnostics).unwrap_or_else(|| {
        // The returned state doesn't fit the schema. After a create, store the planned state so the object isn't lost.
        if prior.is_null() {
            without_unknown(planned.clone())
        } else {
            prior
        }
    });
    keep_spelling(&schema.attributes, &planned, &mut state);
    Applied {
        state,
        private,
        diagnostics,
    }
}

async fn delete(resource: &dyn Resource, prior: Value, private: Vec<u8>, call: &Call) -> Applied {
    let request = DeleteRequest {
        prior: prior.clone(),
        private: private.clone(),
    };
    let applied = resource.delete(request, call).await;
    if applied.diagnostics.has_errors() {
        let private = if applied.private.is_empty() {
            private
        } else {
            applied.private
        };
        return Applied {
            state: prior,
            private,
            diagnostics: applied.diagnostics,
        };
    }
    Applied {
        state: Value::Null,
        private: Vec::new(),
        diagnostics: applied.diagnostics,
    }
}

/// Refreshes a resource's state.
pub(crate) async fn read(
    resource: &dyn Resource,
    schema: &Schema,
    request: ReadRequest,
    call: &Call,
) -> ReadState {
    let (current, noted) = (request.current.clone(), request.private.clone());
    let ReadState {
        state,
        private,
        mut diagnostics,
    } = resource.read(request, call).await;
    if diagnostics.has_errors() {
        // A failed read doesn't mean that the object is gone, so keep the current state.
        let private = if private.is_empty() { noted } else { private };
        return ReadState {
            state: current,
            private,
            diagnostics,
        };
    }
    if state.is_null() {
        return ReadState {
            state: Value::Null,
            private: Vec::new(),
            diagnostics,
        };
    }
    let Some(mut state) = normalize_state(schema, state, &mut diagnostics) else {
        return ReadState {
            state: current,
            private: noted,
            diagnostics,
        };
    };
    keep_spelling(&schema.attributes, &current, &mut state);
    crate::plan_rules::empty_transient(&schema.attributes, &mut state);
    ReadState {
        state,
        private,
        diagnostics,
    }
}

/// Imports a resource and checks the returned state.
pub(crate) async fn import(
    resource: &dyn Resource,
    schema: &Schema,
    request: ImportRequest,
    call: &Call,
) -> Imported {
    let Imported {
        state,
        private,
        mut diagnostics,
    } = resource.import(request, call).await;
    if diagnostics.has_errors() {
        return Imported {
            state: Value::Null,
            private: Vec::new(),
            diagnostics,
        };
    }
    if state.is_null() {
        diagnostics.push(bug(
            "The provider returned no state for an imported object",
            "The state is null.",
        ));
    }
    let state = normalize_state(schema, state, &mut diagnostics).unwrap_or(Value::Null);
    Imported {
        state,
        private,
        diagnostics,
    }
}

/// Checks the state that a resource returned for a `moved` block.
pub(crate) fn check_moved(schema: &Schema, moved: Moved) -> (Value, Vec<u8>, Diagnostics) {
    let mut diagnostics = Diagnostics::new();
    if moved.state.is_null() {
        diagnostics.push(bug(
            "The provider returned no state for a moved object",
            "The state is null.",
        ));
    }
    let state = normalize_state(schema, moved.state, &mut diagnostics).unwrap_or(Value::Null);
    (state, moved.private, diagnostics)
}

/// Checks the result of a data source or an ephemeral resource.
pub(crate) fn check_result(
    schema: &Schema,
    state: Value,
    mut diagnostics: Diagnostics,
) -> (Value, Diagnostics) {
    if diagnostics.has_errors() {
        return (Value::Null, diagnostics);
    }
    if state.is_null() {
        diagnostics.push(bug(
            "The provider returned neither a result nor an error",
            "The result is null.",
        ));
    }
    let state = normalize_state(schema, state, &mut diagnostics).unwrap_or(Value::Null);
    (state, diagnostics)
}

/// Converts a state to the schema's type, and nulls unknown and write-only values. If the state doesn't fit, adds an
/// error and returns `None`.
fn normalize_state(schema: &Schema, state: Value, diagnostics: &mut Diagnostics) -> Option<Value> {
    let mut state = match state.conform(&schema.object_type()) {
        Ok(state) => state,
        Err(error) => {
            let summary = "The provider returned a state that does not fit its schema";
            diagnostics.push(bug(summary, &format!("{error}.")).at(error.path));
            return None;
        }
    };
    null_write_only(&schema.attributes, &mut state);
    if !state.is_wholly_known() {
        // A failed call may leave values unknown, so report unknown values only if there is no other error.
        if !diagnostics.has_errors() {
            for path in unknown_paths(&state) {
                diagnostics.push(
                    bug(
                        "The provider left a value unknown after apply",
                        "The value was set to null.",
                    )
                    .at(path),
                );
            }
        }
        state = without_unknown(state);
    }
    Some(state)
}

fn bug(summary: &str, detail: &str) -> Diagnostic {
    Diagnostic::error(summary).detail(format!("{detail} This is a bug in the provider."))
}

fn unknown_paths(value: &Value) -> Vec<Path> {
    fn find(value: &Value, path: &Path, found: &mut Vec<Path>) {
        match value {
            Value::Unknown => found.push(path.clone()),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
            Value::Object(members) => {
                members
                    .iter()
                    .for_each(|(name, member)| find(member, &path.clone().attr(name), found));
            }
            Value::Map(members) => {
                members
                    .iter()
                    .for_each(|(key, member)| find(member, &path.clone().key(key), found));
            }
            Value::List(elements) => {
                let elements = elements.iter().enumerate();
                elements.for_each(|(index, element)| {
                    find(element, &path.clone().index(index as i64), found)
                });
            }
            // Set elements have no paths, so report the set itself.
            Value::Set(elements) if elements.iter().all(Value::is_wholly_known) => {}
            Value::Set(_) => found.push(path.clone()),
            Value::Dynamic(_, value) => find(value, path, found),
        }
    }
    let mut found = Vec::new();
    find(value, &Path::root(), &mut found);
    found
}

fn without_unknown(value: Value) -> Value {
    let members = |members: std::collections::BTreeMap<String, Value>| {
        members
            .into_iter()
            .map(|(name, member)| (name, without_unknown(member)))
            .collect()
    };
    match value {
        Value::Unknown => Value::Null,
        Value::List(elements) => Value::List(elements.into_iter().map(without_unknown).collect()),
        Value::Set(elements) => Value::Set(elements.into_iter().map(without_unknown).collect()),
        Value::Map(map) => Value::Map(members(map)),
        Value::Object(object) => Value::Object(members(object)),
        Value::Dynamic(of, value) => match *value {
            // A null needs no type wrapper.
            Value::Unknown if *of == Type::Dynamic => Value::Null,
            value => Value::Dynamic(of, Box::new(without_unknown(value))),
        },
        value @ (Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) => value,
    }
}

debug_without_private! {
    ApplyRequest { config, prior, planned }
}

#[cfg(test)]
#[path = "apply_tests.rs"]
mod tests;
