//! Checks and publishes the next revision of an app.
//!
//! All reads and checks come first, so a failed check changes nothing. Then come the writes: the app's
//! bridge and its secrets, and last the revision that refers to them.

mod write;

use std::collections::BTreeMap;
use std::sync::Arc;

use domain_fleet::facts::Facts;
use domain_fleet::observation::{Member, Workload, index};
use domain_fleet::store::entry::relocation::Relocations;
use domain_fleet::store::entry::{self, ResumeInfo};
use domain_fleet::unit::Unit;
use domain_protection::lost::OnLoss;
use domain_protection::moves::pin::app_with_member_of_data;
use domain_protection::upgrade;
use domain_spec::app::noun::Noun;
use domain_spec::app::oci::{ProcessModel, home};
use domain_spec::app::secret::{self, PreviousRevision, ResolvedSecrets, Secrets};
use domain_spec::app::{AppSpec, AppType, Check, agent, file};
use domain_spec::image::ImageConfig;
use domain_workloads::compatibility::{HEALTH_FLAGS, needed_by};
use domain_workloads::preflight::image_volumes;
use domain_workloads::preflight::root_disk;
use domain_workloads::rollout::PROBE_INTERVAL;
use domain_workloads::{adoption, process_model};
use futures_util::future::BoxFuture;
use futures_util::future::try_join;
use tokio::time::sleep;

use super::ApplyRequest;
use super::agents;
use super::moves;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::{RetryBudget, retry_transient};
use crate::error::{Error, StoreError};
use crate::observe::facts;
use crate::protection::lifecycle;
use crate::rollout::revision::Published;
use crate::service::bridge;
use crate::snapshot::{Snapshot, read_basic};
use crate::store::{self, AppRecord, Fleet};
use crate::{admission, image, operation, preflight};

/// Completes error messages such as "the apply was stopped while app web was …".
const PHASE: &str = "being prepared";

type BridgeConfig = BTreeMap<String, String>;

/// Why a declaration is published.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// An ordinary apply. A stopped app stays stopped.
    Apply,
    /// A user starts a stopped app, with the spec that was deferred in this revision.
    Start { revision: u64 },
}

/// A revision that has passed all checks.
struct Prepared {
    fleet: Arc<Fleet>,
    before: AppRecord,
    spec: AppSpec,
    resolved: ResolvedSecrets,
    revision: u64,
    relocations: Relocations,
    /// The workloads that a user has edited directly in Incus, each with the config keys that mark it as outdated.
    edited: Vec<(Workload, BTreeMap<String, String>)>,
    /// Whether the agent runs the rollout.
    is_for_agent: bool,
    on_loss: OnLoss,
    /// The config and the members of the bridge that the app gets with this revision.
    bridge: Option<(BridgeConfig, Vec<Member>)>,
}

/// Publishes the next revision.
pub(super) async fn publish(
    context: &Context,
    wanted: &ApplyRequest,
    purpose: Purpose,
) -> Result<(Arc<Fleet>, Published), Error> {
    let deadline = &context.deadline;
    let mut prepared = prepare_and_move(context, wanted).await?;
    let stopped = prepared
        .before
        .stopped()
        .filter(|_| purpose == Purpose::Apply && !wanted.is_new)
        .cloned();
    if let Purpose::Start { revision } = purpose {
        if prepared.before.revision() != revision {
            return Err(Error::refused(format!(
                "app {} has changed meanwhile. Try again",
                wanted.spec.name
            )));
        }
        // A start has no plan that warns about a lost volume, so refuse to replace one with an empty volume.
        prepared.on_loss = OnLoss::Refuse;
    }
    if prepared.on_loss == OnLoss::CreateEmpty {
        let unit = prepared.fleet.unit_of(&wanted.spec.name);
        Box::pin(lifecycle::before_empty_start(context, &unit)).await?;
    }
    if stopped.is_some() {
        (prepared.bridge, prepared.relocations, prepared.is_for_agent) = Default::default();
    } else if !wanted.is_new {
        let Prepared {
            spec,
            before,
            fleet,
            ..
        } = &*prepared;
        Box::pin(crate::protection::upgrade::prepare(
            context,
            spec,
            before,
            fleet,
            &context.cluster.run_id,
        ))
        .await?;
    }
    let written = deadline
        .run_step(Box::pin(write::write(context, wanted, *prepared, stopped)))
        .await;
    written.unwrap_or_else(|| Err(deadline.error(&wanted.spec.name, PHASE)))
}

