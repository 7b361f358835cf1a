//! A rollout brings one app to its published revision: it prepares the image, and then runs passes until it is done.

mod adoption;
pub mod edited_files;
mod end;
pub(crate) mod execute;
pub(crate) mod failed_output;
mod late;
mod pass;
mod permit;
mod pull_note;
mod remove;
pub(crate) mod reservation;
pub mod resume;
pub mod revision;
pub(crate) mod shared_network;
pub(crate) mod stop;
mod unpack;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use domain_fleet::facts::Facts;
use domain_fleet::observation::Observation;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_protection::lost::OnLoss;
use domain_spec::app::device::devices_of_profiles;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, AppType};
use domain_spec::stack::StackSpec;
use domain_workloads::render::{self, AgentScope, RenderContext, forbids_volatile, root_disk};
use domain_workloads::rollout::policy::Scope;
use domain_workloads::rollout::{self, removal};
use domain_workloads::unpack::is_damaged;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};
use incus::instance;
use incus::operation::{self, Progress};

use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::context::Context;
use crate::context::deadline::Deadline;
use crate::context::fence::{AppLease, Fence};
use crate::context::retry::{RetryBudget, retry_transient};
use crate::error::Error;
use crate::image::{self, InUse, PullContext};
use crate::observe::facts;
use crate::store::{self, AppRecord};
use crate::{health, observe, service};

pub(crate) use end::write_status;
use pass::{Goal, Passes};

/// The maximum number of concurrent health checks or address reads.
const CONCURRENT_PROBES: usize = 8;

/// The addresses of workloads, by instance name.
pub type Addresses = BTreeMap<String, Vec<String>>;

/// The rollout of one revision of an app.
pub(crate) struct Rollout<'a> {
    pub(crate) context: &'a Context,
    /// The desired state. Its image has a digest.
    pub(crate) spec: &'a AppSpec,
    pub(crate) stack: Option<StackSpec>,
    /// The revision that declares `spec`.
    pub(crate) revision: u64,
    /// The values of the secrets in `spec`.
    pub(crate) secrets: Secrets,
    /// The current rollout record.
    pub(crate) rollout_record: RolloutRecord,
    /// The sequence number of the rollout record.
    pub(crate) record_number: u64,
    /// The app's stored state when the rollout began.
    pub(crate) found: &'a AppRecord,
    pub(crate) scope: Scope,
    pub(crate) on_loss: OnLoss,
}

/// The inputs that a rollout reads only once, before its first pass.
struct Target {
    facts: Arc<Facts>,
    /// The architecture of the image, if known.
    architecture: Option<String>,
    create: CreateInputs,
}

/// The inputs for creating workloads, besides the spec.
#[derive(Default)]
pub(crate) struct CreateInputs {
    /// The fingerprint of the image in the cluster.
    pub(crate) fingerprint: String,
    /// The fingerprint of the agent image for each member that has a different CPU architecture than the main image.
    pub(crate) member_fingerprints: BTreeMap<String, String>,
    pub(crate) render: RenderContext,
}

/// The result of a successful rollout.
#[derive(Debug)]
pub(crate) struct Converged {
    /// The last observation.
    pub(crate) observation: Observation,
    /// The addresses of each workload, by instance name.
    pub(crate) addresses: Addresses,
    /// The final rollout record.
    pub(crate) rollout_record: RolloutRecord,
    /// The sequence number of the rollout record.
    pub(crate) record_number: u64,
    /// Whether the rollout skipped a replica that the agent was not allowed to change.
    pub(crate) is_partial: bool,
}

impl<'a> Rollout<'a> {
    /// A rollout towards the highest revision in `found`.
    pub(crate) fn new(context: &'a Context, spec: &'a AppSpec, found: &'a AppRecord) -> Self {
        let revision = found.revision();
        Self {
            context,
            spec,
            stack: None,
            revision,
            secrets: Secrets::default(),
            rollout_record: found.current_record(),
            record_number: found.record_number,
            found,
            scope: Scope::Declared,
            on_loss: OnLoss::Refuse,
        }
    }

