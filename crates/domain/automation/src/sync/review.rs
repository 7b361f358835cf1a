//! Decides whether `homelabctl sync` may apply a saved OpenTofu plan without a person's approval. Its messages name
//! resources and attributes, but never their values. `migrate` and `imports` read their plans here too.

use std::collections::BTreeSet;

use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::store::entry::Entry;
use domain_fleet::store::private_network::Phase;
use domain_fleet::store::{AppRecord, Fleet};
use domain_spec::app::AppType;
use domain_spec::image::{Image, OciName};
use domain_spec::value::moment::Moment;
use domain_workloads::COMPUTED_ATTRIBUTES;
use domain_workloads::preflight::image_volumes::NEEDS_PERSON;
use serde::Deserialize;
use serde_json::Value;

const APP: &str = "homelab_app";

/// The attributes of an app that a sync may change without approval. A separate rule covers the image.
const ROUTINE_ATTRIBUTES: [&str; 3] = ["files", "replicas", "workload.environment"];

/// The attributes that select an image on its server.
const IMAGE_NAMES: [&str; 3] = ["image.alias", "image.fingerprint", "image.reference"];

/// The last sentence of a plan warning that says that the apply will be refused.
pub const WAITS: &str = "A routine sync waits until you correct this.";

/// Whether a routine sync waits because of a warning with this detail.
pub fn needs_person(detail: &str) -> bool {
    [WAITS, NEEDS_PERSON]
        .iter()
        .any(|mark| detail.contains(mark))
}

/// Whether an apply has created the resource of this type and name. The next apply finishes an interrupted creation.
pub fn is_created(fleet: &Fleet, kind: &str, name: &str) -> bool {
    fn is_live<D>(entry: Option<&Entry<D>>) -> bool {
        entry.is_some_and(|entry| entry.created.is_some() && entry.deleted.is_none())
    }
    match kind {
        APP => is_live(fleet.apps.get(name).and_then(|app| app.entry.as_ref())),
        "homelab_stack" => is_live(fleet.stacks.get(name)),
        "homelab_job" => is_live(fleet.jobs.get(name).and_then(|job| job.live_entry())),
        "homelab_cluster_member" => is_live(fleet.members.get(name)),
        "homelab_private_network" => fleet
            .networks
            .get(name)
            .is_some_and(|one| one.phase == Phase::Active),
        _ => false,
    }
}

/// The plans that a sync applies without a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Approval {
    /// Changes to the image tag, environment, files and replicas of apps.
    Routine,
    /// All changes, except to an app on hold.
    All,
}

/// The part of `tofu show -json PLAN` that matters here. It holds secrets, so it has no `Debug`.
#[derive(Deserialize)]
pub struct Plan {
    /// Required, so that some other JSON document doesn't parse as an empty plan.
    #[serde(rename = "planned_values")]
    _planned_values: serde::de::IgnoredAny,
    #[serde(default)]
    resource_changes: Vec<ResourceChange>,
    /// The summaries of the warnings about data that the plan may lose.
    #[serde(skip)]
    losses: Vec<String>,
}

#[derive(Deserialize)]
struct ResourceChange {
    address: String,
    previous_address: Option<String>,
    mode: String,
    r#type: String,
    change: Change,
}

#[derive(Deserialize)]
struct Change {
    actions: Vec<String>,
    #[serde(default)]
    before: Value,
    #[serde(default)]
    after: Value,
    #[serde(default)]
    after_unknown: Value,
    importing: Option<Value>,
}

impl Plan {
    /// Adds a diagnostic of `tofu plan -json`. The saved plan has none.
    pub fn add_diagnostic(&mut self, diagnostic: &Value) {
        let text = |key: &str| diagnostic[key].as_str().unwrap_or_default();
        if needs_person(text("detail")) {
            self.losses.push(text("summary").to_owned());
        }
    }

    /// Describes all changes, such as `update homelab_app.web`.
    pub fn summary(&self) -> String {
        let changes = Vec::from_iter(
            self.changes()
                .map(|(verb, resource)| format!("{verb} {}", resource.address)),
        );
        if changes.is_empty() {
            "update the outputs".to_owned()
        } else {
            changes.join("; ")
        }
    }

