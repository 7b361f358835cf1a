//! Requests that change what runs, read from the request itself.
//!
//! `invariants.rs` judges them.

use std::collections::BTreeMap;

use domain::app::spec::place::Place;
use serde_json::Value;

use crate::seen::Seen;

/// The instance that a request changes; none if it only reads, or makes one.
pub(crate) fn changed(line: &str) -> Option<&str> {
    let (method, address) = line.split_once(" /1.0/instances/")?;
    let path = address.split('?').next()?;
    let name = path.split('/').next()?;
    (method != "GET" && method != "HEAD").then_some(name)
}

/// A request that changes what runs.
#[derive(Debug)]
pub(crate) struct Act {
    /// `create`, `delete`, `start` or `stop`.
    pub(crate) verb: String,
    pub(crate) place: Place,
    pub(crate) generation: u64,
}

impl Act {
    pub(crate) fn of(line: &str, body: &Value, seen: &BTreeMap<String, Seen>) -> Option<Self> {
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
        // What is made tells of itself; what is gone already has nothing to tell.
        let made = serde_json::from_value::<BTreeMap<String, String>>(body["config"].clone());
        let config = match verb {
            "create" => made.ok()?,
            _ => seen.get(name)?.config.clone(),
        };
        let one = Seen {
            name: name.to_owned(),
            status: String::new(),
            last_used_at: String::new(),
            config,
        };
        Some(Self {
            verb: verb.to_owned(),
            place: one.place(),
            generation: one.generation(),
        })
    }

    /// The decisions that lead to it: a workload is stopped before it is removed, and may get files before it is started.
    pub(crate) fn decided_as(&self) -> &'static [&'static str] {
        match self.verb.as_str() {
            "create" => &["create"],
            "start" => &["create", "start"],
            "stop" => &["stop", "remove"],
            _ => &["remove"],
        }
    }
}
