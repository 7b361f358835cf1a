//! Tests of the decisions about devices. The scenarios in `acceptance` repeat the edge cases with NATS and Podman.

mod device;
mod health;
mod history;
mod operator;
mod values;
mod volumes;

use domain_spec::value::moment::Moment;
use serde_json::{Value as Json, json};

use super::desired::{Cause, Desired};
use super::document::{Content, Document, Revision, Stored};
use super::pass::{Observed, State};
use super::spec::AppSpec;

fn stored<T>(sequence: u64, value: T) -> Stored<T> {
    let revision = Revision {
        sequence,
        stored_at: Moment(sequence.cast_signed()),
    };
    Stored {
        revision,
        content: Content::Value(value),
    }
}

/// Returns a spec as JSON. Each container is given by its name, its tag and its port.
fn spec_json(containers: &[(&str, &str, u16)]) -> Json {
    let container = |(name, tag, port): &(&str, &str, u16)| {
        let ports = json!([{ "listen": port, "target": 80, "protocol": "tcp" }]);
        (
            (*name).to_owned(),
            json!({ "image": format!("web:{tag}"), "ports": ports }),
        )
    };
    json!({ "containers": Json::Object(containers.iter().map(container).collect()) })
}

fn spec(containers: &[(&str, &str, u16)]) -> AppSpec {
    AppSpec::parse(&spec_json(containers)).expect("a valid spec")
}

fn document(sequence: u64, apps: &[(&str, Json)]) -> Stored<Document> {
    let entry = |(name, spec): &(&str, Json)| {
        (
            (*name).to_owned(),
            json!({ "revision": sequence, "spec": spec }),
        )
    };
    stored(
        sequence,
        Document {
            device: "pi".to_owned(),
            apps: apps.iter().map(entry).collect(),
            ..Document::default()
        },
    )
}

fn desired(sequence: u64, apps: &[(&str, Json)]) -> Desired {
    let mut desired = Desired::default();
    desired.update("pi", Some(&document(sequence, apps)), Cause::Snapshot);
    desired
}

/// Returns the running containers of an app.
fn running(app: &str, containers: &[(&str, &str, u16)]) -> Vec<Observed> {
    let observe = |(name, container): (String, super::spec::Container)| Observed {
        id: format!("id-{name}"),
        name,
        app: Some(app.to_owned()),
        hash: Some(container.hash()),
        state: State::Running,
        started_at: 1,
        restarts: 0,
        image_id: String::new(),
        mount_points: [].into(),
        ports: container.port_claims().collect(),
    };
    spec(containers)
        .containers
        .into_iter()
        .map(observe)
        .collect()
}
