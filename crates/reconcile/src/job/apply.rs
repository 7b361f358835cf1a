//! Publishes a job, and runs it if it has no schedule and has changed.

use core::time::Duration;

use domain_automation::job::admit::{self, Applier};
use domain_automation::job::start::Obstacle;
use domain_fleet::job::JobRecord;
use domain_fleet::job::record::{Run, Trigger};
use domain_fleet::store::entry::{Applied, Entry, Executor, Kind, ResumeInfo, RevisionName};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::unit::Unit;
use domain_spec::app::noun::Noun;
use domain_spec::app::oci::home;
use domain_spec::app::secret::{self, Secrets};
use domain_spec::app::{AppSpec, file};
use domain_spec::job::{Action, JobSpec};
use domain_spec::value::moment::Moment;
use domain_workloads::compatibility::{OLDEST_AGENT, needed_by};
use domain_workloads::process_model;
use incus::server;
use serde_json::Value as Json;
use tokio::time::sleep;

use super::follow::{Until, follow};
use super::{JobError, container, start};
use crate::app::agents;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::logs::tail;
use crate::observe::facts;
use crate::snapshot::{self, Snapshot};
use crate::store::{self, AppRecord, Fleet, series};
use crate::{clock, image, preflight, protection, tombstone};

/// The polling interval while the job waits for another operation.
const PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug, Clone)]
pub struct ApplyRequest {
    pub spec: JobSpec,
    pub secrets: Secrets,
    /// The random id of the configuration that owns the job.
    pub owner: String,
    pub is_new: bool,
    /// The resource's attributes as the user wrote them, for an import.
    pub declaration: Json,
}

#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub struct ApplyError {
    #[source]
    pub error: JobError,
    /// The revision that the apply has published before it failed.
    pub published: Option<Entry<JobSpec>>,
}

/// Publishes the job, runs it if needed, and returns the published revision.
#[tracing::instrument(name = "job", level = "error", skip_all, fields(name = %wanted.spec.name))]
pub async fn apply(
    context: &Context,
    wanted: &ApplyRequest,
) -> Result<Entry<JobSpec>, Box<ApplyError>> {
    let mut published = None;
    let applying = Box::pin(publish_and_run(context, wanted, &mut published));
    let result = store::run::with_heartbeat(&context.cluster, applying).await;
    crate::networking::private_network::sweep(context).await;
    result.map_err(|error| Box::new(ApplyError { error, published }))
}

async fn publish_and_run(
    context: &Context,
    wanted: &ApplyRequest,
    published: &mut Option<Entry<JobSpec>>,
) -> Result<Entry<JobSpec>, JobError> {
    let (cluster, name) = (&context.cluster, &wanted.spec.name);
    let (spec, secrets) = Box::pin(prepare(cluster, wanted)).await?;
    let (mut fleet, mut before) = read(cluster, wanted).await?;
    let awaited = before
        .runs
        .current
        .clone()
        .filter(|_| spec.schedule.is_none());
    if awaited.is_some() {
        tracing::info!("waiting for the run that is under way");
        Box::pin(follow(context, name, Until::Ended)).await?;
        (fleet, before) = read(cluster, wanted).await?;
    }
    // If an interrupted apply has started this run, use its result for this apply, even if the run has failed.
    let inherited = before.runs.last.clone().filter(|last| {
        awaited
            .as_ref()
            .is_some_and(|run| run.number == last.number)
            && last.trigger == Trigger::Apply
            && last.hash == spec.hash()
    });
    let is_due = admit::needs_run(&spec, &before, &fleet, wanted.is_new);
    // Defer the run while the job's app or stack still waits for its data, or the job would find no data and no
    // database. The revision stays unapplied, so the next plan includes it again.
    let is_deferred = is_due && fleet.awaits_first_start(&spec);
    let needs_run = is_due && !is_deferred;
    if let Some(unit) = fleet
        .unit_of_job(&spec)
        .filter(|_| needs_run && inherited.is_none())
    {
        Box::pin(protection::upgrade::before_job(context, &unit)).await?;
    }
    if admit::succeeds_other_job(&before, wanted.is_new)
        && before.runs != before.runs.without_results()
    {
        let mut latest = series::latest(&fleet, Kind::Runs, name);
        series::write(context, &mut latest, &before.runs.without_results()).await?;
    }
    let mut entry = next_entry(cluster, wanted, &before, spec.clone());
    store::job::publish(cluster, name, &entry, &secrets).await?;
    *published = Some(entry.clone());
    let _ = tombstone::sweep(cluster, &fleet, (Kind::Job, name), clock::now()).await;
    if needs_run {
        let run = match inherited.filter(|run| !run.outcome().is_some_and(|one| one.is_success())) {
            Some(failed) => failed,
            None => Box::pin(run_when_free(context, name)).await?,
        };
        check_success(cluster, name, &run).await?;
    } else if let Some(container) = spec.container() {
        // Pull the image now, so that a scheduled run doesn't depend on the registry.
        Box::pin(container::pull(&Fence::new(context), container)).await?;
    }
    let applied =
        (!is_deferred).then(|| Applied::new(entry.revision, (&wanted.declaration).into()));
    let created = entry.created.or_else(|| Some(clock::now()));
    let revision = RevisionName {
        kind: Kind::Job,
        name: name.clone(),
        revision: entry.revision,
    };
    retry_transient(|| store::finish(cluster, &revision, applied.as_ref(), created)).await?;
    (entry.applied, entry.created) = (applied.or(entry.applied), created);
    // Ignore a failure, because the next apply sweeps again.
    let _ = image::sweep_after_rollout(cluster).await;
    Ok(entry)
}

