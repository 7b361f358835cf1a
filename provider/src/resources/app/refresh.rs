//! Refreshes a `homelab_app` from the snapshot that all resources share.

use std::collections::BTreeMap;

use domain_automation::agent::report::health;
use domain_fleet::observation::{self, MemberStatus, Observation, Workload};
use domain_fleet::store::entry::{self, Refusal};
use domain_spec::image::Track;
use domain_workloads::networking::addresses::lasting;
use domain_workloads::rollout::phase::{self, Phase};
use domain_workloads::rollout::{Inputs, has_every_workload};
use reconcile::cluster::Cluster;
use reconcile::snapshot::Snapshot;
use reconcile::store::AppRecord;
use reconcile::{image, rollout};
use tfplugin::{Diagnostic, Diagnostics, ReadRequest, ReadState, Value};

use super::private::Private;
use super::{App, import, model, state};
use crate::diagnose::{self, UnresponsiveReason};
use crate::image_cache::LookupResult;
use crate::resources::private_state::cluster_in_fields;
use crate::resources::warnings::agent;
use crate::session::NoCluster;

impl App {
    pub(super) async fn refresh(&self, request: ReadRequest) -> ReadState {
        let _running = self.planned.activity.begin();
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
        let name = read
            .state
            .attr("name")
            .as_str()
            .unwrap_or_default()
            .to_owned();
        match self.session.look(&cluster).await {
            Ok(snapshot) => {
                let observation = snapshot.app(&name);
                let unasked = state::new_workloads(&observation, read.state.attr("workloads"));
                let looked_up = RefreshLookups {
                    addresses: rollout::addresses(&cluster, &unasked).await,
                    failed: self
                        .failed_image(&cluster, snapshot.fleet.apps.get(&name))
                        .await,
                    followed: self.followed_digest(&cluster, &mut read).await,
                    remade: remade(&cluster, &name, &snapshot).await,
                };
                self.observe(
                    (&name, observation),
                    &cluster,
                    &snapshot,
                    looked_up,
                    &mut read,
                );
                read.diagnostics
                    .extend(self.session.warn_unrestricted_projects(&cluster).await);
                if snapshot
                    .fleet
                    .agent()
                    .is_some_and(|(agent, _)| agent == name)
                    && let Ok(server) = cluster.server().await
                {
                    read.diagnostics
                        .extend(self.session.warn_conflicting_settings(&server));
                }
            }
            Err(error) => read
                .diagnostics
                .push(diagnose::app("Reading", &name, &error)),
        }
        read.diagnostics.extend(self.session.notices(&cluster));
        read
    }

