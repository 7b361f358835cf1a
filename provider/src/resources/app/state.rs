//! Builds the computed attributes of `homelab_app` from an observation. Configured attributes never come from an
//! instance, so values that Incus adds or rewrites can't show up as a change.

use std::collections::BTreeMap;

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::place::Place;
use serde_json::Value as Json;
use tfplugin::{Attribute, Number, Schema, Value};

use super::schema::schema;
use super::{defaults, model};
use crate::given::attributes_json;
use crate::strict::consent;

/// The attributes of an element of `workloads`.
pub(super) const WORKLOAD_ATTRIBUTES: [&str; 6] = [
    "instance",
    "generation",
    "member",
    "image",
    "status",
    "addresses",
];

/// Returns the configured attributes as JSON. The fleet project stores them for later imports. Unset ones are left
/// out, because Incus 6.0 reads all profiles for most requests.
pub(super) fn declaration(object: &Value) -> Json {
    let schema = schema();
    let names: Vec<&str> = declared(&schema)
        .map(|attribute| attribute.name.as_str())
        .filter(|name| !object.attr(name).is_null() && *name != consent::ATTRIBUTE)
        .collect();
    attributes_json(&schema, object, &names)
}

/// Returns the attributes that a user can set, except the write-only ones.
pub(super) fn declared(schema: &Schema) -> impl Iterator<Item = &Attribute> {
    let attributes = schema.attributes.iter();
    attributes
        .filter(|attribute| (attribute.required || attribute.optional) && !attribute.write_only)
}

/// Rebuilds a state from the stored JSON of [`declaration`]. Ignores stored attributes that this schema lacks. An
/// attribute that isn't stored, or is stored with another type, becomes null.
pub(super) fn from_declaration(schema: &Schema, kept: &Json) -> Value {
    let mut object = empty(schema);
    for attribute in declared(schema) {
        let kept = kept.get(&attribute.name).unwrap_or(&Json::Null);
        if let Ok(value) = Value::from_json(kept, &attribute.value_type()) {
            object.set_attr(&attribute.name, value);
        }
    }
    object
}

/// Takes over the `stored` declaration if it describes another app than `state`. Someone has then applied with another
/// copy of the state, and the plan must show what it would undo.
pub(super) fn follow_declaration(state: &mut Value, stored: &Json) {
    /// A change of only these is not stored in the fleet project.
    const LOCAL: [&str; 4] = ["on_destroy", "timeouts", "wait", consent::ATTRIBUTE];
    if declaration(state) == *stored {
        return;
    }
    let schema = schema();
    let stored = defaults::fill(&from_declaration(&schema, stored), state);
    let specs = [&*state, &stored].map(|object| model::declared(object).spec());
    if matches!(specs, [Ok(own), Ok(other)] if !own.declares_same(&other)) {
        for attribute in declared(&schema).filter(|one| !LOCAL.contains(&one.name.as_str())) {
            state.set_attr(&attribute.name, stored.attr(&attribute.name).clone());
        }
    }
}

fn empty(schema: &Schema) -> Value {
    let null = |attribute: &Attribute| (attribute.name.clone(), Value::Null);
    Value::Object(schema.attributes.iter().map(null).collect())
}

/// Builds the `workloads` attribute. `addresses` is keyed by instance name. A workload keeps its addresses from
/// `before` if they weren't read, and keeps its image from `before` if its member doesn't answer.
pub(super) fn workloads(
    observation: &Observation,
    addresses: &BTreeMap<String, Vec<String>>,
    before: &Value,
) -> Value {
    let mut shown: BTreeMap<&Place, &Workload> = BTreeMap::new();
    for workload in &observation.workloads {
        let better = shown
            .get(&workload.place)
            .is_none_or(|other| rank(workload) >= rank(other));
        if better {
            shown.insert(&workload.place, workload);
        }
    }
    let element = |(place, workload): (&Place, &Workload)| {
        let key = place.key();
        let value = element(workload, addresses, before.attr(&key));
        (key, value)
    };
    Value::Map(shown.into_iter().map(element).collect())
}