/// Reads the job's records, and checks that this configuration may change them.
async fn read(
    cluster: &Cluster,
    wanted: &ApplyRequest,
) -> Result<(std::sync::Arc<Fleet>, JobRecord), JobError> {
    let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
    let before = fleet
        .jobs
        .get(&wanted.spec.name)
        .cloned()
        .unwrap_or_default();
    let applier = Applier {
        owner: &wanted.owner,
        is_new: wanted.is_new,
        project: &cluster.project,
    };
    admit::check_entry(&wanted.spec.name, &before, applier)?;
    Ok((fleet, before))
}

/// Runs all checks, and returns the spec with its image resolved, and its secrets. Changes nothing.
async fn prepare(cluster: &Cluster, wanted: &ApplyRequest) -> Result<(JobSpec, Secrets), JobError> {
    cluster.server().await?;
    let (_, mut before) = read(cluster, wanted).await?;
    let snapshot = retry_transient(|| snapshot::read_basic(cluster)).await?;
    let unit = Unit::App(wanted.spec.name.clone());
    let needed = match &wanted.spec.action {
        Action::Container(container) => needed_by(container),
        _ => OLDEST_AGENT,
    };
    agents::wait_for_upgrade(cluster, &unit, needed, &snapshot).await?;
    // The record of an interrupted create may come from another configuration, so reuse only its image, not its
    // secrets.
    before.secrets.take_if(|_| wanted.is_new);
    let now = retry_transient(|| server_time(cluster)).await?;
    let mut spec = admit::continue_from(wanted.spec.clone(), &before, now);
    let mut issues = admit::check_apps(&spec, &snapshot.fleet);
    let mut secrets = Secrets::default();
    if let (Action::Container(container), true) = (&mut spec.action, issues.is_empty()) {
        let predecessor = admit::predecessor(&before);
        issues = secret::check_new_names(container, &wanted.secrets, predecessor);
        secrets = secret::resolve(container, &wanted.secrets, predecessor)
            .secrets()
            .cloned()
            .unwrap_or_default();
        issues.extend(file::check_secrets(container, &secrets));
        issues.extend(domain_spec::app::share::password::check(
            container, &secrets,
        ));
        let choice =
            predecessor.and_then(|one| home::earlier_choice(Some(one.spec), &[], wanted.is_new));
        **container = resolve_image(cluster, (**container).clone(), choice).await?;
        let (new, listing) = (AppRecord::default(), &snapshot.listing);
        container.image.has_launcher =
            image::launcher::choose(cluster, container, &new, listing).await?;
        issues.extend(Box::pin(check_container(cluster, container, &snapshot)).await?);
    }
    if issues.is_empty() {
        Ok((spec, secrets))
    } else {
        Err(JobError::Refused(issues))
    }
}

