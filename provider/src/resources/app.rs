//! The `homelab_app` resource. Delegates refreshes, plans, changes and imports to its submodules.
//! The rollout decisions are in the domain crate.

mod addresses;
mod before_plan;
mod change;
mod created_first;
pub(super) mod defaults;
pub(super) mod disk_image;
mod import;
pub(super) mod model;
mod plan;
pub(super) mod planned;
mod private;
mod refresh;
pub(super) mod root_disk;
pub(super) mod schema;
mod state;
mod successor;
mod takeover;

use std::mem;
use std::sync::Arc;

use async_trait::async_trait;
use domain_fleet::unit::Unit;
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest, Imported,
    Plan, ReadRequest, ReadState, Resource, Schema, UpdateRequest, Value,
};

use super::deposed::Deposed;
use super::unfinished::Unfinished;
use super::warnings::{
    agent, creates, data_checks, first_plan, first_stop, guest, image_home, interruptions,
    networking, peers, plan_checks, protection, reachability, refusals, service, stack, standby,
};
use crate::resources::private_state::cluster_in_fields;
use crate::session::{NoCluster, Session};
use crate::{diagnose, strict};

pub(crate) struct App {
    session: Arc<Session>,
    services: service::ServiceCheck,
    planned: planned::PlannedApps,
    deposed: Deposed,
    unfinished: Unfinished,
    changes: takeover::Changes,
    reachability: reachability::Reachability,
}

impl App {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self {
            session: Arc::clone(&session),
            services: service::ServiceCheck::default(),
            planned: planned::PlannedApps::default(),
            deposed: Deposed::default(),
            unfinished: Unfinished::default(),
            changes: takeover::Changes::new(session),
            reachability: reachability::Reachability::default(),
        }
    }
}

#[async_trait]
impl Resource for App {
    fn schema(&self) -> Schema {
        schema::schema()
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        let config = &defaults::fill(config, &Value::Null);
        diagnostics.extend(defaults::check(config));
        let declared = model::declared(config);
        let mut issues = declared.check();
        issues.extend(domain_protection::admit::check_declared(&declared));
        diagnostics.extend(diagnose::issues(&issues));
        diagnostics.extend(diagnose::warnings(&declared.unsplit_commands()));
    }

    async fn before_plan(&self, config: &Value, prior: &Value, private: &mut Vec<u8>) {
        if config.is_null() && self.session.strict.is_on() {
            let unit = Unit::App(change::name_of(prior));
            let is_refreshed = self.session.in_state.has(&unit);
            self.planned.wait_for_successor(prior, is_refreshed).await;
        }
        if let Some(mut seen) = private::Private::read(private).filter(|_| !prior.is_null()) {
            let config = &defaults::fill(config, prior);
            before_plan::complete(&self.session, config, prior, &mut seen).await;
            *private = seen.write();
        }
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        let config = &defaults::fill(plan.config, plan.prior);
        let mut filled = Plan {
            config,
            prior: plan.prior,
            planned: mem::replace(&mut plan.planned, Value::Null),
            private: mem::take(&mut plan.private),
            requires_replace: Vec::new(),
            diagnostics: Diagnostics::new(),
        };
        for name in defaults::ATTRIBUTES {
            filled.set(name, config.attr(name).clone());
        }
        self.plan_filled(&mut filled);
        (plan.planned, plan.private) = (filled.planned, filled.private);
        plan.requires_replace.extend(filled.requires_replace);
        plan.diagnostics.extend(filled.diagnostics);
        successor::refuse_rename(&self.session, &self.planned, plan);
        created_first::check(&self.session, &self.planned, plan);
    }

    async fn check_destroy(&self, prior: &Value, _call: &Call) -> Diagnostics {
        let mut found = peers::check_destroy(&self.session, &self.planned, prior).await;
        found.extend(agent::check_destroy(&self.session, prior).await);
        let heir = self.planned.heir_of(prior);
        successor::announce_image(&self.session, prior, heir.as_ref(), found).await
    }

    async fn check_unchanged(&self, config: &Value, prior: &Value, _call: &Call) -> Diagnostics {
        let config = &defaults::fill(config, prior);
        let mut found = image_home::of_app(&self.session, config).await;
        found.extend(networking::check_unchanged(&self.session, config).await);
        found.extend(strict::consent::leftover_warning(config));
        found
    }

