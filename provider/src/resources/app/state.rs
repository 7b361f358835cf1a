//! The state of `homelab_app`: what was observed, as OpenTofu keeps it.
//!
//! Before: a Read, or the end of an apply. After: `tfplugin` encodes it. Declared attributes are never taken from the
//! server, so nothing that Incus adds or rewrites can look like a change.

use std::collections::BTreeMap;

use domain::app::observation::{Observation, Status, Workload};
use domain::app::spec::place::Place;
use domain::service::{Port, routes};
use domain::store::rollout_record::Work;
use serde_json::Value as Json;
use tfplugin::{Attribute, Number, Schema, Value};

use super::schema::schema;
use crate::given::spelled;

/// The attributes of an element of `workloads`.
pub(super) const OF_WORKLOAD: [&str; 6] = [
    "instance",
    "generation",
    "member",
    "image",
    "status",
    "addresses",
];

/// The declared attributes of an object, as the fleet store keeps them for an import.
pub(super) fn declaration(object: &Value) -> Json {
    let schema = schema();
    let names: Vec<&str> = declared(&schema)
        .map(|attribute| attribute.name.as_str())
        .collect();
    spelled(object, &names)
}

/// The attributes that a user declares and that may be stored.
fn declared(schema: &Schema) -> impl Iterator<Item = &Attribute> {
    let attributes = schema.attributes.iter();
    attributes.filter(|attribute| !attribute.computed && !attribute.write_only)
}

/// An object of declared attributes alone, from what the fleet store kept of them; those of later or earlier versions
/// of the schema are left out, or null.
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

fn empty(schema: &Schema) -> Value {
    let null = |attribute: &Attribute| (attribute.name.clone(), Value::Null);
    Value::Object(schema.attributes.iter().map(null).collect())
}

/// The `workloads` attribute. Addresses come from `addresses` (by instance name) or, while instance and generation are
/// the same, from `before`; so do images, which a member that does not answer cannot tell.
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

/// The running workloads that `before` does not show: they came without an apply of the app, which asks for addresses. All
/// others were asked, so that an ordinary Read sends nothing for them.
pub(super) fn first_seen(observation: &Observation, before: &Value) -> Observation {
    let is_new = |workload: &&Workload| {
        workload.status == Status::Running && !is_same(workload, before.attr(&workload.place.key()))
    };
    let workloads = observation.workloads.iter().filter(is_new);
    Observation {
        workloads: workloads.cloned().collect(),
        cards: observation.cards.clone(),
        ..Observation::default()
    }
}

/// Whether an element of the state shows this very workload.
pub(super) fn is_same(workload: &Workload, before: &Value) -> bool {
    before.attr("instance").as_str() == Some(&workload.name)
        && before.attr("generation").as_number() == Some(&Number::from(workload.generation))
}

/// What serves is shown before what is on trial, and what can be seen before what cannot; of equals the newer.
fn rank(workload: &Workload) -> (bool, bool, u64) {
    (
        workload.status.is_live(),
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

/// The `endpoints` of an object.
pub(super) fn endpoints(object: &Value, observation: &Observation) -> Value {
    if let Some(own) = own_endpoints(object) {
        return own;
    }
    match object.attr("service").is_null() {
        true => Value::Null,
        false => Value::List(
            routes::endpoints(observation)
                .into_iter()
                .map(Value::from)
                .collect(),
        ),
    }
}

/// The `endpoints` of an app with an address of its own, if address and ports are known.
pub(super) fn own_endpoints(object: &Value) -> Option<Value> {
    let service = object.attr("service");
    let address = service.attr("address").as_str()?;
    let endpoint =
        |port: &Value| Some(format!("{address}:{}", port.as_str()?.parse::<Port>().ok()?).into());
    service
        .attr("ports")
        .as_list()?
        .iter()
        .map(endpoint)
        .collect::<Option<_>>()
        .map(Value::List)
}

/// What was planned, with the unknown parts taken from what was seen.
pub(super) fn filled(planned: &Value, seen: &Value) -> Value {
    let each = |parts: &BTreeMap<String, Value>| {
        parts
            .iter()
            .map(|(key, part)| (key.clone(), filled(part, seen.attr(key))))
            .collect()
    };
    match planned {
        Value::Unknown => seen.clone(),
        Value::Map(parts) => Value::Map(each(parts)),
        Value::Object(parts) => Value::Object(each(parts)),
        known => known.clone(),
    }
}

/// Why the last rollout failed.
pub(super) fn last_error(work: &Work) -> Value {
    let failure = work.failure.as_ref().map(|failure| {
        format!(
            "{}, generation {}, image {}: {}",
            failure.place, failure.generation, failure.image, failure.error
        )
    });
    Value::from(failure)
}