/// Returns the cluster's time. The agent compares the start of a schedule with the cluster's clock, and this computer's
/// clock may be wrong.
async fn server_time(cluster: &Cluster) -> Result<Moment, Error> {
    let shown = cluster.client.send(server::time()).await?;
    Ok(shown.map_or_else(clock::now, |time| Moment(time.as_millisecond())))
}

async fn resolve_image(
    cluster: &Cluster,
    spec: AppSpec,
    passes_home: Option<bool>,
) -> Result<AppSpec, Error> {
    let mut spec = retry_transient(|| image::pin(cluster, spec.clone())).await?;
    image::check_login(cluster, &spec, &AppRecord::default()).await?;
    spec.image.process_model = process_model::for_apply(&spec, &AppRecord::default());
    spec.image
        .config
        .take_if(|config| passes_home != Some(false) && config.lacks_home());
    if let (None, Some(digest)) = (&spec.image.config, &spec.image.digest) {
        spec.image.config = image::config(cluster, &spec, digest).await?;
    }
    spec.image.passes_home = home::choose(&spec.image, passes_home);
    Ok(spec)
}

async fn check_container(
    cluster: &Cluster,
    spec: &AppSpec,
    snapshot: &Snapshot,
) -> Result<Vec<domain_spec::value::issue::Issue>, Error> {
    let (facts, rollout_record) = (
        retry_transient(|| facts::read(cluster)).await?,
        RolloutRecord::default(),
    );
    let mut issues = retry_transient(|| {
        preflight::check(
            cluster,
            spec,
            Noun::Job,
            (&rollout_record, preflight::NO_EDITS),
            &facts,
            &snapshot.listing,
        )
    })
    .await?;
    issues.extend(domain_protection::admit::check_app_in_fleet(
        spec,
        &snapshot.fleet,
        &facts,
    ));
    issues.extend(admit::check_project(spec, &facts));
    Ok(issues)
}

fn next_entry(
    cluster: &Cluster,
    wanted: &ApplyRequest,
    before: &JobRecord,
    spec: JobSpec,
) -> Entry<JobSpec> {
    let own = before.live_entry().filter(|_| !wanted.is_new);
    let resume_info = ResumeInfo {
        storage_pool: cluster.storage_pool().to_owned(),
        shared_pool: cluster.shared_pool.clone(),
        logins: cluster.logins.needed_by(spec.container()),
        ..ResumeInfo::default()
    };
    Entry {
        revision: before.revision() + 1,
        spec: Some(spec),
        unread: None,
        owner: wanted.owner.clone(),
        created: own.and_then(|entry| entry.created),
        applied: own.and_then(|entry| entry.applied.clone()),
        executor: Executor::Provider,
        project: Some(cluster.project.clone()),
        deleted: None,
        resume_info: Some(Box::new(resume_info)),
    }
}

/// Waits for other operations, such as a move, and runs the job.
async fn run_when_free(context: &Context, name: &str) -> Result<Run, JobError> {
    loop {
        match start::run_to_end(context, name, Trigger::Apply).await {
            Err(JobError::Blocked {
                obstacle: Obstacle::Busy(reason),
                ..
            }) if !context.deadline.is_expired() => {
                tracing::info!("{reason}");
                sleep(PAUSE).await;
                Box::pin(follow(context, name, Until::Ended)).await?;
            }
            result => return result,
        }
    }
}

async fn check_success(cluster: &Cluster, name: &str, run: &Run) -> Result<(), JobError> {
    let Some(outcome) = run.outcome().filter(|outcome| !outcome.is_success()) else {
        return Ok(());
    };
    let fleet = store::known_fleet(cluster).await?;
    let output = fleet.jobs.get(name).and_then(|job| job.output.as_ref());
    Err(JobError::Failed {
        job: name.to_owned(),
        outcome: outcome.clone(),
        output: output
            .filter(|output| output.run == run.number)
            .map(|output| tail(&output.text))
            .unwrap_or_default(),
    })
}