    /// Returns every reason why the plan needs a person.
    pub fn obstacles(&self, approval: Approval, fleet: &Fleet, now: Moment) -> Vec<String> {
        let obstacle = |(verb, resource): (&str, &ResourceChange)| {
            let (address, before) = (&resource.address, &resource.change.before);
            let app = before["name"].as_str().filter(|_| resource.r#type == APP);
            if let Some(app) = app
                && let Some(other) = operation::blocker(fleet, Kind::Sync, &[Target::App(app)], now)
            {
                return Some(match fleet.hold(app, now) {
                    Some(hold) => format!("{} has put {address} on hold", hold.by),
                    None => format!("{other} blocks {address}"),
                });
            }
            match (approval, verb, app) {
                (Approval::All, ..) => None,
                // The `proxy` module lists its sites in this resource. Updating it only changes the state, and runs no
                // provisioner.
                (_, "update", _) if address.ends_with(".terraform_data.sites") => {
                    let opens = !resource.change.keeps_access();
                    opens
                        .then(|| format!("the plan would change who may open a site, in {address}"))
                }
                // The app is not in this fleet, so the sync can't tell whether it is on hold.
                (_, "update", Some(app)) if !fleet.apps.contains_key(app) => Some(format!(
                    "{address} is not in the fleet that the sync is connected to"
                )),
                (_, "update", Some(_)) if before["type"] == AppType::Agent.name() => {
                    Some(format!("the plan would update the agent, {address}"))
                }
                (_, "update", Some(_)) => {
                    let others = resource.change.other_attributes();
                    (!others.is_empty()).then(|| {
                        format!("the plan would change {} of {address}", others.join(", "))
                    })
                }
                (_, "create", _) if resource.is_in(fleet) => Some(format!(
                    "the plan would create {address}, which exists. The sync's clone lacks your state: commit a `backend` block, and run `tofu init -migrate-state` in your project"
                )),
                _ => Some(format!("the plan would {verb} {address}")),
            }
        };
        let losses = self.losses.iter().filter(|_| approval == Approval::Routine);
        let losses = losses.map(|summary| format!("the plan warns: {summary}"));
        self.changes().filter_map(obstacle).chain(losses).collect()
    }

    /// Returns the changes that could stop the workload with this host name, in which the sync runs, during the apply.
    pub fn self_inflicted(&self, fleet: &Fleet, host: &str) -> Vec<String> {
        let runs_here = |(_, record): &(&String, &AppRecord)| {
            let mut workloads =
                (record.rollout_record.slots.values()).flat_map(|slot| &slot.workloads);
            workloads.any(|one| one.name == host)
                || record
                    .spec()
                    .is_some_and(|spec| spec.workload.process.hostname.as_deref() == Some(host))
        };
        let Some((app, record)) = fleet.apps.iter().find(runs_here) else {
            return Vec::new();
        };
        let stack = record.spec().and_then(|spec| spec.stack.as_deref());
        let stops_it = |(verb, resource): &(&str, &ResourceChange)| {
            let name = resource.change.before["name"].as_str();
            match resource.r#type.as_str() {
                _ if matches!(*verb, "create" | "import") => false,
                APP => name == Some(app),
                "homelab_stack" => name == stack,
                "homelab_cluster_member" => true,
                _ => false,
            }
        };
        let describe = |(verb, resource): (&str, &ResourceChange)| {
            format!(
                "the plan would {verb} {}, which could stop this sync during its apply",
                resource.address
            )
        };
        self.changes().filter(stops_it).map(describe).collect()
    }

    /// Describes the changes of existing resources that a migration leaves to a person. It may update the proxy, and
    /// update or replace the resources with the addresses `own`.
    pub fn beyond_migration(&self, own: &[&str]) -> Vec<String> {
        let is_allowed = |verb: &str, address: &str| match verb {
            "create" => true,
            "update" => own.contains(&address) || address.starts_with("module.proxy."),
            "replace" => own.contains(&address),
            _ => false,
        };
        let changes = self.changes().map(|(verb, one)| (verb, &one.address));
        let others = changes.filter(|(verb, address)| !is_allowed(verb, address));
        Vec::from_iter(others.map(|(verb, address)| format!("{verb} {address}")))
    }

