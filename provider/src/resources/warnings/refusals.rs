//! Finds what strict mode refuses in a change of an app. The plan and the apply both ask here.

use std::collections::BTreeSet;
use std::sync::Arc;

use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_protection::upgrade;
use domain_spec::app::{AppSpec, File};
use domain_workloads::preflight::changed_mounts::{self, LeftBehind};
use domain_workloads::preflight::image_volumes::Loss;
use domain_workloads::preflight::returning;
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use reconcile::observe::{self, facts};
use reconcile::rollout::edited_files;
use tfplugin::{Diagnostic, Diagnostics, Value};

use super::{lost_volumes, plan_checks};
use crate::image_cache::LookupResult;
use crate::resources::app::model::{declared, layout, secrets};
use crate::resources::app::root_disk;
use crate::session::Session;
use crate::strict::{Rule, consent};

/// Returns the refusals about volumes that the app has had.
pub(crate) async fn of_volumes(session: &Session, config: &Value, prior: &Value) -> Diagnostics {
    let mut found = lost_volumes::refusals(session, Unit::App, config, prior).await;
    if session.strict.is_on() {
        found.extend(Box::pin(of_rename(session, config, prior)).await);
        if prior.is_null() {
            found.extend(Box::pin(of_earlier_app(session, config)).await);
        }
        found.extend(root_disk::undeclared(config));
    }
    found
}

/// Returns the refusals of a create, about the volumes that an earlier app has left.
pub(crate) async fn of_earlier_app(session: &Session, config: &Value) -> Diagnostics {
    // The create itself reports a cluster that doesn't answer.
    let mut left = left_by_earlier_app(session, config)
        .await
        .unwrap_or_default();
    left.retain(|one| !consent::is_given(config, &one.data));
    of_mounts(session, config, left)
}

/// Returns the apps that the new app `spec` may be.
///
/// With `create_before_destroy`, the old app still runs, and OpenTofu doesn't say which one it is. So each living app
/// counts, unless it evidently has a resource of its own.
fn predecessors<'a>(session: &Session, spec: &AppSpec, fleet: &'a Fleet) -> Vec<&'a AppSpec> {
    let mut all = returning::predecessors(spec, fleet);
    if let Some(lifecycles) = session.strict.lifecycles()
        && lifecycles.may_create_first(&spec.name)
    {
        let stays = |name: &String| {
            lifecycles.declares(name) || session.created.has(&Unit::App(name.clone()))
        };
        let living = returning::living_predecessors(spec, fleet).into_iter();
        all.extend(living.filter(|old| !stays(&old.name)));
    }
    all
}

async fn left_by_earlier_app(session: &Session, config: &Value) -> Option<Vec<LeftBehind>> {
    let (spec, cluster) = (declared(config).spec().ok()?, session.cluster().ok()?);
    if !session.first_plan.has_ended() {
        let look = session.look(&cluster).await.ok()?;
        let earlier = predecessors(session, &spec, &look.fleet);
        return Some(returning::left_behind(
            &spec,
            &earlier,
            &look.stored_volumes,
        ));
    }
    // An apply has no shared snapshot, so read only the volumes of this app and of its predecessors.
    let fleet = reconcile::store::known_fleet(&cluster).await.ok()?;
    let earlier = predecessors(session, &spec, &fleet);
    let mut owners = BTreeSet::from([spec.name.clone()]);
    owners.extend(earlier.iter().copied().flat_map(returning::owners).cloned());
    let stored = observe::stored::of_owners(&cluster, owners).await.ok()?;
    Some(returning::left_behind(&spec, &earlier, &stored))
}