    /// Adopts imported instances, and then runs passes (observe, decide, record, execute) until the app matches its
    /// spec.
    ///
    /// Each decision is recorded before it is executed. Only one process can write a given record, and the others stop
    /// before their next step.
    ///
    /// # Errors
    /// After a failure, the previous workloads keep serving. After a cancellation or timeout, the next apply continues
    /// from the current state.
    pub(crate) fn converge(mut self) -> BoxFuture<'a, Result<Converged, Error>> {
        Box::pin(async move {
            let result = self.run().await;
            if let Err(error) = &result {
                self.record_failure(error).await;
            }
            result
        })
    }

    async fn run(&mut self) -> Result<Converged, Error> {
        let mut retries = RetryBudget::default();
        while let Err(error) = adoption::run(self).await {
            retries.backoff(error).await?;
        }
        let image = retry_transient(|| self.image()).await?;
        let facts = retry_transient(|| facts::known(self.cluster())).await?;
        let of_members = || image::of_members(self.cluster(), &self.spec.image, &image.fingerprint);
        let create = CreateInputs {
            fingerprint: image.fingerprint.clone(),
            member_fingerprints: retry_transient(of_members).await?,
            render: retry_transient(|| self.render_context(&facts)).await?,
        };
        let target = Target {
            facts,
            architecture: image.architecture.clone(),
            create,
        };
        self.deadline()
            .run_step(Box::pin(self.unpack_image(&target)))
            .await;
        let result = Passes::run(self, Goal::Declared(&target)).await;
        drop(image);
        if let Err(Error::Incus(error)) = &result
            && is_damaged(&error.to_string(), self.found.status.as_ref())
        {
            // Discard the damaged image, so that the next attempt pulls it again.
            self.deadline()
                .run_step(image::discard(
                    self.cluster(),
                    &self.spec.image,
                    &target.create.fingerprint,
                ))
                .await;
        }
        let outcome = result?;
        // Ignore a failure, because the next rollout tries again.
        for editor in domain_workloads::edited_files::spent(&outcome.observation) {
            let _ = Box::pin(crate::workload::delete_and_verify(
                &self.fence(),
                &editor.name,
            ))
            .await;
        }
        if self.scope == Scope::Declared && self.may_have_left_bridge() {
            service::bridge::delete(self.cluster(), &self.spec.name).await;
        }
        if let Some(stack) = self.left_isolated_stack() {
            crate::networking::isolation::delete_bridge(self.cluster(), stack).await;
        }
        // Delete unused images. A failure is ignored, because the next rollout tries again.
        let (_, addresses) = tokio::join!(
            self.deadline()
                .run_step(image::sweep_after_rollout(self.cluster())),
            more_addresses(self.cluster(), &outcome.observation, outcome.addresses)
        );
        Ok(Converged {
            observation: outcome.observation,
            is_partial: outcome.is_partial,
            addresses,
            rollout_record: self.rollout_record.clone(),
            record_number: self.record_number,
        })
    }

    /// Whether the app had a bridge of its own before this revision, and no longer needs it.
    fn may_have_left_bridge(&self) -> bool {
        let before = self
            .found
            .resume_info()
            .and_then(|info| info.last_good.as_ref());
        before.is_some_and(|before| before.has_own_bridge) && !self.spec.has_own_bridge
    }

    /// Returns the app's stack if that was isolated before this revision, and no longer is.
    fn left_isolated_stack(&self) -> Option<&str> {
        let before = self.found.resume_info()?.last_good.as_ref()?;
        let stack = self.stack.as_ref().filter(|stack| !stack.isolated)?;
        (before.is_isolated && !self.spec.is_isolated).then_some(&stack.name)
    }

    async fn render_context(&self, facts: &Facts) -> Result<RenderContext, Error> {
        let of_profiles = devices_of_profiles(self.spec, &facts.profiles);
        let pool = self.cluster().root_pool(self.spec, self.stack.as_ref());
        let project = facts
            .project_config
            .as_ref()
            .filter(|_| self.spec.group().is_some());
        Ok(RenderContext {
            forbids_volatile: project
                .is_some_and(|project| forbids_volatile(project, self.spec.workload.kind)),
            root_disk: root_disk(self.spec, &of_profiles, pool),
            forbids_autostart: self.found.forbids_autostart,
            log_id: domain_workloads::logs::id_of(self.spec, self.found),
            has_agent: self
                .found
                .resume_info()
                .is_some_and(|info| info.agent.is_some()),
            secrets: self.secrets.clone(),
            target: render::Target::new(self.spec, facts),
            stack: self.stack.clone(),
            cards: render::Cards::default(),
            home: AgentScope {
                project: self.cluster().project.clone(),
                fleet_project: self.cluster().fleet_project.clone(),
                storage_pool: self.cluster().storage_pool().to_owned(),
                shared_pool: self.cluster().shared_pool.clone(),
            },
            apis: match self.spec.r#type {
                AppType::Alloy => observe::apis(self.cluster()).await?,
                AppType::GenericStateless | AppType::GenericExclusive | AppType::Agent => {
                    BTreeMap::new()
                }
            },
        })
    }

    /// Returns the image, and pulls it if the cluster lacks it. A failed pull is an error only if a workload has to be
    /// created.
    async fn image(&self) -> Result<InUse, Error> {
        if self.has_used_image().await? {
            return Ok(InUse::default());
        }
        let pull_context = PullContext {
            app: &self.spec.name,
            kind: self.spec.workload.kind,
            deadline: self.deadline(),
        };
        let pulling = Box::pin(image::ensure(
            self.cluster(),
            &self.spec.image,
            &pull_context,
        ));
        let error = match self.with_pull_note(pulling).await {
            Ok(image) => return Ok(image),
            Err(error @ (Error::Stopped { .. } | Error::TimedOut { .. })) => return Err(error),
            Err(error) => error,
        };
        let listing = observe::list(self.cluster()).await?;
        let observation = listing.of_app(&self.spec.name, &self.rollout_record);
        if rollout::has_every_workload(self.spec, &observation) {
            Ok(InUse::default())
        } else {
            Err(error)
        }
    }

    /// Whether the app's kept root disk already exists, so that the app no longer needs its image.
    async fn has_used_image(&self) -> Result<bool, Error> {
        if !self.spec.keeps_root_disk() {
            return Ok(false);
        }
        let volumes = observe::volumes(self.cluster(), &self.spec.name).await?;
        Ok(volumes.iter().any(|one| one.volume == ROOT_DISK))
    }

    /// Returns a fence that blocks changes once another process has written a newer revision or record.
    pub(crate) fn fence(&self) -> Fence<'_> {
        Fence::new(self.context).with_lease(AppLease {
            app: &self.spec.name,
            revision: self.revision,
            record: self.record_number,
        })
    }

    /// Stores the next rollout record. Call this before executing the steps.
    pub(crate) async fn record(&mut self, mut rollout_record: RolloutRecord) -> Result<(), Error> {
        rollout_record.by_agent = self.context.agent().is_some();
        rollout_record
            .failed_attempt
            .take_if(|failed_attempt| failed_attempt.revision != self.revision);
        self.fence().check_role().await?;
        let revision = self.record_number + 1;
        store::record(self.cluster(), &self.spec.name, revision, &rollout_record).await?;
        (self.rollout_record, self.record_number) = (rollout_record, revision);
        Ok(())
    }

    /// Reloads the rollout record after another process, still rolling out an older revision, has written a new record.
    pub(crate) async fn catch_up(&mut self) -> Result<(), Error> {
        let (number, rollout_record) =
            store::catch_up(self.cluster(), &self.spec.name, self.revision).await?;
        (self.record_number, self.rollout_record) = (number, self.found.continued(rollout_record));
        Ok(())
    }

    pub(crate) fn cluster(&self) -> &'a Cluster {
        &self.context.cluster
    }

    pub(crate) fn deadline(&self) -> &'a Deadline {
        &self.context.deadline
    }
}

