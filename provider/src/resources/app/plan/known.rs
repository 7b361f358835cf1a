//! Predicts which computed values an update leaves unchanged, so that the plan shows only real changes. The apply must
//! return the planned values. If the cluster changes in between, the next refresh corrects the state.

use domain_fleet::observation::{Status, Workload};
use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;
use domain_spec::service::Port;
use domain_workloads::rollout::resize::can_keep_workload;
use tfplugin::Value;

use super::super::private::Private;
use super::super::state;

/// Returns the planned `workloads`. Workloads that the apply won't touch keep their values. If the apply `waits`, each
/// other one runs the declared image afterwards.
pub(super) fn workloads(spec: &AppSpec, seen: &Private, prior: &Value, waits: bool) -> Value {
    let (observation, hash) = (&seen.observation, spec.hash());
    let element = |place: Place| {
        let before = prior.attr(&place.key());
        let stays = |one: &Workload| {
            can_keep_workload(spec, &hash, observation, one)
                && one.status == Status::Running
                && state::is_same(one, before)
        };
        let mut here = observation
            .workloads
            .iter()
            .filter(|one| one.place == place)
            .peekable();
        let mut planned = if here.peek().is_some() && here.all(stays) {
            before.clone()
        } else {
            let value = |name| match name {
                "image" if waits && !spec.keeps_root_disk() => spec.image.reference.as_str().into(),
                "status" if waits => Status::Running.word().into(),
                _ => Value::Unknown,
            };
            Value::object(state::WORKLOAD_ATTRIBUTES.map(|name| (name, value(name))))
        };
        // Plan an empty address list as unknown: the workload may have received an address since the last apply.
        if planned
            .attr("addresses")
            .as_list()
            .is_some_and(<[Value]>::is_empty)
        {
            planned.set_attr("addresses", Value::Unknown);
        }
        (place.key(), planned)
    };
    // The apply might skip an offline or evacuated machine. If there is one, the keys of `workloads` are unknown.
    let is_closed = |place: Place| {
        place
            .machine()
            .is_some_and(|machine| !observation.is_online(machine))
    };
    if observation.places(spec.replicas).any(is_closed) {
        Value::Unknown
    } else {
        Value::Map(observation.places(spec.replicas).map(element).collect())
    }
}

/// Whether `endpoints` stays unchanged: the ports are the same, and each replica stays on its member.
pub(super) fn keeps_endpoints(spec: &AppSpec, seen: &Private, applied: Option<&AppSpec>) -> bool {
    let observation = &seen.observation;
    let is_same = |before: &AppSpec| {
        (&before.service, before.replicas, &before.placement)
            == (&spec.service, spec.replicas, &spec.placement)
    };
    let runs = |place: Place| {
        observation
            .workloads
            .iter()
            .any(|one| one.place == place && one.status == Status::Running)
    };
    applied.is_some_and(is_same)
        && seen.spec.as_ref().is_some_and(is_same)
        && !observation.is_misrouted
        && observation.places(spec.replicas).all(runs)
}

/// Returns the entries of `rollout_steps` that change the service.
pub(super) fn service_steps(before: &[Port], after: &[Port], is_misrouted: bool) -> Vec<String> {
    let closed = before
        .iter()
        .filter(|port| !after.iter().any(|other| other.collides(**port)));
    let closed = closed.map(|port| format!("service: close port {port}"));
    let opened = after.iter().filter(|port| !before.contains(port));
    let opened = opened.map(|port| format!("service: forward port {port} to port {}", port.target));
    let mut steps: Vec<String> = closed.chain(opened).collect();
    if steps.is_empty() && is_misrouted {
        steps.push("service: repair the network forwards".to_owned());
    }
    steps
}