/// Returns the refusals of a create or an update. `digest` is that of the plan.
pub(crate) async fn of_apply(
    session: &Session,
    config: &Value,
    prior: &Value,
    digest: &Value,
) -> Diagnostics {
    let mut found = of_volumes(session, config, prior).await;
    let (true, Ok(cluster), Ok(spec)) = (
        session.strict.is_on(),
        session.cluster(),
        declared(config).spec(),
    ) else {
        return found;
    };
    let before = declared(prior).spec().ok();
    if let Some(before) = &before {
        found.extend(of_mounts(
            session,
            config,
            changed_mounts::new_paths(&spec, before),
        ));
        match Box::pin(overwritten_files(&cluster, &spec, before, config)).await {
            Ok(left) => found.extend(of_mounts(session, config, left)),
            Err(error) => found.push(crate::diagnose::cluster(&error)),
        }
    }
    let is_repair = digest == prior.attr("image_digest")
        && before
            .as_ref()
            .is_some_and(|before| before.declares_same(&spec));
    if is_repair {
        return found;
    }
    let digest = digest.as_str();
    let known = Box::pin(plan_checks::with_image_config(
        session, &cluster, &spec, digest,
    ))
    .await;
    if let Some(spec) = &known {
        match Box::pin(plan_checks::unaccepted_losses(&cluster, spec, config)).await {
            Ok(losses) => found.extend(of_image(spec, config, &losses)),
            Err(error) => found.push(crate::diagnose::cluster(&error)),
        }
    }
    if let Some(before) = &before {
        match Box::pin(of_root_disk(
            session,
            &cluster,
            &spec,
            known.as_ref(),
            before,
        ))
        .await
        {
            Ok(left) => found.extend(of_mounts(session, config, left)),
            Err(error) => found.push(crate::diagnose::cluster(&error)),
        }
        let is_upgrade = digest.is_some_and(|new| Some(new) != prior.attr("image_digest").as_str());
        found.extend(of_replicas(&spec, before).filter(|_| is_upgrade));
    }
    found
}

/// Returns the data on the root disk that a change of `before` loses. `known` is `spec` with the configuration of its image.
pub(crate) async fn of_root_disk(
    session: &Session,
    cluster: &Cluster,
    spec: &AppSpec,
    known: Option<&AppSpec>,
    before: &AppSpec,
) -> Result<Vec<LeftBehind>, Arc<Error>> {
    let mut left = Vec::new();
    // The rollout itself refuses a name that it can't look up.
    if known.is_none()
        && (before.names_same_image(spec)
            || !matches!(
                session.names.look_up(cluster, spec).await,
                LookupResult::Failed(_)
            ))
    {
        left.extend(changed_mounts::unknown_volumes(spec, before));
    }
    if (
        &spec.volumes,
        &spec.stack_volumes,
        &spec.mounts,
        &spec.workload.devices,
    ) != (
        &before.volumes,
        &before.stack_volumes,
        &before.mounts,
        &before.workload.devices,
    ) {
        let facts = facts::known(cluster).await?;
        let snapshot = session
            .look_at(cluster, &Unit::App(spec.name.clone()))
            .await?;
        let is_stopped = snapshot.fleet.app(&before.name).rollout_record.is_stopped;
        let (spec, stored) = (known.unwrap_or(spec), &snapshot.stored_volumes);
        left.extend(changed_mounts::first_kept(
            spec, before, &facts, stored, is_stopped,
        ));
    }
    Ok(left)
}

/// Refuses another image for an app whose data no snapshot can protect.
pub(crate) fn of_replicas(spec: &AppSpec, before: &AppSpec) -> Option<Diagnostic> {
    let warning = crate::diagnose::warning(upgrade::without_snapshot(spec, before)?);
    let remedy = "To go on without a way back, set:\n\n  snapshot_before_upgrade = false";
    Some(Rule::NoSnapshot.refuse(warning, remedy))
}

/// Returns the files that both the app and the configuration have changed, except those of `start_without`.
pub(crate) async fn overwritten_files(
    cluster: &Cluster,
    spec: &AppSpec,
    before: &AppSpec,
    config: &Value,
) -> Result<Vec<LeftBehind>, Error> {
    let has_new_secrets = spec.secrets != before.secrets;
    let may_change = |(path, old): (&String, &File)| {
        let new = spec.files.get(path).map(|file| &file.source);
        !consent::is_given(config, path)
            && (new != Some(&old.source) || has_new_secrets && old.source.secret().is_some())
    };
    if spec.name != before.name || !before.files.iter().any(may_change) {
        return Ok(Vec::new());
    }
    let secrets = has_new_secrets.then(|| secrets(config));
    let mut paths = edited_files::overwritten(cluster, spec, secrets.as_ref()).await?;
    paths.retain(|path| !consent::is_given(config, path));
    let left = |path| changed_mounts::edited_file(&spec.name, path);
    Ok(paths.into_iter().map(left).collect())
}