    /// Refreshes the attributes from the snapshot. Configured ones change only if another state has applied other values.
    ///
    /// If the endpoints may belong to several clusters, a missing app is reported as an error instead of as deleted.
    pub(super) fn observe(
        &self,
        (name, observation): (&str, Observation),
        cluster: &Cluster,
        snapshot: &Snapshot,
        looked_up: RefreshLookups,
        read: &mut ReadState,
    ) {
        let nothing = AppRecord::default();
        let record = snapshot.fleet.apps.get(name).unwrap_or(&nothing);
        self.warn_unresponsive_members(&observation, &mut read.diagnostics);
        // The snapshot lists only the provider's Incus project, so it lacks the workloads of an app in any other.
        if let Some(elsewhere) = wrong_project_error(name, cluster, record, &read.state) {
            return read.diagnostics.push(elsewhere);
        }
        let adopts = import::pending(&read.state, record.entry.as_ref());
        if !adopts.is_empty() {
            return observe_pending((name, cluster), &adopts, snapshot, &observation, read);
        }
        let Some(entry) = &record.entry else {
            match observation.workloads.is_empty() {
                true if cluster.client.is_ambiguous() => {
                    read.diagnostics.push(diagnose::app_not_found(name))
                }
                true => read.state = Value::Null,
                false => read.diagnostics.push(diagnose::missing_entry(
                    name,
                    &cluster.fleet_project,
                    &observation,
                )),
            }
            return;
        };
        // A destroy deletes the rollout record last. Until then, keep the app in the state: its volumes may remain.
        let is_gone = observation.workloads.is_empty() && record.record_number == 0;
        if entry.deleted.is_some() && is_gone {
            read.state = Value::Null;
            return;
        }
        let owner = read.state.attr("owner").as_str().unwrap_or_default();
        if !owner.is_empty() && owner != entry.owner {
            read.diagnostics.push(diagnose::other_owner(name));
            return;
        }
        let phase = match (&entry.deleted, &entry.spec) {
            (Some(_), _) => Phase::Deleting,
            (None, Some(spec)) => phase::of(&Inputs::new(
                spec,
                &observation,
                &record.rollout_record,
                snapshot.at,
            )),
            (None, None) => Phase::Unknown,
        };
        if entry.created.is_none() && entry.deleted.is_none() {
            read.diagnostics.push(diagnose::unfinished(name));
        }
        if let Some(applied) = &entry.applied
            && applied.revision == entry.revision
            && record.pending().is_none()
        {
            state::follow_declaration(&mut read.state, &applied.declaration.parse());
        }
        let before = read.state.attr("workloads").clone();
        let workloads = state::workloads(&observation, &looked_up.addresses, &before);
        read.state.set_attr("workloads", workloads);
        for (attribute, value) in
            super::addresses::observe(&read.state, &observation, &lasting(&snapshot.fleet, name))
        {
            read.state.set_attr(attribute, value);
        }
        let is_at_rest = matches!(phase, Phase::Serving | Phase::Stopped)
            && read.state.attr("phase").as_str() == Some(phase.as_str());
        read.state.set_attr("phase", phase.as_str());
        read.state.set_attr("revision", entry.revision);
        // A restore can bring back an earlier image of the same name.
        if let Some(published) = record
            .pending()
            .or(entry.spec.as_ref())
            .filter(|_| entry.is_idle())
            && model::declared(&read.state)
                .spec()
                .is_ok_and(|own| own.names_same_image(published))
            && let Some(digest) = &published.image.digest
        {
            read.state.set_attr("image_digest", digest.as_str());
        }
        let unhealthy = entry
            .spec
            .as_ref()
            .map_or_else(Vec::new, |spec| health::problems(spec, &observation, false));
        let reason = unhealthy.first().map(diagnose::describe_finding);
        let last_error =
            Some(state::last_error(&record.rollout_record)).filter(|error| !error.is_null());
        read.state
            .set_attr("last_error", last_error.unwrap_or_else(|| reason.into()));
        read.diagnostics
            .extend(diagnose::unhealthy(name, &unhealthy));
        let edits = observation.edit_findings();
        read.diagnostics
            .extend(edits.map(|one| Diagnostic::warning(one.summary).detail(one.help)));
        let observation = observation.with_edits_marked();
        // Warn if this provider can't parse the stored spec. The plan then uses the old state, and an apply fails.
        if let Err(refusal @ Refusal::Unreadable { .. }) =
            record.admission_state(name).check(&cluster.project)
        {
            let warning = diagnose::refresh_refusal(name, &refusal);
            return read.diagnostics.push(warning);
        }
        if let (Some(spec), Some(_)) = (&entry.spec, &looked_up.remade) {
            read.diagnostics.push(diagnose::image_replaced(spec));
        }
        let acts = agent::warn(
            &self.session,
            cluster,
            snapshot,
            name,
            &mut read.diagnostics,
        );
        let private = Private {
            with_agent: acts && agent::is_at_work(record, phase, snapshot.fleet.is_updating(name)),
            failed_image: looked_up.failed,
            followed: looked_up.followed,
            remade: looked_up.remade,
            isolated_stacks: record
                .declared()
                .and_then(|spec| spec.stack)
                .filter(|stack| snapshot.fleet.is_isolated(Some(stack)))
                .into_iter()
                .collect(),
            changed_login: record
                .spec()
                .and_then(|spec| image::changed_login(cluster, spec, record)),
            ..Private::new(
                name,
                record,
                &observation,
                snapshot.at,
                snapshot.cluster.clone(),
            )
        };
        if !is_at_rest || Private::read(&read.private).is_none_or(|old| !old.plans_like(&private)) {
            read.private = private.write();
        }
    }

    /// After a failed rollout, looks up the image's current digest. On `None`, the plan assumes that the image changed.
    async fn failed_image(&self, cluster: &Cluster, record: Option<&AppRecord>) -> Option<String> {
        let record = record?;
        let published = record.entry.as_ref()?.spec.as_ref()?;
        record.rollout_record.failure.as_ref()?;
        if entry::previous_digest(Some(published), &record.rollout_record, published).is_some() {
            return None;
        }
        match self.session.names.look_up(cluster, published).await {
            LookupResult::Digest(digest) => Some(digest),
            LookupResult::Failed(_) | LookupResult::Skipped => None,
        }
    }

    /// Looks up the current digest of an image with `track = "follow"`. On `None`, the app keeps its digest.
    async fn followed_digest(&self, cluster: &Cluster, read: &mut ReadState) -> Option<String> {
        let spec = model::declared(&read.state).spec().ok()?;
        if spec.image.track != Track::Follow {
            return None;
        }
        let error = match self.session.names.look_up(cluster, &spec).await {
            LookupResult::Digest(digest) => return Some(digest),
            LookupResult::Skipped => return None,
            LookupResult::Failed(error) => error,
        };
        let warning = diagnose::follow_lookup_failed(&spec, &error);
        if self.session.first_time(&warning.summary) {
            read.diagnostics.push(warning);
        }
        None
    }

