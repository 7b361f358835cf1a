//! Takes one group of projects through its phases, to Incus or back to Docker.

use std::pin::pin;
use std::time::{Duration, Instant};

use domain_automation::migrate::{Group, OldContainer, Phase};
use domain_workloads::power::Action;
use domain_workloads::power::sequence::Sequence;
use reconcile::app::power::together;
use reconcile::protection::moves::TIMEOUT;
use reconcile::{clock, snapshot, store};
use tokio::time::timeout;

use super::preview::title;
use super::{Migration, journal, report};
use crate::fleet::cp::Pass;
use crate::fleet::tofu::SavedPlan;
use crate::fleet::{Result, interruptible, text};
use crate::progress;

/// A start that takes longer gets a note.
const USUAL_START: Duration = Duration::from_secs(60);

pub(super) struct Switch<'a> {
    migration: &'a Migration<'a>,
    /// It follows the record.
    group: Group,
    /// The plan that opens the ports, once the phase before has made it.
    opening: Option<SavedPlan>,
}

/// How a group's switch has ended.
pub(super) struct Outcome {
    pub(super) group: Group,
    /// Empty if the group has reached its goal.
    pub(super) errors: Vec<String>,
}

impl<'a> Switch<'a> {
    /// Enters `phase`, and goes on until one side serves or a failure allows no further phase.
    pub(super) async fn run(migration: &'a Migration<'a>, group: Group, phase: Phase) -> Outcome {
        let mut switch = Self {
            migration,
            group,
            opening: None,
        };
        let (started_at, mut errors, mut next) = (Instant::now(), Vec::new(), Some(phase));
        // OpenTofu allows one apply at a time, and an apply outdates the plans before it.
        let mut tofu = None;
        while let Some(phase) = next {
            let mut result = switch.enter(phase);
            if result.is_ok() && phase.is_unfinished() {
                result = Box::pin(switch.perform(phase)).await;
            }
            if result.is_ok() && phase == Phase::Starting {
                tofu = Some(migration.tofu_lock.lock().await);
                result = switch.plan_opening().await;
            }
            next = match result {
                Ok(()) => phase.is_unfinished().then(|| phase.next()),
                Err(error) => {
                    errors.push(crate::describe(&*error));
                    let fleet = store::read_fleet(migration.cluster).await;
                    let was_started = fleet.is_ok_and(|fleet| switch.group.was_started(&fleet));
                    phase
                        .after_failure(was_started)
                        .filter(|_| switch.group.phase() == phase)
                }
            };
            if next != Some(Phase::Opening) {
                drop(tofu.take());
            }
        }
        if switch.group.phase() == Phase::Moved {
            switch.say(&format!(
                "now on Incus. The switch took {}",
                progress::time(started_at.elapsed())
            ));
        }
        let group = switch.group;
        Outcome { group, errors }
    }

    /// Records the phase.
    fn enter(&mut self, phase: Phase) -> Result<()> {
        let (journal, names) = (&self.migration.journal, self.group.names());
        journal.update(|record| {
            if phase == Phase::Switching {
                record.note_containers(&names, &self.group.containers, clock::now());
            }
            record.enter(&names, phase);
        })?;
        let record = journal.record();
        for (name, project) in &mut self.group.projects {
            project.clone_from(&record.projects[name]);
            // A project whose file the user has deleted has nothing to override.
            if phase.has_opened() || !std::path::Path::new(&project.file).exists() {
                journal::open_ports(project)?;
            } else {
                journal::close_ports(project)?;
            }
        }
        Ok(())
    }