/// Returns the running workloads that the prior state `before` doesn't list, such as imported ones. A refresh asks
/// Incus for the addresses of only these workloads, so most refreshes need no address request.
pub(super) fn new_workloads(observation: &Observation, before: &Value) -> Observation {
    let is_new = |workload: &&Workload| {
        workload.status == Status::Running && !is_same(workload, before.attr(&workload.place.key()))
    };
    let workloads = observation.workloads.iter().filter(is_new);
    Observation {
        workloads: workloads.cloned().collect(),
        nics: observation.nics.clone(),
        ..Observation::default()
    }
}

/// Whether the state element `before` has this workload's instance name and generation.
pub(super) fn is_same(workload: &Workload, before: &Value) -> bool {
    before.attr("instance").as_str() == Some(&workload.name)
        && before.attr("generation").as_number() == Some(&Number::from(workload.generation))
}

/// Ranks the workloads of one place for display: prefers a reachable workload, then a healthy one, then the newest.
fn rank(workload: &Workload) -> (bool, bool, u64) {
    (
        workload.status.is_reachable(),
        workload.healthy_since.is_some(),
        workload.generation,
    )
}

fn element(
    workload: &Workload,
    addresses: &BTreeMap<String, Vec<String>>,
    before: &Value,
) -> Value {
    let same = is_same(workload, before);
    let kept = |name: &str| {
        same.then(|| before.attr(name).clone())
            .filter(|value| !value.is_null())
    };
    let texts = |list: &Vec<String>| Value::List(list.iter().map(Value::from).collect());
    let image = match workload.image.as_str() {
        "" => kept("image").unwrap_or(Value::Null),
        image => Value::from(image),
    };
    Value::object([
        ("instance", Value::from(&workload.name)),
        ("generation", Value::from(workload.generation)),
        ("member", Value::from(workload.member.as_deref())),
        ("image", image),
        ("status", Value::from(workload.status.word())),
        (
            "addresses",
            addresses
                .get(&workload.name)
                .map(texts)
                .or_else(|| kept("addresses"))
                .unwrap_or(Value::List(Vec::new())),
        ),
    ])
}

/// Returns `planned` with each unknown value replaced by the matching value in `seen`.
pub(super) fn fill_unknown(planned: &Value, seen: &Value) -> Value {
    let each = |parts: &BTreeMap<String, Value>| {
        parts
            .iter()
            .map(|(key, part)| (key.clone(), fill_unknown(part, seen.attr(key))))
            .collect()
    };
    match planned {
        Value::Unknown => seen.clone(),
        Value::Map(parts) => Value::Map(each(parts)),
        Value::Object(parts) => Value::Object(each(parts)),
        known => known.clone(),
    }
}

/// Builds the `last_error` attribute from the rollout record.
pub(super) fn last_error(rollout_record: &RolloutRecord) -> Value {
    let failure = rollout_record.failure.as_ref().map(|failure| {
        format!(
            "{}, generation {}, image {}: {}",
            failure.place, failure.generation, failure.image, failure.error
        )
    });
    Value::from(failure)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn app(environment: &Json, timeout: &str) -> Json {
        json!({
            "name": "web",
            "type": "generic-stateless",
            "replicas": "1",
            "image": { "reference": "nginx:1" },
            "workload": { "environment": environment },
            "timeouts": { "update": timeout },
        })
    }

    #[test]
    fn an_older_state_gets_the_settings_of_a_later_apply_but_keeps_its_timeouts() {
        let (before, hotfix) = (json!({}), json!({ "HOTFIX": "on" }));
        let mut state = from_declaration(&schema(), &app(&before, "5m"));
        follow_declaration(&mut state, &app(&hotfix, "1m"));
        assert_eq!(state, from_declaration(&schema(), &app(&hotfix, "5m")));
    }
}
