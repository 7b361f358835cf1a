//! Copies a record into the state, so that the plan shows where it differs from the configuration. The private state has
//! the revision of the newest record that the resource has seen.

use domain_devices::document::Revision;
use domain_devices::inventory::Record;
use domain_devices::ownership::{Prior, RecordState};
use domain_devices::report::Snapshot;
use tfplugin::{Diagnostics, Value};

use super::{Declaration, messages, name_of, warning};

/// Returns `None` for a create.
pub(super) fn prior(state: &Value, private: &[u8]) -> Option<Prior> {
    Some(Prior {
        owner: state.attr("owner").as_str()?.to_owned(),
        revision: serde_json::from_slice(private).ok(),
    })
}

pub(super) fn to_private(revision: Option<Revision>) -> Vec<u8> {
    serde_json::to_vec(&revision).unwrap_or_default()
}

pub(super) fn run<D: Declaration>(
    snapshot: &Snapshot,
    state: &mut Value,
    private: &mut Vec<u8>,
) -> Diagnostics {
    let (name, fleet) = (&name_of(state).to_owned(), &snapshot.fleet);
    let (subject, mut diagnostics) = (D::subject(name), Diagnostics::new());
    let awaited = subject
        .app()
        .filter(|_| state.attr("wait").as_bool() != Some(false));
    let is_unfinished = snapshot.is_unfinished(subject)
        || awaited.is_some_and(|app| snapshot.is_unsettled(app, state.attr("revision").is_null()));
    let mut revision = None;
    match fleet.record_state(subject, prior(state, private).as_ref()) {
        RecordState::Unreadable => return warning(messages::unreadable(D::KIND, name)).into(),
        RecordState::Current => {
            *private = to_private(fleet.revision(subject));
            revision = fleet.revision(subject).filter(|_| !is_unfinished);
        }
        RecordState::Stale => diagnostics.push(messages::stale(D::KIND, name)),
        // After an interrupted destroy, some devices can still read the app.
        RecordState::Deleted if is_unfinished => {}
        RecordState::Deleted => {
            *state = Value::Null;
            return diagnostics;
        }
        RecordState::Foreign => {
            *state = Value::Null;
            return messages::taken_over(D::KIND, name).into();
        }
    }
    state.set_attr("revision", revision.map(|revision| revision.sequence));
    if let Some(record) = D::records(fleet)
        .get(name)
        .and_then(|stored| stored.value())
    {
        restore_declaration::<D>(record, state);
        diagnostics.extend(D::observe(snapshot, name, state));
    }
    diagnostics
}

/// Fills the state of an import.
pub(super) fn restore<D: Declaration>(record: &Record<D::Settings>, state: &mut Value) {
    state.set_attr("owner", &record.owner);
    restore_declaration::<D>(record, state);
}

fn restore_declaration<D: Declaration>(record: &Record<D::Settings>, state: &mut Value) {
    for attribute in D::schema()
        .attributes
        .iter()
        .filter(|one| D::STORED.contains(&one.name.as_str()))
    {
        if let Ok(value) = Value::from_json(
            &record.declaration[&attribute.name],
            &attribute.value_type(),
        ) {
            state.set_attr(&attribute.name, value);
        }
    }
}