    async fn perform(&mut self, phase: Phase) -> Result<()> {
        let (migration, docker) = (self.migration, &self.migration.docker);
        match phase {
            Phase::Switching => {
                self.say("stopping the old containers, and copying their last changes");
                docker.stop(&self.old_containers()).await?;
                for (name, project) in &self.group.projects {
                    let starts = Some(docker.last_starts(&project.old_containers).await?);
                    migration.journal.update(|record| {
                        record
                            .projects
                            .entry(name.clone())
                            .and_modify(|one| one.last_starts = starts);
                    })?;
                }
                migration.copier(&self.group).copy(Pass::Last).await
            }
            Phase::Starting => {
                self.check_copy_is_current().await?;
                self.say("starting the new apps");
                let mut start = pin!(self.power(Action::Start));
                match timeout(USUAL_START, &mut start).await {
                    Ok(started) => started?,
                    Err(_) => {
                        self.say(&report::slow_start(&self.group));
                        start.await?;
                    }
                }
                self.check_copy_is_current().await
            }
            Phase::Opening => {
                // An interrupted command has left no plan. Such a group has no others beside it.
                if self.opening.is_none() {
                    self.plan_opening().await?;
                }
                match self.opening.take() {
                    Some(plan) => migration.apply(plan).await,
                    None => Ok(()),
                }
            }
            Phase::Stopping => {
                self.say("stopping the new apps");
                self.power(Action::Stop).await?;
                // This keeps an apply from running the jobs. It fails only if other apps run in the stack.
                let _ = migration
                    .keep_stopped(std::slice::from_ref(&self.group))
                    .await;
                Ok(())
            }
            Phase::Returning => {
                self.say("starting the old containers");
                docker.start(&self.old_containers()).await
            }
            Phase::Waiting | Phase::Moved => Ok(()),
        }
    }

    /// Fails if an old container has run since the last copy began.
    async fn check_copy_is_current(&self) -> Result<()> {
        self.migration.check_old_are_stopped(&self.group).await?;
        for (name, project) in &self.group.projects {
            let starts = self
                .migration
                .docker
                .last_starts(&project.old_containers)
                .await?;
            if project.last_starts != Some(starts) {
                return Err(
                    format!("the old containers of {name} have run since the last copy").into(),
                );
            }
        }
        Ok(())
    }

    /// Plans the ports and the first runs of the jobs.
    async fn plan_opening(&mut self) -> Result<()> {
        let services = self.group.services();
        let targets = services.filter(|one| one.has_ports || one.is_job);
        let targets = Vec::from_iter(targets.map(|one| one.address.as_str()));
        for (_, project) in &self.group.projects {
            journal::open_ports(project)?;
        }
        if !targets.is_empty() {
            self.say("the new apps are healthy, and get their ports");
            self.opening = self.migration.plan(&targets).await?;
        }
        Ok(())
    }

    /// Stops all new apps, or starts those whose containers ran. Fails if one is out of reach.
    async fn power(&self, action: Action) -> Result<()> {
        let cluster = self.migration.cluster;
        let fleet = snapshot::read_basic(cluster).await?.fleet;
        let units = Vec::from_iter(self.group.units());
        let apps = if action == Action::Start {
            let projects = self.group.projects.iter();
            let services = projects.flat_map(|(_, project)| project.apps_to_start());
            Vec::from_iter(services.map(|one| one.name.clone()))
        } else {
            // Other apps may have joined a stack since the move.
            let own = |app: &String| self.group.services().any(|one| one.name == *app);
            Vec::from_iter(units.iter().flat_map(|unit| unit.apps(&fleet)).filter(own))
        };
        let sequence = Sequence::new(&fleet, &units, &apps, action);
        let context = interruptible(cluster, TIMEOUT);
        let outcomes = Box::pin(together::run_all(&context, &sequence, action, &|_, _| {})).await;
        let mut errors = Vec::new();
        for (app, outcome) in outcomes {
            match outcome {
                Some(Ok(skipped)) => {
                    errors.extend(skipped.warnings);
                    let evacuated = skipped.evacuated.iter();
                    errors
                        .extend(evacuated.map(|name| format!("the member of {name} is evacuated")));
                }
                Some(Err(error)) => errors.push(format!(
                    "the {} of app {app} has failed: {}",
                    action.verb(),
                    error.describe_in_full()
                )),
                None => {}
            }
        }
        if errors.is_empty() {
            return Ok(());
        }
        Err(errors.join("\n").into())
    }

    fn old_containers(&self) -> Vec<OldContainer> {
        let projects = self.group.projects.iter();
        Vec::from_iter(projects.flat_map(|(_, project)| project.old_containers.clone()))
    }

    /// A closed stdout must not stop the switch.
    fn say(&self, line: &str) {
        drop(text::print([format!("{}: {line}.", title(&self.group))]));
    }
}