/// Checks the declaration, and moves the app's data first if its member has changed.
///
/// The futures and results are boxed, because a move runs a whole rollout below this call.
fn prepare_and_move<'a>(
    context: &'a Context,
    wanted: &'a ApplyRequest,
) -> BoxFuture<'a, Result<Box<Prepared>, Error>> {
    Box::pin(async move {
        let (cluster, app) = (&context.cluster, &wanted.spec.name);
        let mut has_waited = false;
        loop {
            let data = Box::pin(moves::of_data(cluster, wanted)).await?;
            // Check the new declaration before the move stops anything.
            let staying = data.as_ref().map(|(_, spec)| {
                Box::new(ApplyRequest {
                    spec: spec.clone(),
                    ..wanted.clone()
                })
            });
            let mut prepared = prepare_in_time(context, staying.as_deref().unwrap_or(wanted)).await;
            if let Err(Error::Store(
                StoreError::Refused {
                    refusal: entry::Refusal::Moving,
                    ..
                }
                | StoreError::Busy(_),
            )) = prepared
            {
                context.deadline.check(app, PHASE)?;
                for unit in upgrade::units(&wanted.spec, &*store::known_fleet(cluster).await?) {
                    Box::pin(operation::before_apply(context, &unit)).await?;
                }
                has_waited = true;
                continue;
            }
            if let (Ok(_), Some((request, _))) = (&prepared, &data) {
                Box::pin(crate::protection::moves::run(
                    context,
                    request,
                    &crate::protection::moves::log,
                ))
                .await?;
                (prepared, has_waited) = (prepare_in_time(context, wanted).await, true);
            }
            // A volume may have been lost during the wait. The plan didn't warn about that, so refuse to recreate it
            // empty.
            if let (Ok(prepared), true) = (&mut prepared, has_waited) {
                prepared.on_loss = OnLoss::Refuse;
            }
            return prepared;
        }
    })
}

fn prepare_in_time<'a>(
    context: &'a Context,
    wanted: &'a ApplyRequest,
) -> BoxFuture<'a, Result<Box<Prepared>, Error>> {
    Box::pin(async {
        context
            .deadline
            .wait_for(
                &wanted.spec.name,
                PHASE,
                Box::pin(prepare(&context.cluster, wanted)),
            )
            .await?
            .map(Box::new)
    })
}

