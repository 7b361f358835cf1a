//! Builds the status of one app.

use std::collections::BTreeSet;

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::{self, AppRecord};
use domain_fleet::view::FleetView;
use domain_protection::readiness::is_cut_off;
use domain_spec::app::{AppSpec, Check};
use domain_spec::service::Transport;
use domain_workloads::rollout::{Inputs, phase};
use domain_workloads::service::routes;

use super::time;
use crate::model::{self, AppState, Change, Endpoint, Progress};

pub(super) struct App<'a> {
    view: &'a FleetView<'a>,
    pub(super) spec: &'a AppSpec,
    record: &'a AppRecord,
    observation: &'a Observation,
}

impl<'a> App<'a> {
    /// Returns `None` if the app is gone, or this version can't read it.
    pub(super) fn find(view: &'a FleetView<'a>, name: &str) -> Option<Self> {
        let record = view
            .fleet
            .apps
            .get(name)
            .filter(|record| record.progress() != store::Progress::Gone)?;
        Some(Self {
            view,
            spec: record.spec()?,
            record,
            observation: view.apps.get(name)?,
        })
    }

    pub(super) fn status(&self, has_problem: bool) -> model::App {
        let spec = self.spec;
        let healthy_replicas = self.count_replicas(|workload| self.is_healthy(workload));
        let state = AppState::of(self.view, &spec.name, has_problem, healthy_replicas);
        let phase = if self.record.is_destroyed() {
            phase::Phase::Deleting
        } else {
            phase::of(&Inputs::new(
                spec,
                self.observation,
                &self.record.current_record(),
                self.view.now,
            ))
        };
        let workload = |one: &Workload| model::Workload {
            name: one.name.clone(),
            member: one.member.clone(),
            status: one.status.word().to_owned(),
            is_healthy: self.is_healthy(one),
            is_cut_off: is_cut_off(self.view, one),
            started_at: one
                .started_at
                .parse()
                .ok()
                .filter(|_| one.status == Status::Running),
            restarts: self
                .record
                .rollout_record
                .crashes
                .restarts
                .get(&one.name)
                .copied()
                .unwrap_or(0),
        };
        let (running, image) = (self.running_spec(), self.image());
        model::App {
            name: spec.name.clone(),
            r#type: spec.r#type.name().to_owned(),
            stack: spec.stack.clone(),
            state,
            phase: phase.as_str().to_owned(),
            image: image.to_owned(),
            image_digest: running
                .image
                .digest
                .clone()
                .filter(|_| image == running.image.reference.as_str()),
            replicas: self.observation.places(spec.replicas).count(),
            healthy_replicas,
            workloads: self.observation.workloads.iter().map(workload).collect(),
            endpoints: self.endpoints(),
        }
    }

    /// Returns the last good spec if the declared one has failed, and no workload has it.
    fn running_spec(&self) -> &AppSpec {
        let is_rolled_back = matches!(self.record.progress(), store::Progress::Failed(_))
            && self
                .observation
                .workloads
                .iter()
                .all(|one| one.spec != self.spec.hash());
        self.record
            .last_good()
            .filter(|_| is_rolled_back)
            .unwrap_or(self.spec)
    }

    /// A kept root disk has the image of its creation, whatever the app declares now.
    fn image(&self) -> &str {
        let mut workloads = self.observation.workloads.iter();
        let kept = workloads
            .find(|one| self.observation.kept.contains_key(&one.name) && !one.image.is_empty());
        kept.map_or(self.running_spec().image.reference.as_str(), |one| {
            &one.image
        })
    }

    /// Returns the running rollout or destroy.
    pub(super) fn rollout(&self) -> Option<Change> {
        // That revision is a part of the move.
        if self.view.fleet.switching_move(&self.spec.name).is_some() {
            return None;
        }
        let run = match self.record.progress() {
            store::Progress::WithApply(run) => Some(self.view.fleet.runs.get(run)),
            store::Progress::WithAgent => None,
            _ => return None,
        };
        let (name, hash) = (&self.spec.name, self.spec.hash());
        let progress = Progress {
            done: self.count_replicas(|one| {
                one.spec == hash
                    && self.is_healthy(one)
                    && !self.record.rollout_record.is_on_trial(one)
            }),
            total: self.observation.places(self.spec.replicas).count(),
        };
        Some(Change {
            object: format!("app {name}"),
            activity: if self.record.is_destroyed() {
                format!("Destroying app {name}")
            } else if self.record.must_stay_off() {
                format!("Stopping app {name}")
            } else if self
                .record
                .resume_info()
                .is_some_and(|info| !info.restart_requests.is_empty())
            {
                format!("Restarting app {name}")
            } else {
                format!(
                    "Rolling out {} for app {name}",
                    self.spec.image.reference.as_str()
                )
            },
            by: run
                .map_or("the agent", |run| {
                    run.map_or("an apply or a command", |run| &run.by)
                })
                .to_owned(),
            since: run.flatten().map(|run| time(run.since)),
            progress: (!self.record.is_destroyed()).then_some(progress),
            ..Change::default()
        })
    }

    fn is_healthy(&self, workload: &Workload) -> bool {
        workload.status == Status::Running
            && (workload.healthy_since.is_some() || self.is_rolled_back_unchecked(workload))
            && self.observation.health.failure(&workload.name).is_none()
            && !is_cut_off(self.view, workload)
    }

    /// A rollback restarts the old workload without its health stamp. Without an agent, its earlier trial counts, as after a boot.
    fn is_rolled_back_unchecked(&self, workload: &Workload) -> bool {
        matches!(self.record.progress(), store::Progress::Failed(_))
            && self.record.rollout_record.serves(workload)
            && workload.spec != self.spec.hash()
            && self.view.fleet.agent().is_none()
    }

    /// Counts the declared replicas that have a workload for which `matches` holds.
    fn count_replicas(&self, matches: impl Fn(&Workload) -> bool) -> usize {
        let workloads = self.observation.workloads.iter().filter(|one| {
            self.observation.has_place(&one.place, self.spec.replicas) && matches(one)
        });
        workloads
            .map(|one| &one.place)
            .collect::<BTreeSet<_>>()
            .len()
    }

    fn endpoints(&self) -> Vec<Endpoint> {
        // After a failed change, the workload may still have the card of the last good spec.
        let mut specs = self
            .record
            .live_specs()
            .filter(|spec| *spec == self.spec || self.observation.lan_address().is_some());
        let lan = specs.find_map(|spec| spec.networking.lan.as_ref());
        let ports = lan.map_or(self.spec.ports(), |lan| &lan.ports);
        let on_lan = lan.and_then(|lan| {
            self.observation
                .lan_address()
                .or(lan.address.map(|one| one.addr()))
        });
        let addresses = match self.spec.address().or(on_lan) {
            Some(address) if ports.is_empty() => vec![address.to_string()],
            Some(address) => ports
                .iter()
                .map(|port| format!("{address}:{port}"))
                .collect(),
            None => routes::endpoints(self.observation),
        };
        let endpoint = |address: String| {
            let port = ports.iter().find(|port| {
                port.protocol == Transport::Tcp && address.ends_with(&format!(":{port}"))
            });
            let scheme = port.and_then(|port| match (port.listen, &self.spec.health.check) {
                (443 | 8443, _) => Some("https"),
                (80 | 8080, _) => Some("http"),
                (_, Check::Http { port: checked, .. }) if *checked == port.target => Some("http"),
                _ => None,
            });
            Endpoint {
                url: scheme.map(|scheme| format!("{scheme}://{address}/")),
                address,
            }
        };
        addresses.into_iter().map(endpoint).collect()
    }
}
