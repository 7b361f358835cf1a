//! Parses the requests that create, start, stop or delete a workload.

use std::collections::BTreeMap;

use domain_spec::app::place::Place;
use serde_json::Value;

use crate::seen::Instance;

/// Returns the name of the existing instance that a request changes, if any.
pub(crate) fn changed(line: &str) -> Option<&str> {
    let (method, address) = line.split_once(" /1.0/instances/")?;
    let path = address.split('?').next()?;
    let name = path.split('/').next()?;
    (method != "GET" && method != "HEAD").then_some(name)
}

/// A request that creates, starts, stops or deletes a workload.
#[derive(Debug)]
pub(crate) struct WorkloadChange {
    /// `create`, `delete`, `start` or `stop`.
    pub(crate) verb: String,
    pub(crate) name: String,
    pub(crate) place: Place,
    pub(crate) generation: u64,
}

impl WorkloadChange {
    pub(crate) fn of(line: &str, body: &Value, seen: &BTreeMap<String, Instance>) -> Option<Self> {
        let (method, address) = line.split_once(" /1.0/instances")?;
        let path = address.split('?').next()?;
        let mut path = path.trim_start_matches('/').split('/');
        let (name, below) = (path.next()?, path.next());
        let verb = match (method, below) {
            ("POST", None) => "create",
            ("DELETE", None) => "delete",
            ("PUT", Some("state")) => body["action"].as_str()?,
            _ => return None,
        };
        // Take the workload's config from the body of a create, or else from `seen`. Ignore unknown instances.
        let made = serde_json::from_value::<BTreeMap<String, String>>(body["config"].clone());
        let config = match verb {
            "create" => made.ok()?,
            _ => seen.get(name)?.config.clone(),
        };
        let one = Instance {
            config,
            ..Instance::default()
        };
        Some(Self {
            verb: verb.to_owned(),
            name: name.to_owned(),
            place: one.place(),
            generation: one.generation(),
        })
    }

    /// Returns the kinds of rollout step that can send this request. For example, a stop request can come from a `stop`
    /// step or from a `remove` step.
    pub(crate) fn decided_as(&self) -> &'static [&'static str] {
        match self.verb.as_str() {
            "create" => &["create"],
            "start" => &["create", "start"],
            "stop" => &["stop", "remove"],
            _ => &["remove"],
        }
    }
}