/// Reads everything that decides whether the revision can be published and applied.
async fn prepare(cluster: &Cluster, wanted: &ApplyRequest) -> Result<Prepared, Error> {
    cluster.server().await?;
    let (snapshot, facts, bridge) = read(cluster, wanted).await?;
    let Snapshot { fleet, listing, .. } = &snapshot;
    let mut spec = wanted.spec.clone();
    let before = fleet.app(&spec.name);
    let revision = if wanted.is_new {
        admission::create(cluster, &before, listing, &spec.name)?
    } else {
        let (highest, owner) = (before.entry.as_ref(), &wanted.owner);
        spec.adopts = adoption::pending(highest, Some(owner), wanted.imported.clone());
        admission::change(cluster, &before, listing, &spec, owner)?
    };
    for unit in upgrade::units(&spec, fleet) {
        operation::check(fleet, domain_fleet::operation::Kind::Apply, &unit)?;
    }
    // For a create, ignore stored revisions: another configuration's unfinished create may have left them behind.
    let predecessor = predecessor(&before).filter(|_| !wanted.is_new);
    if let Some(published) = predecessor {
        spec = spec
            .with_spelling_of(published.spec)
            .with_newer_agent(published.spec);
    }
    if let Some(published) = before.last_good().filter(|_| !wanted.is_new) {
        spec = spec.with_member_of(published);
    }
    if wanted.is_new || before.is_destroyed() {
        spec = app_with_member_of_data(spec, fleet);
    }
    if let Some(published) = live_spec(fleet, &spec.name) {
        spec = spec.with_bridge_of(published);
    }
    let is_isolated = fleet.is_isolated(spec.stack.as_deref());
    spec = spec.with_isolation(is_isolated);
    let mut issues = secret::check_new_names(&spec, &wanted.secrets, predecessor);
    issues.extend(domain_automation::job::admit::check_app_name(
        &spec.name, fleet,
    ));
    issues.extend(fleet.check_needs(&spec, wanted.needs.as_ref()));
    issues.extend(agent::check_only_agent(&spec, published(fleet)));
    issues.extend(domain_automation::update::check_snapshot(&spec, fleet));
    issues.extend(domain_protection::admit::check_app_in_fleet(
        &spec, fleet, &facts,
    ));
    issues.extend(crate::joiner::check(cluster, &wanted.agent_settings));
    let unit = Unit::App(spec.name.clone());
    issues.extend(
        Box::pin(lifecycle::prepare(
            cluster,
            &unit,
            &mut spec.protection,
            &wanted.backup_secrets,
            (&snapshot, &facts),
        ))
        .await?,
    );
    refuse(&spec, issues)?;
    let resolved = secret::resolve(&spec, &wanted.secrets, predecessor);
    if let (None, Some(predecessor)) = (&spec.image.digest, predecessor)
        && let Some(digest) = before.auto_digest(&spec).or_else(|| {
            entry::previous_digest(Some(predecessor.spec), &before.rollout_record, &spec)
        })
    {
        spec.image.digest = Some(image::renew(cluster, &spec, digest).await?);
    }
    let mut spec = retry_transient(|| image::pin(cluster, spec.clone())).await?;
    image::check_login(cluster, &spec, &before).await?;
    spec.image.process_model = process_model::for_apply(&spec, &before);
    spec.image.has_launcher = image::launcher::choose(cluster, &spec, &before, listing).await?;
    let workloads = index::configs_of_app(&spec.name, &listing.instances);
    let choice = home::earlier_choice(live_spec(fleet, &spec.name), &workloads, wanted.is_new);
    spec.image.config = image_config(cluster, &spec, &before, choice).await?;
    spec.image.passes_home = home::choose(&spec.image, choice);
    let last_good = before.last_good().filter(|_| !wanted.is_new);
    spec.imply_check(!wanted.declaration["health"]["check"].is_null(), last_good);
    if spec.health.is_implied || spec.health.is_time_declared {
        match Box::pin(agents::wait_for_upgrade(
            cluster,
            &unit,
            HEALTH_FLAGS,
            &snapshot,
        ))
        .await
        {
            // The health check is only implied, not declared. If the agents are too old for it, drop it instead of
            // failing.
            Err(Error::Preflight { .. }) if !spec.health.is_time_declared => {
                spec.health = spec.health.declared()
            }
            waited => drop(waited?),
        }
    }
    let seen = Box::new(snapshot.app(&spec.name));
    let mut issues = retry_transient(|| {
        let state = (&before.rollout_record, &seen.edits);
        preflight::check(cluster, &spec, Noun::App, state, &facts, listing)
    })
    .await?;
    for check in [
        file::check_secrets,
        domain_spec::app::share::password::check,
    ] {
        issues.extend(check(
            &spec,
            resolved.secrets().unwrap_or(&Secrets::default()),
        ));
    }
    issues.extend(image_volumes::check(&spec, last_good, &facts));
    issues.extend(upgrade::check_image(&spec, fleet));
    if let Some(good) = last_good {
        issues.extend(root_disk::check_change(&spec, good, &seen));
    }
    let mut relocations = Relocations::new();
    if !wanted.is_new && issues.is_empty() {
        (relocations, issues) = Box::pin(moves::relocations(cluster, &spec, fleet)).await?;
    }
    refuse(&spec, issues)?;
    let on_loss = retry_transient(|| lifecycle::on_loss(cluster, fleet, &spec.name)).await?;
    let edited = seen.into_marks();
    // Don't leave the rollout to the agent if workloads were edited: it would begin before they are marked as outdated.
    let is_for_agent = !wanted.waits
        && edited.is_empty()
        && can_leave_to_agent(cluster, &snapshot, &spec)
        && on_loss == OnLoss::Refuse;
    Ok(Prepared {
        edited,
        is_for_agent,
        on_loss,
        relocations,
        bridge: bridge.map(|config| (config, snapshot.listing.members.clone())),
        fleet: snapshot.fleet,
        before,
        spec,
        resolved,
        revision,
    })
}

/// Waits until the agents are new enough to read the revision, and then reads the cluster. Also returns the config of a
/// new bridge for the app.
async fn read(
    cluster: &Cluster,
    wanted: &ApplyRequest,
) -> Result<(Snapshot, Arc<Facts>, Option<BridgeConfig>), Error> {
    let unit = Unit::App(wanted.spec.name.clone());
    let mut offline = RetryBudget::default();
    loop {
        let (snapshot, facts) =
            retry_transient(|| try_join(read_basic(cluster), facts::read(cluster))).await?;
        // Publishing the agent app is what upgrades the agents.
        if wanted.spec.r#type != AppType::Agent
            && agents::wait_for_upgrade(cluster, &unit, needed_by(&wanted.spec), &snapshot).await?
        {
            continue;
        }
        let is_isolated = snapshot.fleet.is_isolated(wanted.spec.stack.as_deref());
        let spec = wanted.spec.clone().with_isolation(is_isolated);
        let mut config = None;
        // Imported instances stay on their bridge.
        if wanted.imported.is_empty() && spec.gains_address(live_spec(&snapshot.fleet, &spec.name))
        {
            // Retry for a while if a member is offline. The choice of bridge is permanent, and a single late heartbeat
            // makes Incus list a member as offline.
            if bridge::is_blocked(&snapshot.listing) && !offline.is_exhausted() {
                sleep(PROBE_INTERVAL).await;
                continue;
            }
            config =
                retry_transient(|| bridge::own_config(cluster, &spec, &facts, &snapshot.listing))
                    .await?;
        }
        return Ok((snapshot, facts, config));
    }
}

