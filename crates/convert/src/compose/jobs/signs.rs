//! Finds the signs that a service ends, or that it is a server.
//! It reports no malformed setting, because the module that converts the setting does.

use std::collections::HashMap;

use crate::compose::context::{Context, entries};
use crate::compose::dependencies::{self, Condition};
use crate::report::Location;
use crate::yaml::Node;

/// The words in the names of services that do one task.
const TASKS: [&str; 14] = [
    "bootstrap",
    "chown",
    "init",
    "initdb",
    "initialize",
    "initializer",
    "migrate",
    "migration",
    "migrations",
    "migrator",
    "oneshot",
    "permissions",
    "seed",
    "setup",
];

#[derive(Clone, Copy)]
pub(super) enum Restart {
    Unset,
    Never,
    OnFailure,
    Always,
}

pub(super) struct Signs<'a> {
    pub(super) restart: Restart,
    /// The line of `restart`, or else of the service.
    pub(super) location: Location,
    /// A service that waits for its end.
    pub(super) awaited_by: Option<&'a str>,
    /// Why it looks like a server, as a clause such as "it has `ports`".
    pub(super) of_server: Option<String>,
    pub(super) has_task_name: bool,
}

/// What the services say about each other. Each map leads from a name to the first service that uses it.
#[derive(Default)]
pub(super) struct Neighbours<'a> {
    awaited: HashMap<String, &'a str>,
    needed: HashMap<String, &'a str>,
    /// The words in the variables, one of which may be a host name.
    mentioned: HashMap<&'a str, Vec<&'a str>>,
}

impl<'a> Neighbours<'a> {
    pub(super) fn read(services: &'a Node, context: &mut Context<'_>) -> Self {
        let mut all = Self::default();
        for (service, node) in services.entries().unwrap_or_default() {
            let items = |key| node.get(key).map(entries).unwrap_or_default();
            for (key, item) in [items("depends_on"), items("links")].concat() {
                let Ok((other, condition)) = dependencies::target(key, item, context) else {
                    continue;
                };
                let users = match condition {
                    Condition::Completed => &mut all.awaited,
                    Condition::Started | Condition::Healthy => &mut all.needed,
                };
                users.entry(other).or_insert(service);
            }
            if let Some(owner) = network_owner(node) {
                all.needed.entry(owner.to_owned()).or_insert(service);
            }
            let values = items("environment")
                .into_iter()
                .filter_map(|(_, value)| value.text().ok());
            let is_separator = |letter: char| !letter.is_alphanumeric() && !"-_.".contains(letter);
            for word in values.flat_map(|value| value.split(is_separator)) {
                let users = all.mentioned.entry(word).or_default();
                if users.last() != Some(&&**service) {
                    users.push(service);
                }
            }
        }
        all
    }

    fn client_of(&self, service: &str) -> Option<String> {
        if let Some(other) = self.needed.get(service) {
            return Some(format!("{other} depends on it"));
        }
        let users = self.mentioned.get(service)?;
        let other = users.iter().find(|other| **other != service)?;
        Some(format!("a variable of {other} names it"))
    }
}

impl<'a> Signs<'a> {
    pub(super) fn read(
        service: &str,
        node: &Node,
        neighbours: &Neighbours<'a>,
        context: &mut Context<'_>,
    ) -> Self {
        let policy = node
            .get("deploy")
            .and_then(|deploy| deploy.get("restart_policy")?.get("condition"))
            .or(node.get("restart"));
        Self {
            restart: policy.map_or(Restart::Unset, |policy| restart(policy, context)),
            location: policy.unwrap_or(node).location.clone(),
            awaited_by: neighbours.awaited.get(service).copied(),
            of_server: own_sign(node).or_else(|| neighbours.client_of(service)),
            has_task_name: has_task_name(service),
        }
    }
}

fn restart(policy: &Node, context: &mut Context<'_>) -> Restart {
    match context.text(policy).unwrap_or_default().as_str() {
        "no" | "none" | "false" => Restart::Never,
        // The number of tries may follow.
        text if text.starts_with("on-failure") => Restart::OnFailure,
        _ => Restart::Always,
    }
}

/// Returns a setting that only a server needs.
fn own_sign(node: &Node) -> Option<String> {
    let items = |key| node.get(key).map(entries).unwrap_or_default();
    if let Some(key) = ["ports", "expose"]
        .into_iter()
        .find(|key| !items(key).is_empty())
    {
        return Some(format!("it has `{key}`"));
    }
    let says = |node: &Node, text: &str| node.text().is_ok_and(|own| own == text);
    let has_check = node.get("healthcheck").is_some_and(|check| {
        let test = check.get("test").map(entries).unwrap_or_default();
        !check.get("disable").is_some_and(|flag| says(flag, "true"))
            && !test.first().is_some_and(|(_, kind)| says(kind, "NONE"))
    });
    let has_route = items("labels").into_iter().any(|(key, value)| {
        let label = key.or(value.text().ok()).unwrap_or_default();
        label.starts_with("caddy") || label.starts_with("traefik.") && label.contains(".routers.")
    });
    let is_on_host = node
        .get("network_mode")
        .is_some_and(|mode| says(mode, "host"));
    [
        (has_check, "it has a `healthcheck`"),
        (has_route, "a proxy has a route to it"),
        (is_on_host, "it has `network_mode: host`"),
        (
            network_owner(node).is_some(),
            "it uses the network of another service",
        ),
    ]
    .into_iter()
    .find_map(|(is_true, sign)| is_true.then(|| sign.to_owned()))
}

fn network_owner(service: &Node) -> Option<&str> {
    let mode = service.get("network_mode")?.text().ok()?;
    mode.strip_prefix("service:")
        .or(mode.strip_prefix("container:"))
}

/// Only the first and the last word count: `init-db` and `db-init` are tasks, and `my-seed-box` isn't.
fn has_task_name(service: &str) -> bool {
    let name = service.to_lowercase();
    let mut words = name.split(|letter: char| !letter.is_alphanumeric());
    [words.next(), words.next_back()]
        .into_iter()
        .flatten()
        .any(|word| TASKS.contains(&word))
}
