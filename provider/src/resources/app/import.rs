//! Imports a `homelab_app`: either an app from the fleet project, or existing instances that the first apply adopts.
//!
//! An import writes nothing to the cluster. Until the first apply, the state lists the instances to adopt in
//! `workloads`, and `revision` is null.

use domain_fleet::observation::{Observation, Workload};
use domain_fleet::store::entry::Entry;
use domain_workloads::adoption::{self, AdoptableInstance, Id, Refusal};
use reconcile::cluster::Cluster;
use reconcile::snapshot::Snapshot;
use reconcile::store::Fleet;
use tfplugin::{Diagnostic, Value};

use super::{schema, state};
use crate::{diagnose, owner};

/// Returns the state for an import ID, which is `NAME` or `NAME=INSTANCE,…`. If the fleet project has no app `NAME`,
/// that ID stands for the instances that homelab-ops created for it.
pub(super) fn imported_state(
    id: &str,
    cluster: &Cluster,
    snapshot: &Snapshot,
) -> Result<Value, Diagnostic> {
    let refused =
        |detail: String| Diagnostic::error(format!("App {id} cannot be imported")).detail(detail);
    let Id { app, adopts } = adoption::parse(id).map_err(|error| refused(format!("{error}.")))?;
    let record = snapshot.fleet.apps.get(&app);
    let entry = record.and_then(|record| record.entry.as_ref());
    let entry = entry.filter(|entry| entry.deleted.is_none());
    let adopts = match entry {
        _ if !adopts.is_empty() => adopts,
        None => adoption::inherited_instances(&app, &snapshot.listing.instances),
        // An adoption that was interrupted has stored its instances.
        Some(entry) => adoption::pending(Some(entry), Some(&entry.owner), Vec::new()),
    };
    if adopts.is_empty() {
        return existing_app_state(&app, cluster, entry).map_err(refused);
    }
    match entry.filter(|entry| entry.created.is_some()) {
        // The app has already adopted exactly these instances. The user probably lost the state and imports again.
        Some(entry)
            if entry
                .spec
                .as_ref()
                .is_some_and(|spec| spec.adopts == adopts) =>
        {
            existing_app_state(&app, cluster, Some(entry)).map_err(refused)
        }
        Some(_) => Err(refused(format!(
            "App {app} exists already, so it can't take over instances. Expected the name of an app that does not \
             exist yet. To import the app as it is:\n\n  tofu import ADDRESS {app}"
        ))),
        None => {
            let found = find_adoptable(&app, &adopts, snapshot)
                .map_err(|reasons| refused(diagnose::adoption_refusals(&reasons)))?;
            adoption_state(&app, &found)
        }
    }
}

/// Restores the state of an existing app from its last successful apply.
fn existing_app_state(
    app: &str,
    cluster: &Cluster,
    entry: Option<&Entry>,
) -> Result<Value, String> {
    let Some(entry) = entry else {
        return Err(format!(
            "The fleet project {:?} has no app of this name. Expected the `name` of an app. To take over instances \
             that were made by hand, use the import ID NAME=INSTANCE,INSTANCE,… If the app has no instances yet, \
             remove its `import` block.",
            cluster.fleet_project
        ));
    };
    let Some(applied) = &entry.applied else {
        return Err(format!(
            "The first apply of app {app} never finished. Nothing needs to be imported: apply the configuration \
             again to finish creating the app."
        ));
    };
    let mut object = state::from_declaration(&schema::schema(), &applied.declaration.parse());
    // Never import `delete_volumes = true`, because the value may be outdated: when the user turns it off, only
    // OpenTofu's state records the change, and the fleet project keeps the old value.
    if object.attr("on_destroy").attr("delete_volumes").as_bool() == Some(true) {
        object.set_attr("on_destroy", Value::Null);
    }
    object.set_attr("owner", entry.owner.as_str());
    object.set_attr("rollout_steps", schema::no_steps());
    if let Some(spec) = &entry.spec {
        object.set_attr("update_strategy", spec.update_strategy());
        // Import the latest revision's digest only if that revision's apply succeeded. Otherwise its image may be bad.
        let digest = spec.image.digest.as_deref();
        let digest = digest.filter(|_| applied.revision == entry.revision);
        object.set_attr("image_digest", Value::from(digest));
    }
    Ok(object)
}