    /// Returns the address and the name of each resource that the plan creates, although it `exists` with its type and
    /// name. Skips a name that the state has at another address, because the plan would destroy the imported resource.
    pub fn imports(&self, exists: impl Fn(&str, &str) -> bool) -> Vec<(&str, &str)> {
        let created = self.changes().filter(|(verb, _)| *verb == "create");
        let imports = created.filter_map(|(_, new)| {
            let name = new.change.after["name"].as_str()?;
            let mut all = self.resource_changes.iter();
            let is_moved =
                all.any(|one| one.r#type == new.r#type && one.change.before["name"] == name);
            (exists(&new.r#type, name) && !is_moved).then_some((new.address.as_str(), name))
        });
        imports.collect()
    }

    /// Returns the resources that the plan changes, each with a verb.
    fn changes(&self) -> impl Iterator<Item = (&str, &ResourceChange)> {
        self.resource_changes
            .iter()
            .filter(|resource| !matches!(resource.mode.as_str(), "data" | "ephemeral"))
            .filter_map(|resource| Some((resource.verb()?, resource)))
    }
}

impl ResourceChange {
    /// Whether an apply has created the planned resource already.
    fn is_in(&self, fleet: &Fleet) -> bool {
        let name = self.change.after["name"].as_str();
        name.is_some_and(|name| is_created(fleet, &self.r#type, name))
    }

    fn verb(&self) -> Option<&str> {
        match self.change.actions.as_slice() {
            [_, _, ..] | [] => Some("replace"),
            _ if self.change.importing.is_some() => Some("import"),
            _ if self.previous_address.is_some() => Some("move"),
            [action] if action == "no-op" => None,
            [action] if action == "delete" => Some("destroy"),
            [action] => Some(action),
        }
    }
}

impl Change {
    /// Whether each site of the proxy has the same visitors and logins as before, or is new and only open to the LAN.
    fn keeps_access(&self) -> bool {
        let is_kept = |(host, access): (&String, &Value)| match &self.before["input"][host] {
            Value::Null => access
                .as_str()
                .is_some_and(|access| access.split(',').next() == Some("open to lan")),
            before => before == access,
        };
        let sites = self.after["input"].as_object();
        !has_unknown(&self.after_unknown["input"]) && sites.into_iter().flatten().all(is_kept)
    }

    /// Returns the changed attributes of an app that are not routine, such as `volumes` and `workload.devices`.
    fn other_attributes(&self) -> Vec<String> {
        let (before, after, unknown) = (&self.before, &self.after, &self.after_unknown);
        let mut changed = Vec::new();
        for name in changed_keys(before, after, unknown) {
            if matches!(name, "image" | "workload") && unknown[name] != true {
                let inner = changed_keys(&before[name], &after[name], &unknown[name]);
                changed.extend(inner.map(|key| format!("{name}.{key}")));
            } else if !COMPUTED_ATTRIBUTES.contains(&name) {
                changed.push(name.to_owned());
            }
        }
        let is_new_tag = !has_unknown(&unknown["image"])
            && repository(&before["image"]) == repository(&after["image"]);
        changed.retain(|path| {
            let path = path.as_str();
            !(ROUTINE_ATTRIBUTES.contains(&path) || is_new_tag && IMAGE_NAMES.contains(&path))
        });
        changed
    }
}

/// Returns the keys whose values differ or are unknown. A missing key, and each key of a null object, counts as null.
fn changed_keys<'a>(
    before: &'a Value,
    after: &'a Value,
    unknown: &'a Value,
) -> impl Iterator<Item = &'a str> {
    let objects = [before, after, unknown].map(Value::as_object);
    let keys = objects
        .into_iter()
        .flatten()
        .flat_map(|object| object.keys());
    BTreeSet::from_iter(keys.map(String::as_str))
        .into_iter()
        .filter(move |key| before[key] != after[key] || has_unknown(&unknown[key]))
}

fn has_unknown(marks: &Value) -> bool {
    match marks {
        Value::Array(items) => items.iter().any(has_unknown),
        Value::Object(fields) => fields.values().any(has_unknown),
        mark => *mark == true,
    }
}

/// Returns the repository of an OCI image. Other images have none, so each alias of their server counts as a tag.
fn repository(image: &Value) -> Option<String> {
    let name = match image["reference"].as_str() {
        Some(reference) => reference.parse::<Image>().ok()?.full_name(),
        None if image["protocol"] == "oci" => OciName::parse(image["alias"].as_str()?),
        None => None,
    };
    name.map(|name| name.repository)
}