/// Leaves out the losses that an apply refuses in any mode.
pub(crate) fn of_image(spec: &AppSpec, config: &Value, losses: &[Loss]) -> Diagnostics {
    let losses = losses.iter().filter(|loss| !loss.is_refused());
    let paths = Vec::from_iter(losses.clone().map(|loss| loss.path.clone()));
    let keys = (1..).map(|number| {
        if number == 1 {
            "data".to_owned()
        } else {
            format!("data{number}")
        }
    });
    let free =
        keys.filter(|key| !spec.volumes.contains_key(key) && !spec.stack_volumes.contains_key(key));
    let refuse = |(loss, key): (&Loss, String)| {
        let remedy = format!(
            "To keep the data, add this to `volumes`:\n\n  {key} = {{ path = {} }}\n\nTo accept the loss, set:\n\n  {}",
            consent::quote(&loss.path),
            consent::line(config, &paths)
        );
        Rule::UndeclaredVolume.refuse(
            crate::diagnose::warning(loss.issue(&spec.name)).at("image"),
            &remedy,
        )
    };
    losses.zip(free).map(refuse).collect()
}

/// Returns an error for each one that `start_without` lacks. Without strict mode, and for the others, returns warnings.
pub(crate) fn of_mounts(session: &Session, config: &Value, found: Vec<LeftBehind>) -> Diagnostics {
    let is_refused =
        |left: &LeftBehind| session.strict.is_on() && !consent::is_given(config, &left.data);
    let (refused, accepted): (Vec<_>, Vec<_>) = found.into_iter().partition(is_refused);
    let all = Vec::from_iter(refused.iter().map(|left| left.data.clone()));
    let remedy = format!("To go on, set:\n\n  {}", consent::line(config, &all));
    let warning = |left: LeftBehind| crate::diagnose::warning(left.issue);
    let refusals = refused.into_iter().map(warning);
    let refusals = refusals.map(|warning| Rule::DataLeftBehind.refuse(warning, &remedy));
    refusals.chain(accepted.into_iter().map(warning)).collect()
}

/// Returns the volumes that a change leaves behind, except those of `start_without`.
pub(crate) fn given_up(config: &Value, prior: &Value) -> Vec<String> {
    let layouts = layout(config).zip(layout(prior));
    let mut left = layouts.map_or_else(Vec::new, |(new, before)| new.given_up(&before));
    left.retain(|name| !consent::is_given(config, name));
    left
}

async fn of_rename(session: &Session, config: &Value, prior: &Value) -> Option<Diagnostic> {
    let (new, before) = (layout(config)?, layout(prior)?);
    let left = given_up(config, prior);
    left.first()?;
    let snapshot = match session.cluster() {
        Ok(cluster) => session.look(&cluster).await.ok(),
        Err(_) => None,
    };
    let stored = snapshot
        .as_ref()
        .map(|snapshot| &snapshot.stored_volumes[..]);
    let issues = new.warnings(&before, stored.unwrap_or_default());
    // In a plan, the refusal takes the place of the warnings with its summary.
    let summary = issues
        .first()
        .map_or_else(|| before.left_behind(), |first| first.summary.clone());
    let details = Vec::from_iter(issues.into_iter().map(|issue| issue.detail));
    let warning = Diagnostic::warning(summary)
        .detail(details.join("\n\n"))
        .at("volumes");
    let remedy = format!(
        "Undo the change, or set:\n\n  {}",
        consent::line(config, &left)
    );
    Some(Rule::DataLeftBehind.refuse(warning, &remedy))
}
