//! Collects the problems and notes of one app for the status report.

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::entry::Kind;
use domain_fleet::store::fence::is_confirmed;
use domain_fleet::store::rollout_record::StopCause;
use domain_fleet::store::rollout_record::kill::Kill;
use domain_fleet::store::unreadable::Blocked;
use domain_fleet::store::{AppRecord, Progress};
use domain_fleet::view::FleetView;
use domain_protection::{failed_upgrade, readiness, recovery};
use domain_spec::app::{AppSpec, AppType, share};
use domain_workloads::networking::shared;
use domain_workloads::power::is_up;
use domain_workloads::rollout::phase::{self, Phase};
use domain_workloads::rollout::slot::{self, Slot};
use domain_workloads::rollout::{Inputs, placement};

use super::health;
use crate::agent::order::{is_newer_than_agent, is_unfinished, retry_at};
use crate::agent::spread;
use crate::agent::stops::{Restart, restart};

struct App<'a> {
    view: &'a FleetView<'a>,
    name: &'a str,
    spec: &'a AppSpec,
    record: &'a AppRecord,
    observation: &'a Observation,
    /// Whether the agent repairs this app: an agent is acting, and the app is not on hold.
    is_repaired_by_agent: bool,
}

pub(super) fn report(
    view: &FleetView<'_>,
    name: &str,
    record: &AppRecord,
    observation: &Observation,
    report: &mut Report,
) {
    let unit = view.fleet.unit_of(name);
    let mut unreadable = view.fleet.findings_that_block(&Blocked::Unit(unit.clone()));
    unreadable.extend(view.fleet.revision_finding(Kind::App, name));
    if !unreadable.is_empty() && record.progress() != Progress::Gone {
        if !observation.workloads.iter().any(is_up) && record.stopped().is_none() {
            let summary = format!("App {name} has no running workload");
            unreadable.push(Finding::new(
                summary,
                "Nothing repairs it until its records can be read.",
            ));
        }
        return report.problems.extend(unreadable);
    }
    if let Some(moving) = view.fleet.switching_move(name) {
        return report.problems.push(Finding {
            is_change: moving.obstacle.is_none() && moving.error.is_none(),
            ..moving.finding(name, view)
        });
    }
    if view.fleet.has_stray_lock(&unit) {
        return report.problems.push(Finding::new(
            format!("A move that has ended still locks app {name}"),
            "The agent unlocks the app, and so does `tofu apply`.",
        ));
    }
    if let Err(refusal) = record.admission_state(name).check(view.project) {
        return report.problems.push(Finding {
            reason: Some(refusal.to_string()),
            ..Finding::new(
                format!("The state of app {name} is unknown"),
                "Use the same homelab version and Incus project as the provider that applied the app.",
            )
        });
    }
    let Some(spec) = record
        .spec()
        .filter(|_| record.progress() != Progress::Gone)
    else {
        return;
    };
    let hold = view.fleet.hold(name, view.now);
    let is_kept = report.acting.is_some() && hold.is_none();
    let app = App {
        view,
        name,
        spec,
        record,
        observation,
        is_repaired_by_agent: is_kept,
    };
    report
        .notes
        .extend(hold.map(|hold| hold.note(&format!("App {name}"))));
    report.notes.extend(observation.copies(name).map(|copy| {
        Finding::new(
            format!("Instance {copy} is a copy of a workload of app {name}"),
            "The agent leaves it alone.",
        )
    }));
    for (workload, origin) in observation.left_by_evacuation() {
        let what = format!(
            "An unfinished evacuation or restore has left workload {workload} away from {origin}"
        );
        let help = format!(
            "Evacuate and restore {origin} again, or run `incus config unset {workload} volatile.evacuate.origin`. \
             The agent spreads no replicas until then."
        );
        report.notes.push(Finding::new(what, help));
    }
    // For an app with an address, `address` reports this as a problem.
    if let Some(member) = super::address::evacuated_member(view, name)
        && !record.must_stay_off()
        && spec.address().is_none()
    {
        report.notes.push(Finding::new(
            format!("App {name} is off, and waits for the evacuated member {member}"),
            "It starts when the evacuation ends.",
        ));
    }
    let kills = record.rollout_record.kills.iter();
    report.notes.extend(
        kills.map(|kill| Finding::new(kill.summary(), Kill::advice(Some(spec))).since(kill.at)),
    );
    report
        .notes
        .extend(crate::update::report::note(view, spec, record));
    let mut problems = Vec::from_iter(app.unfinished_change());
    report
        .notes
        .extend(record.stopped().map(|stopped| stopped.note(name)));
    report.notes.extend(crate::usage::forecast::killed(
        name,
        &record.rollout_record,
        view.now,
    ));
    report.notes.extend(shared::note(name, record));
    if let Some(problem) = shared::problem(name, record, observation, view) {
        problems.push(problem);
    } else if !record.is_destroyed() && !record.must_stay_off() {
        problems.extend(app.workload_problems());
        let cut_off = observation
            .workloads
            .iter()
            .filter(|one| readiness::is_cut_off(view, one));
        match Vec::from_iter(cut_off.map(readiness::cut_off)) {
            none if none.is_empty() => {
                problems.extend(health::problems(spec, observation, is_kept))
            }
            cut_off => problems.extend(cut_off),
        }
        problems.extend(observation.edit_findings());
        report.notes.extend(observation.rescue_findings());
        report
            .notes
            .extend(health::notes(observation, &record.rollout_record, view.now));
    }
    if problems.is_empty() {
        problems.extend(app.phase_problem());
    }
    if problems.is_empty() {
        report.notes.extend(app.crowding_note());
    }
    if let Some(unreadable) = view.fleet.unreadable_of(&unit) {
        for problem in &mut problems {
            problem.help = format!(
                "First follow the advice for the record {}.",
                unreadable.profile
            );
        }
    }
    if let (Some(first), Some(status)) = (problems.first_mut(), &record.status)
        && first.reason.is_none()
        && status.revision == record.revision()
    {
        first.is_change = false;
        first.reason.clone_from(&status.last_error);
        first.since.get_or_insert(status.heartbeat);
        first.next_attempt = first
            .next_attempt
            .or(status.next_attempt.filter(|_| is_kept));
    }
    report.problems.append(&mut problems);
}

