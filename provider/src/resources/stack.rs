//! The `homelab_stack` resource: a group of apps on one member, and the volumes that they share.

mod change;
mod model;
mod plan;
mod schema;

use std::sync::Arc;

use async_trait::async_trait;
use domain_fleet::store::Fleet;
use domain_fleet::store::entry::Entry;
use domain_fleet::unit::Unit;
use domain_protection::lost;
use domain_spec::app::declared::SpecError;
use domain_spec::stack::StackSpec;
use domain_spec::value::issue::Issue;
use domain_workloads::stack::admit;
use reconcile::cluster::Cluster;
use reconcile::snapshot::Snapshot;
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest, Imported,
    Plan, ReadRequest, ReadState, Resource, Schema, Severity, UpdateRequest, Value,
};

use super::deposed::Deposed;
use super::import::last_apply;
use super::unfinished::Unfinished;
use super::warnings::{self, creates, interruptions, lost_volumes, protection, standby};
use crate::session::Session;
use crate::{diagnose, strict};
use model::{Private, RefreshedStack, name_of};

pub(crate) struct Stack {
    session: Arc<Session>,
    deposed: Deposed,
    unfinished: Unfinished,
}

impl Stack {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self {
            session,
            deposed: Deposed::default(),
            unfinished: Unfinished::default(),
        }
    }

    async fn import_entry(&self, name: &str) -> Result<Value, Diagnostic> {
        let find = |fleet: &Fleet| fleet.stack(name).cloned();
        let (entry, applied) =
            last_apply(&self.session, "Stack", name, diagnose::stack::failed, find).await?;
        Ok(model::imported(&applied.declaration.parse(), &entry.owner))
    }
}

#[async_trait]
impl Resource for Stack {
    fn schema(&self) -> Schema {
        schema::schema()
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        if let Err(SpecError::Refused(issues)) = model::declared(config).spec() {
            diagnostics.extend(diagnose::issues(&issues));
        }
    }

    async fn before_plan(&self, config: &Value, prior: &Value, private: &mut Vec<u8>) {
        let mut kept = Private::read(private);
        if kept.seen.is_none()
            && plan::is_edited(config, prior)
            && let Ok(cluster) = self.session.expected_cluster(kept.cluster())
            && let Ok(snapshot) = self.session.look(&cluster).await
            && let Some(entry) = snapshot.fleet.stack(name_of(prior))
        {
            kept.seen = refreshed(&cluster, &snapshot, name_of(prior), entry).ok();
            *private = kept.write();
        }
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        let unit = Unit::Stack(name_of(plan.config).to_owned());
        let is_replaced = plan.is_create() && self.session.in_state.has(&unit);
        self.session
            .stacks
            .add_stack(model::declared(plan.config), is_replaced);
        self.deposed.record(plan);
        self.session.in_state.add(Unit::Stack, plan.prior);
        plan::plan(plan);
    }

    async fn check_unchanged(&self, config: &Value, _prior: &Value, _call: &Call) -> Diagnostics {
        Diagnostics::from_iter(strict::consent::leftover_warning(config))
    }

    async fn check_plan(&self, config: &Value, prior: &Value, _call: &Call) -> Diagnostics {
        let before = model::declared(prior).spec().ok();
        let mut warnings = Vec::new();
        let is_renamed = config
            .attr("name")
            .as_str()
            .is_some_and(|name| name != name_of(prior));
        if let Some(before) = before
            .as_ref()
            .filter(|before| is_renamed || !before.volumes.is_empty())
            && let Some((_, look)) = warnings::look(&self.session).await
        {
            warnings = lost::warnings(
                &look.fleet,
                &Unit::Stack(before.name.clone()),
                None,
                &look.stored_volumes,
            );
            warnings
                .extend(admit::rename_warning(&before.name, &look.fleet).filter(|_| is_renamed));
        }
        let mut diagnostics = match model::declared(config).spec() {
            Ok(spec) if before.is_none_or(|before| before.protection != spec.protection) => {
                let pools = spec
                    .volumes
                    .values()
                    .map(|volume| volume.pool.clone())
                    .collect();
                protection::check_plan(
                    &self.session,
                    &Unit::Stack(spec.name.clone()),
                    &spec.protection,
                    pools,
                )
                .await
            }
            _ => Diagnostics::new(),
        };
        if let Ok(spec) = model::declared(config).spec() {
            diagnostics.extend(standby::check_stack(&self.session, &spec).await);
        }
        diagnostics.extend(standby::warnings(&self.session, Unit::Stack, config, prior).await);
        let unit = prior
            .attr("name")
            .as_str()
            .map(str::to_owned)
            .map(Unit::Stack);
        let members = [prior.attr("member"), config.attr("member")];
        diagnostics.extend(interruptions::of_move(&self.session, unit, members).await);
        diagnostics.extend(diagnose::warnings(&warnings));
        if prior.is_null() {
            diagnostics.extend(creates::check(&self.session, Unit::Stack, config).await);
        }
        if self.session.first_plan.has_ended() {
            return diagnostics;
        }
        strict::announce(
            diagnostics,
            lost_volumes::refusals(&self.session, Unit::Stack, config, prior).await,
        )
    }

