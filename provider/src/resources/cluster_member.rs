//! The `homelab_cluster_member` resource. Refreshes and imports a member, and delegates planning and changes to its
//! submodules. The membership decisions are in the domain crate.

mod change;
mod lockout;
pub(super) mod model;
mod os;
mod pending;
mod plan;
pub(super) mod private;
mod schema;
mod state;

use std::sync::Arc;

use async_trait::async_trait;
use domain_machines::member::claim;
use domain_machines::member::observation::Status;
use domain_spec::value::name;
use reconcile::cluster::Cluster;
use reconcile::member::{Changes, MembersSnapshot};
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest, Imported,
    Plan, ReadRequest, ReadState, Resource, Schema, UpdateRequest, Value,
};

use super::warnings::interruptions;
use super::warnings::members::MemberPlanTracker;
use crate::diagnose::{self, UnresponsiveReason};
use crate::resources::private_state::cluster_in_fields;
use crate::session::{NoCluster, Session};
use change::ChangeContext;
use model::name;

pub(crate) struct ClusterMember {
    session: Arc<Session>,
    outlook: Arc<MemberPlanTracker>,
    changes: Arc<Changes>,
}

impl ClusterMember {
    /// Creates the resource. `changes` tracks all member changes that run in this process.
    pub(crate) fn new(
        session: Arc<Session>,
        outlook: Arc<MemberPlanTracker>,
        changes: Arc<Changes>,
    ) -> Self {
        Self {
            session,
            outlook,
            changes,
        }
    }

    fn change_context<'a>(&'a self, cluster: &'a Cluster, call: &'a Call) -> ChangeContext<'a> {
        ChangeContext {
            cluster,
            changes: &self.changes,
            call,
        }
    }
}

#[async_trait]
impl Resource for ClusterMember {
    fn schema(&self) -> Schema {
        schema::schema()
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        diagnostics.extend(diagnose::issues(&model::declared(config).check()));
    }

    async fn before_plan(&self, _config: &Value, prior: &Value, private: &mut Vec<u8>) {
        if !prior.is_null()
            && let Ok(cluster) = self.session.expected_cluster(cluster_in_fields(private))
            && let Ok(seen) = self.session.members(&cluster).await
            && let Some(seen) = &*seen
        {
            private::set_members(private, &seen.read_cluster);
        }
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        self.session.planned_members.add(plan.config);
        plan::plan(plan);
        let warnings = self.outlook.warnings(plan);
        let is_removed = plan.is_destroy() || plan.is_update() && !plan.requires_replace.is_empty();
        let refusal =
            lockout::as_last_seen(&self.session, plan.prior, &plan.private).filter(|_| is_removed);
        plan.diagnostics.extend(crate::strict::announce(
            warnings.into_iter().collect(),
            refusal.into_iter().collect(),
        ));
        if plan.is_update() && plan::is_change(&plan.planned) {
            self.warn_two_members(&private::members(&plan.private), &mut plan.diagnostics);
        }
    }

    async fn check_plan(&self, config: &Value, prior: &Value, _call: &Call) -> Diagnostics {
        Diagnostics::from_iter(interruptions::of_member(&self.session, config, prior).await)
    }

    async fn check_destroy(&self, prior: &Value, call: &Call) -> Diagnostics {
        self.check_plan(&Value::Null, prior, call).await
    }

    async fn create(&self, request: CreateRequest, call: &Call) -> Applied {
        match self.session.cluster_to_write(None).await {
            Ok(cluster) => {
                let mut applied =
                    change::create(&self.change_context(&cluster, call), request).await;
                // A refresh normally shows the warnings about server certificates, but a create has no refresh.
                applied.diagnostics.extend(self.session.notices(&cluster));
                applied
            }
            Err(diagnostic) => Applied::failed(Value::Null, diagnostic),
        }
    }

    async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
        let mut read = ReadState::from(request);
        let cluster = match self
            .session
            .expected_cluster(cluster_in_fields(&read.private))
        {
            Ok(cluster) => cluster,
            Err(NoCluster::NotKnownYet) => {
                self.warn_not_refreshed(&mut read.diagnostics);
                return read;
            }
            Err(none) => {
                read.diagnostics.push(none.diagnostic());
                return read;
            }
        };
        let name = name(&read.state).to_owned();
        match self.session.members(&cluster).await {
            Ok(seen) => self.observe(&name, &seen, cluster.client.is_ambiguous(), &mut read),
            Err(error) => read
                .diagnostics
                .push(diagnose::member_request_failed("Reading", &name, &error)),
        }
        read.diagnostics.extend(self.session.notices(&cluster));
        read
    }

    async fn update(&self, request: UpdateRequest, call: &Call) -> Applied {
        if !plan::is_change(&request.planned) {
            return Applied::new(request.planned).private(request.private);
        }
        let kept = cluster_in_fields(&request.private);
        match self.session.cluster_to_write(kept).await {
            Ok(cluster) => {
                let prior = request.prior.clone();
                let mut applied =
                    change::update(&self.change_context(&cluster, call), request).await;
                let down = interruptions::after_update(&cluster, &applied.state, &prior).await;
                applied.diagnostics.extend(down);
                applied
            }
            Err(diagnostic) => Applied::failed(request.prior, diagnostic).private(request.private),
        }
    }

    async fn delete(&self, request: DeleteRequest, call: &Call) -> Applied {
        let kept = cluster_in_fields(&request.private);
        match self.session.cluster_to_write(kept).await {
            Ok(cluster) => {
                if let Some(refusal) =
                    lockout::check(&self.session, &request.prior, &request.private).await
                {
                    return Applied::failed(request.prior, refusal).private(request.private);
                }
                change::delete(&self.change_context(&cluster, call), request).await
            }
            Err(diagnostic) => Applied::failed(request.prior, diagnostic).private(request.private),
        }
    }

    /// Imports the name, the address and, if the fleet project records one, the owner. Other attributes stay null, so
    /// the provider doesn't manage them until the configuration sets them.
    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        Imported::new(self.find(&request.id).await)
    }
}

