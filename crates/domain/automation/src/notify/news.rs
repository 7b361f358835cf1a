//! Collects the problems and events of one agent pass that may need a notification.

use core::time::Duration;

use domain_fleet::report::object::Object;
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::history::{Event, EventKind};
use domain_fleet::view::FleetView;
use domain_protection::readiness;

/// How long a problem must last before it is reported.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);

/// How long a problem must last during a rollout, a move, a join or a reboot, where problems are expected.
const PATIENCE_IN_CHANGE: Duration = Duration::from_secs(30 * 60);

/// How long an agent must fail to read the cluster before it reports that. Electing a new database leader takes up to a
/// minute.
const PATIENCE_WITHOUT_CLUSTER: Duration = Duration::from_secs(3 * 60);

/// What one pass has found.
#[derive(Debug, Clone, Default)]
pub struct News {
    /// Each problem, with the time that it must last before it is reported.
    pub(super) problems: Vec<(Finding, Duration)>,
    pub(super) events: Vec<Event>,
    /// Whether an automatic failover is running, or is about to begin.
    pub(super) is_failing_over: bool,
}

impl News {
    /// Collects the news from a status report. Skips the apps and jobs that are on hold.
    pub fn of(view: &FleetView<'_>, report: &Report) -> Self {
        let fleet = view.fleet;
        let is_held = |finding: &&Finding| matches!(&finding.object, Object::App(app) | Object::Job(app) if fleet.hold(app, view.now).is_some());
        let is_expected = |finding: &Finding| match &finding.object {
            Object::Join(member) => !fleet
                .joins
                .get(member)
                .is_some_and(|record| record.is_refusal()),
            Object::Member(member) => fleet.rebooting() == Some(member),
            Object::App(app) => fleet.is_changing(app) || fleet.rebooting().is_some(),
            Object::Job(_) => fleet.reboot.is_some(),
            _ => false,
        };
        let forecasts = report
            .notes
            .iter()
            .filter(|note| matches!(note.object, Object::Resource(_) | Object::Certificate(_)));
        let problems = report
            .problems
            .iter()
            .filter(|finding| !is_held(finding))
            .chain(forecasts);
        let events = fleet.history.values().filter(|event| {
            matches!(
                event.kind,
                EventKind::Failover
                    | EventKind::Update
                    | EventKind::Reboot
                    | EventKind::Sync
                    | EventKind::Missed
                    | EventKind::Console
            )
        });
        Self {
            problems: problems
                .map(|one| {
                    (
                        one.clone(),
                        if is_expected(one) {
                            PATIENCE_IN_CHANGE
                        } else {
                            PATIENCE
                        },
                    )
                })
                .collect(),
            events: events.cloned().collect(),
            is_failing_over: readiness::is_any_under_way(view),
        }
    }

    /// Returns the news of an agent whose pass has failed.
    pub fn without_cluster(agent: &str, error: &str) -> Self {
        let help = "The agent changes nothing until it can. Check that most members are on, and that they reach each other.";
        let finding = Finding::new(format!("Agent {agent} can't read the cluster"), help)
            .about(Object::Agent(agent.to_owned()));
        Self {
            problems: vec![(
                Finding {
                    reason: Some(error.to_owned()),
                    ..finding
                },
                PATIENCE_WITHOUT_CLUSTER,
            )],
            ..Self::default()
        }
    }
}