/// Returns the non-local addresses of each running workload. The list is empty if the workload's state can't be read.
pub async fn addresses(cluster: &Cluster, observation: &Observation) -> Addresses {
    more_addresses(cluster, observation, Addresses::new()).await
}

/// Like [`addresses`], but skips the workloads whose addresses are `known`.
async fn more_addresses(
    cluster: &Cluster,
    observation: &Observation,
    mut known: Addresses,
) -> Addresses {
    let ask = |name: String| async move {
        let nics = observation.nics.get(&name).cloned().unwrap_or_default();
        let state = cluster
            .client
            .send(instance::state(&cluster.project, &name))
            .await;
        (
            name,
            state
                .map(|state| health::addresses(&state, &nics))
                .unwrap_or_default(),
        )
    };
    let names = observation
        .workloads
        .iter()
        .filter(|one| one.status.is_reachable() && !known.contains_key(&one.name));
    let names: Vec<String> = names.map(|workload| workload.name.clone()).collect();
    let asked = stream::iter(names.into_iter().map(ask));
    known.extend(
        asked
            .buffer_unordered(CONCURRENT_PROBES)
            .collect::<Vec<_>>()
            .await,
    );
    known
}

/// Returns the app's instances that an Incus operation is changing. Such an instance may still be unusable: during a
/// create, Incus lists it only after the image download, and rejects requests for it until the image is unpacked.
pub(crate) async fn busy_instances(
    cluster: &Cluster,
    app: &str,
    rollout_record: &RolloutRecord,
) -> Result<BTreeSet<String>, Error> {
    let list = async {
        Ok::<_, Error>(
            cluster
                .client
                .send(operation::list(&cluster.project))
                .await?,
        )
    };
    let operations = cluster
        .shared::<SingleFlight<Vec<operation::Operation>>>()
        .read(list)
        .await?;
    let running = operations
        .iter()
        .filter(|operation| operation.progress() == Progress::Running && !operation.is_session());
    let named = running.flat_map(operation::Operation::instances);
    let is_ours =
        |name: &&str| rollout_record.by_name(name).is_some() || removal::may_be_workload(app, name);
    Ok(named.filter(is_ours).map(str::to_owned).collect())
}
