//! The state of a member with `wait = false` that the agent has not joined yet.

use domain_fleet::store::join::{JoinRecord, WAITING_FOR_HOST};
use tfplugin::{Diagnostic, Value};

const WAITING: &str = "waiting";

pub(super) fn is_waiting(state: &Value) -> bool {
    state.attr("status").as_str() == Some(WAITING)
}

pub(super) fn set_waiting(state: &mut Value, record: Option<&JoinRecord>) {
    state.set_attr("status", WAITING);
    state.set_attr(
        "join_state",
        record.map_or(WAITING_FOR_HOST, |record| &record.state),
    );
}

/// Warns if the agent refuses the machine.
pub(super) fn warning(name: &str, record: Option<&JoinRecord>) -> Option<Diagnostic> {
    let why = &record.filter(|record| record.is_refusal())?.why;
    Some(
        Diagnostic::warning(format!("The agent doesn't join member {name}"))
            .detail(format!("The reason: {why}.")),
    )
}