/// Returns the state of a new app that will adopt the `found` instances in its first apply.
fn adoption_state(app: &str, found: &[AdoptableInstance]) -> Result<Value, Diagnostic> {
    let mut object = state::from_declaration(&schema::schema(), &serde_json::Value::Null);
    object.set_attr("name", app);
    object.set_attr("owner", owner::new()?);
    object.set_attr("rollout_steps", schema::no_steps());
    object.set_attr("workloads", workloads(found, Vec::new()));
    Ok(object)
}

/// Checks that the app can adopt the instances, and that no other app is about to adopt them.
pub(super) fn find_adoptable(
    app: &str,
    adopts: &[String],
    snapshot: &Snapshot,
) -> Result<Vec<AdoptableInstance>, Vec<Refusal>> {
    let found = adoption::find_adoptable(app, adopts, &snapshot.listing.instances);
    let promised = claimed_by_other_apps(app, adopts, &snapshot.fleet);
    match (found, promised.is_empty()) {
        (Ok(found), true) => Ok(found),
        (Ok(_), false) => Err(promised),
        (Err(refused), _) => Err(refused.into_iter().chain(promised).collect()),
    }
}

fn claimed_by_other_apps(app: &str, adopts: &[String], fleet: &Fleet) -> Vec<Refusal> {
    let unfinished = |(name, entry): &(&String, &Entry)| {
        *name != app && entry.created.is_none() && entry.deleted.is_none()
    };
    let apps = fleet.apps.iter();
    let entries = apps.filter_map(|(name, record)| Some((name, record.entry.as_ref()?)));
    let promises = entries.filter(unfinished).flat_map(|(app, entry)| {
        let names = entry.spec.iter().flat_map(|spec| &spec.adopts);
        names.map(move |name| (app, name))
    });
    promises
        .filter(|(_, name)| adopts.contains(name))
        .map(|(app, name)| Refusal::AdoptionPending {
            name: name.clone(),
            app: app.clone(),
        })
        .collect()
}

/// Returns the names of the instances that the next apply adopts.
pub(super) fn pending(object: &Value, entry: Option<&Entry>) -> Vec<String> {
    adoption::pending(
        entry,
        object.attr("owner").as_str(),
        imported_instances(object),
    )
}

/// Returns the names of the instances that an import has put into `workloads`, in numeric order of their ordinals.
/// Returns an empty list once the app has a `revision`, that is, after its first apply.
pub(super) fn imported_instances(object: &Value) -> Vec<String> {
    if !object.attr("revision").is_null() {
        return Vec::new();
    }
    let workloads = object.attr("workloads");
    let mut named: Vec<(u32, String)> = workloads
        .as_map()
        .into_iter()
        .flatten()
        .filter_map(|(ordinal, workload)| {
            let name = workload.attr("instance").as_str()?;
            Some((ordinal.parse().ok()?, name.to_owned()))
        })
        .collect();
    named.sort();
    named.into_iter().map(|(_, name)| name).collect()
}

/// Builds the `workloads` attribute from the instances to adopt (`found`) and the app's existing workloads (`others`).
pub(super) fn workloads(found: &[AdoptableInstance], others: Vec<Workload>) -> Value {
    let others = others
        .into_iter()
        .filter(|workload| found.iter().all(|one| one.name != workload.name));
    let observation = Observation {
        workloads: others.chain(adoption::imported_workloads(found)).collect(),
        ..Observation::default()
    };
    state::workloads(
        &observation,
        &std::collections::BTreeMap::new(),
        &Value::Null,
    )
}

/// Reports that the imported instances can no longer be adopted.
pub(super) fn adoption_refused(app: &str, refused: &[Refusal]) -> Diagnostic {
    Diagnostic::error(format!("App {app} cannot take over the imported instances")).detail(format!(
        "{}\n\nFix these problems. Or remove the app from the state (`tofu state rm`), and list different instances in a new import.",
        diagnose::adoption_refusals(refused)
    ))
}
