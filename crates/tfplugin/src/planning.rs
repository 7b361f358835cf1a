//! Plans one change: applies the schema's rules, calls the resource's `plan`, and checks the result against the schema.

use crate::debug::debug_without_private;
use crate::plan_rules::{apply_rules, null_write_only};
use crate::{Diagnostic, Diagnostics, Path, Plan, Resource, Schema, Value};

/// A request to plan a change.
#[derive(Clone)]
#[cfg_attr(
    not(feature = "testing"),
    expect(unreachable_pub, reason = "only `testing` exports it")
)]
pub struct PlanRequest {
    /// The configuration.
    pub config: Value,
    /// The prior state.
    pub prior: Value,
    /// The new state that OpenTofu proposes, merged from the configuration and the prior state.
    pub proposed: Value,
    /// The private state from the previous call.
    pub private: Vec<u8>,
}

/// The result of planning a change.
#[derive(Clone)]
#[cfg_attr(
    not(feature = "testing"),
    expect(unreachable_pub, reason = "only `testing` exports it")
)]
pub struct Planned {
    /// The planned state.
    pub state: Value,
    /// The private state to pass to apply.
    pub private: Vec<u8>,
    /// The attributes that force a replacement.
    pub requires_replace: Vec<Path>,
    /// Errors and warnings for the user.
    pub diagnostics: Diagnostics,
}

pub(crate) fn plan(resource: &dyn Resource, schema: &Schema, request: PlanRequest) -> Planned {
    let PlanRequest {
        config,
        prior,
        proposed,
        private,
    } = request;
    let destroys = proposed.is_null();
    let (planned, requires_replace) = apply_rules(schema, &config, &prior, proposed);
    let diagnostics = Diagnostics::new();
    let mut plan = Plan {
        config: &config,
        prior: &prior,
        planned,
        private,
        requires_replace,
        diagnostics,
    };
    resource.plan(&mut plan);
    let Plan {
        planned,
        private,
        mut requires_replace,
        mut diagnostics,
        ..
    } = plan;
    let state = if destroys {
        Value::Null
    } else {
        conform_planned(schema, planned, &mut diagnostics)
    };
    requires_replace.sort();
    requires_replace.dedup();
    if prior.is_null() || destroys {
        requires_replace.clear();
    }
    Planned {
        state,
        private,
        requires_replace,
        diagnostics,
    }
}

/// Converts the planned state to the schema's type and nulls write-only values. Reports a mismatch as a provider bug.
fn conform_planned(schema: &Schema, planned: Value, diagnostics: &mut Diagnostics) -> Value {
    let mut planned = match planned.conform(&schema.object_type()) {
        Ok(planned) => planned,
        Err(error) => {
            let path = error.path.clone();
            let diagnostic =
                Diagnostic::error("The provider planned a value that does not fit its schema");
            diagnostics.push(
                diagnostic
                    .detail(format!("{error}. This is a bug in the provider."))
                    .at(path),
            );
            return Value::Null;
        }
    };
    null_write_only(&schema.attributes, &mut planned);
    planned
}

debug_without_private! {
    PlanRequest { config, prior, proposed }
    Planned { state, requires_replace, diagnostics }
}

#[cfg(test)]
#[path = "planning_tests.rs"]
mod tests;