    async fn check_plan(&self, config: &Value, prior: &Value, call: &Call) -> Diagnostics {
        let config = &defaults::fill(config, prior);
        let spec = model::declared(config).spec().ok();
        let of_new_app = async {
            if prior.is_null() {
                let (mut found, missed, existing, tainted) = tokio::join!(
                    first_plan::check(&self.session, spec.as_ref()),
                    first_stop::check(&self.session, config),
                    creates::check(&self.session, Unit::App, config),
                    created_first::check_tainted(&self.session, config)
                );
                found.extend(missed.into_iter().chain(existing).chain(tainted));
                found
            } else {
                Diagnostics::new()
            }
        };
        let of_service = self
            .services
            .run(&self.session, &self.planned, config, prior);
        let of_bridge = self
            .reachability
            .check_plan(&self.session, &self.planned, config, prior);
        let of_change = plan_checks::check(&self.session, spec.as_ref(), config, prior);
        let of_stack = stack::check(&self.session, config);
        let of_data = protection::check_app_plan(
            &self.session,
            spec.as_ref(),
            model::declared(prior).spec().ok(),
        );
        let of_volumes = async {
            let found = data_checks::check(&self.session, spec.as_ref(), config, prior).await;
            if self.session.first_plan.has_ended() {
                return found;
            }
            strict::announce(
                found,
                refusals::of_volumes(&self.session, config, prior).await,
            )
        };
        let of_standby = async {
            let mut found = standby::warnings(&self.session, Unit::App, config, prior).await;
            if let Some(spec) = &spec {
                let planned = self.planned.in_stack_of(spec);
                found.extend(standby::check_app(&self.session, spec, &planned).await);
            }
            found
        };
        let of_move = async {
            let name = prior.attr("name").as_str().map(str::to_owned);
            let members = [prior, config].map(|object| object.attr("placement").attr("member"));
            let unit = name.map(Unit::App);
            Diagnostics::from_iter(interruptions::of_move(&self.session, unit, members).await)
        };
        let of_networks = Box::pin(networking::check_plan(&self.session, config, prior));
        let of_peers = Box::pin(peers::check(&self.session, &self.planned, config, prior));
        let of_guest = guest::check_plan(&self.session, spec.as_ref(), config, prior);
        let all = async {
            <[Diagnostics; 11]>::from(tokio::join!(
                of_new_app,
                of_service,
                of_bridge,
                of_change,
                of_stack,
                of_data,
                of_volumes,
                of_standby,
                of_move,
                of_networks,
                of_peers
            ))
        };
        let is_replaced = !prior.is_null()
            && ["name", "type"]
                .iter()
                .any(|name| config.attr(name) != prior.attr(name));
        let all = async {
            let found = all.await.into_iter().flatten().chain(of_guest).collect();
            successor::announce_image(&self.session, prior, is_replaced.then_some(config), found)
                .await
        };
        tokio::select! {
            all = Box::pin(all) => all,
            () = call.until_stopped() => Diagnostics::new(),
        }
    }

    async fn create(&self, request: CreateRequest, call: &Call) -> Applied {
        let name = change::name_of(&request.planned);
        let created = self.check_and_create(request, call).await;
        self.unfinished.complete(&name, created)
    }

