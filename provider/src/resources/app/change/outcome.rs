//! Builds the state of an app after an apply.

use domain_fleet::store::Progress;
use domain_spec::app::AppSpec;
use domain_workloads::rollout::Inputs;
use domain_workloads::rollout::phase::{self, Phase};
use reconcile::clock;
use reconcile::cluster::Cluster;
use reconcile::rollout::revision::App;
use tfplugin::{Applied, Diagnostic, Value};

use super::super::private::Private;
use super::super::{addresses, schema, state};
use crate::diagnose;

/// Returns the planned state, with unknown values filled in from the applied app.
pub(super) fn succeeded(cluster: &Cluster, planned: Value, app: &App) -> Applied {
    let phase = match (app.record.progress(), spec(app)) {
        _ if app.record.must_stay_off() => Phase::Stopped,
        (Progress::WithAgent, Some(spec)) => phase::of(&Inputs::new(
            spec,
            &app.observation,
            &app.record.rollout_record,
            clock::now(),
        )),
        _ if app.observation.health.has_failure() => Phase::Degraded,
        _ => Phase::Serving,
    };
    let state = completed(planned, app, phase);
    let mut applied = Applied::new(state).private(private(cluster, app));
    let kills = app.record.rollout_record.kills.iter();
    applied.diagnostics.extend(diagnose::kills(
        kills.filter(|kill| kill.revision == app.record.revision()),
        app.record.spec(),
    ));
    applied
}

/// Returns the error of a failed create, with a state that records what was created.
pub(super) fn created_in_part(
    cluster: &Cluster,
    planned: Value,
    app: &App,
    diagnostic: Diagnostic,
) -> Applied {
    let (seen, rollout_record) = (&app.observation, &app.record.rollout_record);
    let phase = spec(app).map_or(Phase::Unknown, |spec| {
        phase::of(&Inputs::new(spec, seen, rollout_record, clock::now()))
    });
    let mut state = completed(planned, app, phase);
    state.set_attr("last_error", state::last_error(rollout_record));
    Applied::failed(state, diagnostic).private(private(cluster, app))
}

fn spec(app: &App) -> Option<&AppSpec> {
    app.record.pending().or(app.record.spec())
}

fn private(cluster: &Cluster, app: &App) -> Vec<u8> {
    let (name, now) = (spec(app).map_or("", |spec| &spec.name), clock::now());
    let of = cluster.client.known_cluster();
    Private::new(name, &app.record, &app.observation, now, of).write()
}

fn completed(mut state: Value, app: &App, phase: Phase) -> Value {
    let workloads = state::workloads(&app.observation, &app.addresses, &Value::Null);
    let addresses = addresses::observe(&state, &app.observation, &app.private_addresses);
    for (name, seen) in addresses.into_iter().chain([("workloads", workloads)]) {
        state.set_attr(name, state::fill_unknown(state.attr(name), &seen));
    }
    if state.attr("phase").is_unknown() {
        state.set_attr("phase", phase.as_str());
    }
    state.set_attr("last_error", Value::Null);
    if let Some(entry) = &app.record.entry {
        state.set_attr("revision", entry.revision);
    }
    if let Some(spec) = spec(app) {
        state.set_attr("update_strategy", spec.update_strategy());
        let digest = spec.image.digest.as_deref();
        state.set_attr("image_digest", Value::from(digest));
    }
    if state.attr("rollout_steps").is_unknown() {
        state.set_attr("rollout_steps", schema::no_steps());
    }
    state
}