/// Returns the published spec of an app that is not destroyed.
fn live_spec<'a>(fleet: &'a Fleet, app: &str) -> Option<&'a AppSpec> {
    fleet
        .apps
        .get(app)
        .filter(|record| !record.is_destroyed())?
        .spec()
}

/// Returns the configuration of an OCI image. Reads the registry only if no earlier revision has stored it.
async fn image_config(
    cluster: &Cluster,
    spec: &AppSpec,
    before: &AppRecord,
    passes_home: Option<bool>,
) -> Result<Option<ImageConfig>, Error> {
    let Some(digest) = &spec.image.digest else {
        return Ok(None);
    };
    let earlier = [before.pending(), before.spec(), before.last_good()]
        .into_iter()
        .flatten();
    let mut same = earlier.filter(|earlier| earlier.image.digest.as_ref() == Some(digest));
    let recorded = same.find_map(|earlier| earlier.image.config.clone());
    let lacks_home = passes_home != Some(false) && recorded.iter().any(ImageConfig::lacks_home);
    let recorded = recorded.filter(|_| !lacks_home);
    // Without the image's configuration, the app's `$HOME` would change.
    let has_home = passes_home == Some(true)
        && (lacks_home
            || before
                .spec()
                .is_some_and(|one| one.image.passed_home().is_some()));
    let is_enough = |config: &ImageConfig| {
        config.is_complete() || spec.image.process_model == ProcessModel::Incus
    };
    if recorded.as_ref().is_some_and(is_enough) {
        return Ok(recorded);
    }
    let is_optional = match recorded {
        Some(_) => spec.health.check != Check::Image {},
        None => !spec.needs_image_config() && !has_home,
    };
    match image::config(cluster, spec, digest).await {
        // Only warn if the registry can't be read, because the cluster may already have the image.
        Err(error) if is_optional => {
            tracing::warn!("{}", error.describe());
            Ok(recorded)
        }
        config => config,
    }
}

/// Whether an agent can run the rollout. Only the provider can roll out the agent app, because only the provider has
/// the agent's image. Only the provider can roll out an imported app, because agents don't adopt instances.
pub(super) fn can_leave_to_agent(cluster: &Cluster, snapshot: &Snapshot, spec: &AppSpec) -> bool {
    spec.r#type != AppType::Agent
        && spec.adopts.is_empty()
        && snapshot.fleet.hold(&spec.name, snapshot.at).is_none()
        && matches!(snapshot.acting(&cluster.project), Some(Ok(_)))
}

/// Returns the provider settings that an agent needs to take over a rollout from this process.
pub(super) fn resume_info(cluster: &Cluster, fleet: &Fleet) -> ResumeInfo {
    let agent = fleet.agent().and_then(|(_, record)| record.entry.as_ref());
    ResumeInfo {
        run: Some(cluster.run_id.clone()),
        agent: agent.map(|entry| entry.owner.clone()),
        storage_pool: cluster.storage_pool().to_owned(),
        shared_pool: cluster.shared_pool.clone(),
        ..ResumeInfo::default()
    }
}

/// Returns the specs of all apps that are not destroyed.
fn published(fleet: &Fleet) -> impl Iterator<Item = &AppSpec> {
    let entries = fleet.apps.values().filter_map(|app| app.entry.as_ref());
    let present = entries.filter(|entry| entry.deleted.is_none());
    present.filter_map(|entry| entry.spec.as_ref())
}

fn refuse(spec: &AppSpec, issues: Vec<domain_spec::value::issue::Issue>) -> Result<(), Error> {
    if issues.is_empty() {
        return Ok(());
    }
    let app = spec.name.clone();
    Err(Error::Preflight { app, issues })
}

/// Returns the spec and the stored secrets of the last apply.
fn predecessor(record: &AppRecord) -> Option<PreviousRevision<'_>> {
    let spec = record.pending().or(record.spec())?;
    Some(PreviousRevision {
        spec,
        secrets: record.secrets_of(spec),
    })
}