impl App<'_> {
    /// Reports stateless replicas that share a member, although another member could take one of them.
    fn crowding_note(&self) -> Option<Finding> {
        let (workload, other) = spread::crowded(&Inputs::new(
            self.spec,
            self.observation,
            &self.record.rollout_record,
            self.view.now,
        ))?;
        let (name, member) = (&workload.name, workload.member.as_ref()?);
        let count = placement::count_on(self.observation, member);
        let rebalances = self
            .view
            .fleet
            .agent_settings()
            .is_some_and(|settings| settings.rebalance);
        let command = format!(
            "`homelabctl move {} {other} --replica {}`",
            self.name,
            workload.place.key()
        );
        let help = match spread::not_before(&self.record.rollout_record, workload) {
            _ if spread::is_bound_to_member(self.spec) => {
                format!("To spread them, run {command}. That changes the endpoint of {name}.")
            }
            Some(at) if rebalances && at > self.view.now => format!(
                "The agent moves a replica at most once an hour. To move it now, run {command}."
            ),
            _ if rebalances => {
                format!("The agent moves one of them to {other} once all members are online.")
            }
            _ => format!(
                "The next rollout moves one of them to {other}. To move it now, run {command}."
            ),
        };
        Some(Finding::new(
            format!(
                "App {} has {count} replicas on the same member, {member}",
                self.name
            ),
            help,
        ))
    }

    /// Returns the advice for a finding: the text `by_agent` if the agent repairs this app, or else "Run `tofu apply`."
    fn help(&self, by_agent: &str) -> String {
        if self.is_repaired_by_agent {
            by_agent.to_owned()
        } else {
            "Run `tofu apply`.".to_owned()
        }
    }

    /// Reports a rollout or destroy that has failed or is unfinished.
    fn unfinished_change(&self) -> Option<Finding> {
        let (name, fleet) = (self.name, self.view.fleet);
        let change = if self.record.is_destroyed() {
            "destroy"
        } else {
            "rollout"
        };
        let unfinished = format!("The {change} of app {name} is not finished");
        let is_older = self.record.is_destroyed() && !is_newer_than_agent(fleet, self.record);
        Some(match self.record.progress() {
            Progress::Gone | Progress::Done => return None,
            Progress::Failed(failed_attempt) => Finding {
                reason: Some(failed_attempt.error.clone()),
                next_attempt: retry_at(fleet, self.record).filter(|_| self.is_repaired_by_agent),
                ..Finding::new(
                    format!("The rollout of app {name} has failed"),
                    match failed_upgrade::way_back(self.spec, fleet) {
                        _ if fleet.is_updating(name) => {
                            self.help("The agent returns to the last image.")
                        }
                        _ if self.record.stopped().is_some() => {
                            format!("Run `homelabctl stop {name}` again, or `tofu apply`.")
                        }
                        None if self.record.last_good() == Some(self.spec) && self.spec.r#type != AppType::Agent => format!(
                            "Remove the cause, such as a stopped database, and run `homelabctl start {name}`. \
                             Correct the declaration and run `tofu apply` if the cause is there."
                        ),
                        Some(way_back) => {
                            format!("Correct the declaration and run `tofu apply`. {way_back}")
                        }
                        None => "Correct the declaration and run `tofu apply`.".to_owned(),
                    },
                )
                .since(failed_attempt.at)
            },
            Progress::WithAgent => Finding {
                is_change: self.is_repaired_by_agent,
                ..Finding::new(unfinished, self.help("The agent is working on it."))
            },
            Progress::WithApply(run) if !is_older => {
                let run = fleet.runs.get(run);
                Finding {
                    reason: run.map(|run| format!("an apply or a command of {} has begun it", run.by)),
                    since: run.map(|run| run.since),
                    is_change: fleet
                        .hold(name, self.view.now)
                        .is_none_or(|hold| !hold.interrupted),
                    ..Finding::new(
                        unfinished,
                        if self.is_repaired_by_agent {
                            "If that was interrupted, the agent continues within two minutes."
                        } else {
                            "Run `tofu apply`, unless it is still running."
                        },
                    )
                }
            }
            Progress::WithApply(_) | Progress::Unknown => {
                Finding::new(unfinished, "Run `tofu apply`.")
            }
        })
    }

    /// Reports workloads that are renamed, copied, stopped, missing or unreachable.
    fn workload_problems(&self) -> Vec<Finding> {
        let disputes = self
            .observation
            .disputes
            .iter()
            .map(|dispute| dispute.issue());
        let mut found: Vec<Finding> = disputes
            .map(|issue| {
                Finding::new(
                    format!(
                        "{}, so the agent creates no workload of app {}",
                        issue.summary, self.name
                    ),
                    issue.detail,
                )
            })
            .collect();
        let stopped = self
            .observation
            .workloads
            .iter()
            .filter(|one| one.status == Status::Stopped && one.ever_started);
        found.extend(stopped.filter_map(|workload| self.stopped_problem(workload)));
        found.extend(self.isolation_problem());
        for (place, slot) in slot::all(&Inputs::new(
            self.spec,
            self.observation,
            &self.record.rollout_record,
            self.view.now,
        )) {
            match slot {
                Slot::Unreachable(lost) => found.push(Finding::new(
                    format!(
                        "Workload {} is {}",
                        lost.name_and_member(),
                        match &lost.member {
                            Some(member) if is_confirmed(self.view, member) =>
                                "off with its member",
                            _ => "out of reach, and may still be running",
                        }
                    ),
                    recovery::advice(self.view, self.name, lost),
                )),
                Slot::Missing | Slot::Failed { serving: None, .. }
                    if self.observation.disputes.is_empty()
                        && self.record.progress() == Progress::Done =>
                {
                    found.push(Finding::new(
                        format!("App {} has no workload for {place}", self.name),
                        self.help("The agent creates one, unless its data is gone. If a member has shut down, the agent first gives it ten minutes to reboot."),
                    ));
                }
                _ => {}
            }
        }
        found
    }

    /// Reports an app that no apply has rolled out since its stack's `isolated` setting changed.
    fn isolation_problem(&self) -> Option<Finding> {
        let (fleet, name) = (self.view.fleet, self.spec.stack.as_deref()?);
        let stack = fleet.stack(name)?;
        let state = match (self.spec.is_isolated, stack.spec.as_ref()?.isolated) {
            (false, true) => "is not isolated, although its stack is",
            (true, false) => "is still isolated, although its stack is not",
            _ => return None,
        };
        self.record.stopped().is_none().then(|| {
            let summary = format!("App {} {state}", self.name);
            let is_change = fleet.apps_of(name).any(|(app, _)| fleet.is_changing(app));
            let help = if is_change {
                "Wait for the rollouts of the stack."
            } else {
                "Run `tofu apply` in the app's configuration."
            };
            Finding {
                is_change,
                ..Finding::new(summary, help)
            }
        })
    }

    /// Reports a stopped workload whose last start failed because of a share.
    fn share_problem(&self, workload: &Workload) -> Option<Finding> {
        let status = self.record.status.as_ref()?;
        let error = status.last_error.as_ref()?;
        let is_own = error.starts_with(&format!("{}: ", workload.name));
        (is_own && share::failure::is_cause_of(error)).then(|| Finding {
            reason: Some(error.clone()),
            next_attempt: status.next_attempt.filter(|_| self.is_repaired_by_agent),
            ..Finding::new(
                format!("Workload {} waits for a share", workload.name),
                self.help("The agent starts the workload when the share is back."),
            )
            .since(status.heartbeat)
        })
    }

    fn stopped_problem(&self, workload: &Workload) -> Option<Finding> {
        let (name, rollout_record) = (&workload.name, &self.record.rollout_record);
        let (app, stop) = (self.name, rollout_record.stop_of(workload));
        let has_missed_autostart = self.observation.missed_autostart.contains(name);
        let what = match stop.map(|stop| &stop.by) {
            _ if rollout_record.is_pending_delete(workload) => return None,
            Some(StopCause::Rollout) => return None,
            Some(StopCause::Person(person)) => format!("Workload {name} was stopped by {person}"),
            _ if let Some(waiting) = self.share_problem(workload) => return Some(waiting),
            // Incus records a start before it lists the instance as running. The report already mentions the unfinished
            // rollout.
            None if has_missed_autostart
                && self.view.fleet.is_changing(self.name)
                && !rollout_record.serves(workload) =>
            {
                return None;
            }
            _ if has_missed_autostart => {
                format!("Workload {name} has not started again since its member went down")
            }
            Some(StopCause::Itself) => format!("Workload {name} has ended by itself"),
            None => format!("Workload {name} is stopped, and no agent has recorded why"),
        };
        let applying = is_unfinished(self.record).then(|| self.record.revision());
        let stays_off = format!(
            "stays off until you run `incus start {name}` or `tofu apply`. `homelabctl start {app}` also waits until it is healthy."
        );
        let (next_attempt, help) = match restart(self.spec, stop, applying) {
            _ if self.spec.r#type == AppType::Agent => (None, self.stopped_agent_help(name)),
            Restart::At(at) if self.is_repaired_by_agent => (
                Some(at),
                format!(
                    "The agent restarts the workload. To keep the workload stopped, run `homelabctl stop {app}` or `homelabctl hold {app}`."
                ),
            ),
            when if self.is_repaired_by_agent
                && (when != Restart::Never || has_missed_autostart && stop.is_none()) =>
            {
                (None, "The agent restarts the workload.".to_owned())
            }
            // Don't suggest `incus start`: that would run the workload without its volumes.
            _ if workload.released => (None, "It stays off until you run `tofu apply`.".to_owned()),
            // The agent records a crash a moment after it.
            _ if self.is_repaired_by_agent && stop.is_none() => (
                None,
                format!("If it has just crashed, the agent restarts it. Otherwise it {stays_off}"),
            ),
            _ => (None, format!("It {stays_off}")),
        };
        Some(Finding {
            since: stop.map(|stop| stop.at),
            next_attempt,
            ..Finding::new(what, help)
        })
    }

    /// Returns the advice for a stopped agent. It differs from other apps, because `homelabctl stop` and `start` refuse
    /// the agent app.
    fn stopped_agent_help(&self, workload: &str) -> String {
        let next = if self.is_repaired_by_agent {
            format!(
                "The acting agent restarts it. To keep an agent stopped, first run `homelabctl hold {}`.",
                self.name
            )
        } else {
            format!("It stays off until you run `incus start {workload}` or `tofu apply`.")
        };
        format!(
            "Without it, its member answers for no `service.address`, and cuts off its apps with an automatic failover. {next}"
        )
    }

    /// Reports the app's phase if the app is not serving or still needs rollout steps.
    fn phase_problem(&self) -> Option<Finding> {
        let (rollout_record, now) = (&self.record.current_record(), self.view.now);
        let phase = phase::of(&Inputs::new(
            self.spec,
            self.observation,
            rollout_record,
            now,
        ));
        let what = format!(
            "App {} is not as declared yet (phase: {})",
            self.name,
            phase.as_str()
        );
        (!matches!(phase, Phase::Serving | Phase::Stopped)
            || phase::has_work(&Inputs::new(
                self.spec,
                self.observation,
                rollout_record,
                now,
            )))
        .then(|| Finding::new(what, self.help("The agent is working on it.")))
    }
}