    fn warn_not_refreshed(&self, diagnostics: &mut Diagnostics) {
        if self.session.first_time("unrefreshed") {
            diagnostics.push(
                Diagnostic::warning("Apps are shown as they were last seen").detail(
                    "The provider's endpoints are not known until the apply, so the provider could not refresh the \
                     apps.",
                ),
            );
        }
    }

    /// Warns about members that don't answer. Their workloads keep their last known values, and the plan continues.
    fn warn_unresponsive_members(&self, observation: &Observation, diagnostics: &mut Diagnostics) {
        let status = |name: &str| {
            let member = observation.members.iter().find(|one| one.name == name);
            member.map(|member| member.status)
        };
        let offline = observation
            .members
            .iter()
            .filter(|member| member.status == MemberStatus::Offline)
            .map(|member| &member.name);
        let unknown = observation
            .workloads
            .iter()
            .filter(|workload| workload.status == observation::Status::Unknown)
            .filter_map(|workload| workload.member.as_ref());
        for name in offline.chain(unknown) {
            let silence = match status(name) {
                Some(MemberStatus::Offline) => UnresponsiveReason::Offline,
                Some(MemberStatus::Evacuated) => UnresponsiveReason::Evacuated,
                _ => UnresponsiveReason::Unnoticed,
            };
            diagnostics.extend(self.session.warn_unresponsive_member(name, silence));
        }
    }
}

/// The data that a refresh requests for one app, in addition to the shared cluster snapshot.
pub(super) struct RefreshLookups {
    /// The addresses of workloads that are not in the state yet, by instance name.
    pub(super) addresses: BTreeMap<String, Vec<String>>,
    /// The current digest of an image whose rollout failed.
    pub(super) failed: Option<String>,
    /// The current digest of an image with `track = "follow"`.
    pub(super) followed: Option<String>,
    /// The current digest of the image's alias or tag. Set only if the image that the app used was deleted.
    pub(super) remade: Option<String>,
}

/// Returns the new digest of the image's alias or tag, if workloads are missing and the image that they used was
/// deleted. Returns `None` otherwise, or if the lookup fails. The apply repeats a failed lookup.
async fn remade(cluster: &Cluster, name: &str, snapshot: &Snapshot) -> Option<String> {
    let record = snapshot.fleet.apps.get(name)?;
    let published = record.entry.as_ref()?.spec.as_ref()?;
    let pinned = published.image.digest.as_ref()?;
    let observation = snapshot.listing.of_app(name, &record.rollout_record);
    // An image with `track = "follow"` is looked up on every refresh anyway.
    if published.image.track == Track::Follow || has_every_workload(published, &observation) {
        return None;
    }
    let renewed = image::renew(cluster, published, pinned.clone()).await;
    renewed.ok().filter(|renewed| renewed != pinned)
}

/// Returns an error if this configuration owns the app, but the app's Incus project is not the provider's project.
fn wrong_project_error(
    name: &str,
    cluster: &Cluster,
    record: &AppRecord,
    state: &Value,
) -> Option<Diagnostic> {
    let owner = state.attr("owner").as_str().unwrap_or_default();
    let is_own = owner.is_empty() || record.entry.as_ref()?.owner == owner;
    let refusal = record.admission_state(name).check(&cluster.project).err()?;
    let is_elsewhere = matches!(refusal, Refusal::OtherProject { .. });
    (is_own && is_elsewhere).then(|| diagnose::refresh_refusal(name, &refusal))
}

/// Refreshes an app that was imported from existing instances and whose first apply hasn't finished. That apply adds
/// the app's config keys to the instances, so some of them may still lack the keys.
fn observe_pending(
    (name, cluster): (&str, &Cluster),
    adopts: &[String],
    snapshot: &Snapshot,
    observation: &Observation,
    read: &mut ReadState,
) {
    let nothing = AppRecord::default();
    let record = snapshot.fleet.apps.get(name).unwrap_or(&nothing);
    let stranger = |workload: &Workload| !adopts.contains(&workload.name);
    if record.entry.is_none() && observation.workloads.iter().any(stranger) {
        read.diagnostics.push(diagnose::missing_entry(
            name,
            &cluster.fleet_project,
            observation,
        ));
        return;
    }
    let found = match import::find_adoptable(name, adopts, snapshot) {
        Ok(found) => found,
        // Only warn, so that other resources can still be planned. The apply refuses to adopt the instances.
        Err(refused) => {
            let spoilt = import::adoption_refused(name, &refused);
            let warning = Diagnostic::warning(spoilt.summary).detail(spoilt.detail);
            return read.diagnostics.push(warning);
        }
    };
    let workloads = import::workloads(&found, observation.workloads.clone());
    read.state.set_attr("workloads", workloads);
    let private = Private {
        adopts: found,
        ..Private::new(
            name,
            record,
            observation,
            snapshot.at,
            snapshot.cluster.clone(),
        )
    };
    read.private = private.write();
}