    async fn create(&self, request: CreateRequest, call: &Call) -> Applied {
        let name = name_of(&request.planned).to_owned();
        let created = match self.session.cluster_to_write(None).await {
            Ok(cluster) => {
                let mut applied = change::create(&cluster, request, call).await;
                applied.diagnostics.extend(self.session.notices(&cluster));
                applied
            }
            Err(diagnostic) => Applied::failed(Value::Null, diagnostic),
        };
        self.unfinished.complete(&name, created)
    }

    async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
        self.session.in_state.add(Unit::Stack, &request.current);
        let mut read = ReadState::from(request);
        let kept = Private::read(&read.private).cluster();
        if let Some(cluster) = self.session.cluster_to_read(kept, &mut read) {
            match self.session.look(&cluster).await {
                Ok(snapshot) => observe(&cluster, &snapshot, &mut read),
                Err(error) => {
                    let failed = diagnose::stack::failed("Reading", name_of(&read.state), &error);
                    read.diagnostics.push(failed);
                }
            }
            read.diagnostics.extend(self.session.notices(&cluster));
        }
        read
    }

    async fn update(&self, request: UpdateRequest, call: &Call) -> Applied {
        // If the planned `revision` is known, only the OpenTofu state changes, so send no request to Incus.
        if !request.planned.attr("revision").is_unknown() {
            let private = Private::on(Private::read(&request.private).cluster());
            return Applied::new(request.planned).private(private.write());
        }
        let kept = Private::read(&request.private).cluster();
        match self.session.cluster_to_write(kept).await {
            Ok(cluster) => {
                let refusals = lost_volumes::refusals(
                    &self.session,
                    Unit::Stack,
                    &request.config,
                    &request.prior,
                )
                .await;
                if refusals.has_errors() {
                    return strict::refused(request.prior, request.private, refusals);
                }
                change::update(&cluster, request, call).await
            }
            Err(diagnostic) => Applied::failed(request.prior, diagnostic).private(request.private),
        }
    }

    async fn delete(&self, request: DeleteRequest, call: &Call) -> Applied {
        let kept = Private::read(&request.private).cluster();
        match self.session.cluster_to_write(kept).await {
            Ok(cluster) => {
                change::delete(&self.deposed, &self.unfinished, &cluster, request, call).await
            }
            Err(diagnostic) => Applied::failed(request.prior, diagnostic).private(request.private),
        }
    }

    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        Imported::new(self.import_entry(&request.id).await)
    }
}

/// Refreshes the computed attributes from the snapshot. Configured attributes stay unchanged.
fn observe(cluster: &Cluster, snapshot: &Snapshot, read: &mut ReadState) {
    let name = &name_of(&read.state).to_owned();
    let Some(entry) = snapshot.fleet.stacks.get(name) else {
        if cluster.client.is_ambiguous() {
            return read.diagnostics.push(diagnose::stack::not_found(name));
        }
        read.state = Value::Null;
        return;
    };
    let is_own = read.state.attr("owner").as_str() == Some(&entry.owner);
    // Keep a deleted stack in the state if an interrupted destroy left volumes that it should have deleted.
    let has_rest =
        is_own && model::deletes_volumes(&read.state) && !snapshot.stack(name).volumes.is_empty();
    if entry.deleted.is_some() && !has_rest {
        read.state = Value::Null;
        return;
    }
    if !is_own {
        return read.diagnostics.push(diagnose::stack::other_owner(name));
    }
    let seen = match refreshed(cluster, snapshot, name, entry) {
        Ok(seen) => seen,
        Err(issue) => {
            // If a newer provider wrote the stack's entry, warn instead of failing, so that the plan can continue.
            let severity = entry
                .unread
                .as_ref()
                .map_or(Severity::Error, |_| Severity::Warning);
            let told = diagnose::issues(&[issue]).into_iter();
            return read
                .diagnostics
                .extend(told.map(|one| Diagnostic { severity, ..one }));
        }
    };
    let spec = &seen.published;
    // A standalone server has no members, so the state keeps the `member` that the user wrote.
    if spec.member.is_some() {
        read.state.set_attr(
            "member",
            Value::from(spec.moved_from.as_deref().or(spec.member.as_deref())),
        );
    }
    read.state.set_attr("revision", entry.revision);
    // OpenTofu reports each change of the private state as drift, and `seen` changes with the stack's apps.
    let private = Private {
        seen: Some(seen).filter(|seen| !plan::is_at_rest(&read.state, seen)),
        ..Private::on(snapshot.cluster.clone())
    };
    read.private = private.write();
}

fn refreshed(
    cluster: &Cluster,
    snapshot: &Snapshot,
    name: &str,
    entry: &Entry<StackSpec>,
) -> Result<RefreshedStack, Issue> {
    Ok(RefreshedStack {
        published: admit::check_entry(name, entry, &cluster.project)?.clone(),
        is_applied: entry.is_idle(),
        observed: snapshot.stack(name),
    })
}