impl ClusterMember {
    /// Refreshes the state from the snapshot. Reports an error if the server isn't clustered (`seen` is `None`).
    ///
    /// The state keeps its `owner`, even if another configuration has taken over the member.
    fn observe(
        &self,
        name: &str,
        seen: &Option<MembersSnapshot>,
        ambiguous: bool,
        read: &mut ReadState,
    ) {
        let Some(MembersSnapshot {
            read_cluster: view,
            entries,
            joins,
        }) = seen
        else {
            read.diagnostics.push(diagnose::no_cluster(name));
            return;
        };
        self.outlook.record_members(view.members.keys());
        let (entry, owner) = (entries.get(name), model::owner(&read.state));
        let join = entry.and_then(|entry| entry.current(joins.get(name)));
        if entry.is_some_and(|entry| entry.is_pending() && Some(&entry.owner) == owner.as_ref()) {
            pending::set_waiting(&mut read.state, join);
            read.diagnostics.extend(pending::warning(name, join));
            private::refresh(&mut read.private, view, false, join);
            return;
        }
        read.state.set_attr("join_state", Value::Null);
        let Some(member) = view.seen.member(name) else {
            if ambiguous {
                read.diagnostics.push(diagnose::member_not_found(name))
            } else {
                read.state = Value::Null
            }
            return;
        };
        if member.server.is_none() {
            let silence = match member.status {
                Status::Offline => UnresponsiveReason::Offline,
                Status::Evacuated => UnresponsiveReason::Evacuated,
                _ => UnresponsiveReason::Unnoticed,
            };
            let warning = self.session.warn_unresponsive_member(name, silence);
            read.diagnostics.extend(warning);
        }
        state::refresh(&mut read.state, member, view);
        read.diagnostics
            .extend(os::auto_reboot_warning(member, view));
        if claim::is_foreign(entry, owner.as_deref()) {
            read.diagnostics.push(diagnose::foreign_member(name));
        }
        // Don't plan an update to finish an interrupted change if the member is offline. That update would fail, and
        // the user must still be able to apply a new `on_destroy`.
        let is_gone = member.status == Status::Offline;
        let unsettled = !is_gone && claim::has_unfinished_change(entry, owner.as_deref());
        private::refresh(&mut read.private, view, unsettled, join);
    }

    async fn find(&self, name: &str) -> Result<Value, Diagnostic> {
        let cluster = self.session.cluster().map_err(NoCluster::diagnostic)?;
        let seen = self.session.members(&cluster).await;
        let seen =
            seen.map_err(|error| diagnose::member_request_failed("Importing", name, &error))?;
        let Some(MembersSnapshot {
            read_cluster: view,
            entries,
            ..
        }) = seen.as_ref()
        else {
            return Err(diagnose::no_cluster(name));
        };
        let member = view.seen.member(name);
        let Some(address) = member.and_then(|member| member.address.as_ref()) else {
            let names: Vec<&str> = view.members.keys().map(String::as_str).collect();
            return Err(
                Diagnostic::error(format!("The cluster has no member {name:?}")).detail(format!(
                    "Import one of the cluster's members by name: {}.",
                    names.join(", ")
                )),
            );
        };
        if name::check_name(name).is_err() {
            return Err(diagnose::misnamed_member(name));
        }
        let entry = entries.get(name).filter(|entry| entry.deleted.is_none());
        Ok(Value::object([
            ("name", name.into()),
            ("address", address.to_string().into()),
            ("owner", entry.map(|entry| entry.owner.as_str()).into()),
        ]))
    }

    fn warn_not_refreshed(&self, diagnostics: &mut Diagnostics) {
        if self.session.first_time("unrefreshed members") {
            diagnostics.push(
                Diagnostic::warning("Members are shown as they were last seen").detail(
                    "The provider's endpoints are not known until the apply, so the provider could not refresh the \
                     members.",
                ),
            );
        }
    }

    /// Warns about a two-member cluster, at most once per process, even if `homelab_cluster` gives the same warning.
    fn warn_two_members(&self, names: &[String], diagnostics: &mut Diagnostics) {
        if let [one, other] = names
            && self.session.first_time("two members")
        {
            diagnostics.push(diagnose::two_members(one, other));
        }
    }
}