    async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
        self.session.in_state.add(Unit::App, &request.current);
        self.refresh(request).await
    }

    async fn update(&self, mut request: UpdateRequest, call: &Call) -> Applied {
        request.config = defaults::fill(&request.config, &request.prior);
        // If `revision` is known in the plan, the update (of `timeouts`, say) changes nothing in the cluster.
        if !request.planned.attr("revision").is_unknown() {
            let state = state::fill_unknown(&request.planned, &request.prior);
            return Applied::new(state).private(request.private);
        }
        let kept = cluster_in_fields(&request.private);
        match self.session.cluster_to_write(kept).await {
            Ok(cluster) => {
                let digest = request.planned.attr("image_digest");
                let refusals =
                    refusals::of_apply(&self.session, &request.config, &request.prior, digest)
                        .await;
                if refusals.has_errors() {
                    return strict::refused(request.prior, request.private, refusals);
                }
                let prior = request.prior.clone();
                let mut applied = change::update(&self.changes, &cluster, request, call).await;
                let warnings = self.reachability.check_applied(
                    &self.session,
                    &cluster,
                    &prior,
                    &applied,
                    call,
                );
                let warnings = warnings.await;
                applied.diagnostics.extend(warnings);
                guest::check_applied(&cluster, &mut applied, call).await;
                applied
            }
            Err(diagnostic) => Applied::failed(request.prior, diagnostic).private(request.private),
        }
    }

    async fn delete(&self, request: DeleteRequest, call: &Call) -> Applied {
        let kept = cluster_in_fields(&request.private);
        match self.session.cluster_to_write(kept).await {
            Ok(cluster) => {
                let refusals = successor::of_successor(
                    &self.session,
                    &self.planned,
                    &request.prior,
                    &request.private,
                )
                .await;
                if refusals.has_errors() {
                    return strict::refused(request.prior, request.private, refusals);
                }
                change::delete(
                    &self.changes,
                    &self.deposed,
                    &self.unfinished,
                    &cluster,
                    request,
                    call,
                )
                .await
            }
            Err(diagnostic) => Applied::failed(request.prior, diagnostic).private(request.private),
        }
    }

    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        Imported::new(self.import_entry(&request.id).await)
    }
}

impl App {
    /// Plans a configuration that has its defaults.
    fn plan_filled(&self, plan: &mut Plan<'_>) {
        let is_isolated = self.session.stacks.is_isolated(plan.config);
        let moved = self.planned.record(plan, is_isolated == Some(true));
        plan.diagnostics.extend(moved);
        let renamed = self.planned.check_rename(plan);
        self.deposed.record(plan);
        self.session.in_state.add(Unit::App, plan.prior);
        if plan.is_create() {
            self.session.created.add(Unit::App, plan.config);
        }
        plan::plan(plan, is_isolated);
        successor::note_successor(&self.session, &self.planned, plan);
        successor::note_rename(&self.session, plan, renamed);
        if plan.attr_changed("image") {
            plan.diagnostics
                .extend(diagnose::plain_http(plan.config.attr("image")));
        }
        plan.diagnostics
            .extend(self.session.stacks.add_app(plan.config));
        plan.diagnostics
            .extend(self.session.stacks.check_replacement(plan.prior));
        plan.diagnostics.extend(
            self.session
                .networks
                .add_app(plan.config, model::declared(plan.config).peer()),
        );
    }

    async fn check_and_create(&self, mut request: CreateRequest, call: &Call) -> Applied {
        request.config = defaults::fill(&request.config, &Value::Null);
        match self.session.cluster_to_write(None).await {
            Ok(cluster) => {
                let mut refusals = refusals::of_apply(
                    &self.session,
                    &request.config,
                    &Value::Null,
                    &Value::Unknown,
                )
                .await;
                refusals.extend(
                    self.planned
                        .check_successor(&request.config)
                        .map(successor::of_renamed_resource),
                );
                refusals.extend(
                    Box::pin(successor::of_missing_image(&self.session, &request.config)).await,
                );
                if refusals.has_errors() {
                    return strict::refused(Value::Null, Vec::new(), refusals);
                }
                let mut applied = change::create(&self.changes, &cluster, request, call).await;
                let warnings = self.reachability.check_applied(
                    &self.session,
                    &cluster,
                    &Value::Null,
                    &applied,
                    call,
                );
                let warnings = warnings.await;
                applied.diagnostics.extend(warnings);
                guest::check_applied(&cluster, &mut applied, call).await;
                // A refresh usually reports the certificate warnings. No refresh precedes a create, so add them here.
                applied.diagnostics.extend(self.session.notices(&cluster));
                applied
            }
            Err(diagnostic) => Applied::failed(Value::Null, diagnostic),
        }
    }

    /// Returns the state for an import ID.
    async fn import_entry(&self, id: &str) -> Result<Value, Diagnostic> {
        let cluster = self.session.cluster().map_err(NoCluster::diagnostic)?;
        let snapshot = self.session.look(&cluster).await;
        let snapshot = snapshot.map_err(|error| diagnose::app("Importing", id, &error))?;
        import::imported_state(id, &cluster, &snapshot)
    }
}

#[cfg(test)]
mod tests;
