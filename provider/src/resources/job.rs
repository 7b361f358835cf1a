//! The `homelab_job` resource: a container that runs to its end, or a command in an app.

mod change;
pub(super) mod model;
mod plan;
mod schema;

use std::sync::Arc;

use async_trait::async_trait;
use domain_automation::job::admit::{self, Applier};
use domain_fleet::store::Fleet;
use domain_spec::app::declared::SpecError;
use domain_spec::job::Schedule;
use reconcile::cluster::Cluster;
use reconcile::snapshot::Snapshot;
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest, Imported,
    Plan, ReadRequest, ReadState, Resource, Schema, Severity, UpdateRequest, Value,
};

use super::import::last_apply;
use super::warnings::{image_home, networking, stack, standby};
use crate::diagnose;
use crate::session::Session;
use model::{Private, name_of};

pub(crate) struct Job {
    session: Arc<Session>,
}

impl Job {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self { session }
    }

    async fn import_entry(&self, name: &str) -> Result<Value, Diagnostic> {
        let find = |fleet: &Fleet| fleet.jobs.get(name)?.live_entry().cloned();
        let (entry, applied) =
            last_apply(&self.session, "Job", name, diagnose::job::failed, find).await?;
        let mut state =
            crate::given::from_declaration(&schema::schema(), &applied.declaration.parse());
        model::set_outputs(&mut state, &entry);
        state.set_attr("revision", applied.revision);
        Ok(state)
    }
}

#[async_trait]
impl Resource for Job {
    fn schema(&self) -> Schema {
        schema::schema()
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        let config = &model::with_defaults(config, &Value::Null);
        if let Err(SpecError::Refused(issues)) = model::declared(config).spec() {
            diagnostics.extend(diagnose::issues(&issues));
        }
        let cron = config.attr("schedule").as_str();
        let checks = [Schedule::warning, Schedule::every_minute_warning];
        let doubts = Vec::from_iter(checks.iter().filter_map(|check| check(cron?)));
        diagnostics.extend(diagnose::warnings(&doubts));
        diagnostics.extend(plan::short_timeouts(config));
    }

    /// A job that loses its schedule runs in the apply, unless a scheduled run has succeeded.
    async fn before_plan(&self, config: &Value, prior: &Value, private: &mut Vec<u8>) {
        let mut kept = Private::read(private);
        if !config.is_null()
            && config.attr("schedule").is_null()
            && !prior.attr("schedule").is_null()
            && let Ok(cluster) = self.session.expected_cluster(kept.cluster())
            && let Ok(fleet) = reconcile::store::read_fleet(&cluster).await
            && let Some(job) = fleet.jobs.get(name_of(prior))
        {
            kept.succeeded = Private::of(None, job).succeeded;
            *private = kept.write();
        }
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        plan::plan(plan);
        if plan.attr_changed("image") {
            plan.diagnostics
                .extend(diagnose::plain_http(plan.config.attr("image")));
        }
        plan.diagnostics
            .extend(self.session.stacks.add_app(plan.config));
    }

    async fn check_plan(&self, config: &Value, prior: &Value, _call: &Call) -> Diagnostics {
        let mut found = networking::check_plan(&self.session, config, prior).await;
        found.extend(stack::check(&self.session, config).await);
        let spec = model::declared(&model::with_defaults(config, prior))
            .spec()
            .ok();
        if let Some(container) = spec.as_ref().and_then(|spec| spec.container()) {
            found.extend(standby::check_app(&self.session, container, &[]).await);
            if !prior.is_null() {
                found.extend(image_home::of_job(&self.session, container, config).await);
            }
        }
        found
    }

    async fn create(&self, request: CreateRequest, call: &Call) -> Applied {
        match self.session.cluster_to_write(None).await {
            Ok(cluster) => {
                let mut applied = change::create(&cluster, request, call).await;
                applied.diagnostics.extend(self.session.notices(&cluster));
                applied
            }
            Err(diagnostic) => Applied::failed(Value::Null, diagnostic),
        }
    }

    async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
        let mut read = ReadState::from(request);
        let kept = Private::read(&read.private).cluster();
        if let Some(cluster) = self.session.cluster_to_read(kept, &mut read) {
            match self.session.look(&cluster).await {
                Ok(snapshot) => observe(&cluster, &snapshot, &mut read),
                Err(error) => {
                    let failed = diagnose::job::failed("Reading", name_of(&read.state), &error);
                    read.diagnostics.push(failed);
                }
            }
            read.diagnostics.extend(self.session.notices(&cluster));
        }
        read
    }

    async fn update(&self, request: UpdateRequest, call: &Call) -> Applied {
        // If the planned `revision` is known, only the OpenTofu state changes.
        if !request.planned.attr("revision").is_unknown() {
            return Applied::new(request.planned).private(request.private);
        }
        let kept = Private::read(&request.private).cluster();
        match self.session.cluster_to_write(kept).await {
            Ok(cluster) => change::update(&cluster, request, call).await,
            Err(diagnostic) => Applied::failed(request.prior, diagnostic).private(request.private),
        }
    }

    async fn delete(&self, request: DeleteRequest, call: &Call) -> Applied {
        let kept = Private::read(&request.private).cluster();
        match self.session.cluster_to_write(kept).await {
            Ok(cluster) => change::delete(&cluster, request, call).await,
            Err(diagnostic) => Applied::failed(request.prior, diagnostic).private(request.private),
        }
    }

    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        Imported::new(self.import_entry(&request.id).await)
    }
}

/// Notes for the plan whether the cluster has what the state says. Configured attributes stay unchanged.
fn observe(cluster: &Cluster, snapshot: &Snapshot, read: &mut ReadState) {
    let name = &name_of(&read.state).to_owned();
    let Some((job, entry)) = snapshot
        .fleet
        .jobs
        .get(name)
        .and_then(|job| Some((job, job.live_entry()?)))
    else {
        if cluster.client.is_ambiguous() && !snapshot.fleet.jobs.contains_key(name) {
            return read.diagnostics.push(diagnose::job::not_found(name));
        }
        read.state = Value::Null;
        return;
    };
    let owner = read.state.attr("owner").as_str().unwrap_or_default();
    // An interrupted create has replaced this job. The next create takes that one over.
    if entry.owner != owner && entry.created.is_none() {
        read.state = Value::Null;
        return;
    }
    let applier = Applier {
        owner,
        is_new: false,
        project: &cluster.project,
    };
    if let Err(issue) = admit::check_entry(name, job, applier) {
        // A newer release has written the records. The plan can continue with the other resources.
        let is_unread = entry.unread.is_some() || job.unread.is_some();
        let severity = if is_unread {
            Severity::Warning
        } else {
            Severity::Error
        };
        let found = diagnose::issues(&[issue]).into_iter();
        return read
            .diagnostics
            .extend(found.map(|one| Diagnostic { severity, ..one }));
    }
    let is_applied = entry.is_idle() && *read.state.attr("revision") == Value::from(entry.revision);
    let mut private = Private {
        is_outdated: !is_applied,
        ..Private::of(snapshot.cluster.clone(), job)
    };
    // A scheduled run is no drift.
    if !read.state.attr("schedule").is_null() {
        private.succeeded = None;
    }
    read.private = private.write();
}
