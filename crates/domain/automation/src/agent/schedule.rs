//! Tracks when each of the agent's tasks may run again, based on the [`Action`] that the task last returned.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::unit::Unit;

use super::timers::Timers;

/// The retry delays in seconds for a task that didn't finish its work. All further retries use the last delay.
const BACKOFF: [u64; 6] = [2, 10, 30, 60, 120, 300];

/// Identifies a task. Tasks with different keys may run concurrently.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum TaskKey {
    /// The rollouts and repairs of an app.
    App(String),
    /// The hosts files of a stack.
    Hosts(String),
    /// The restart of a stack on shared storage.
    Recovery(String),
    /// The hosts files on a private network.
    Names(String),
    /// The tunnels of a private network.
    Network(String),
    /// The move of an app's or a stack's data.
    Move(Unit),
    /// The join of a member.
    Join(String),
    /// The rolling reboot.
    Reboot,
    /// The check whether members need a reboot.
    RebootCheck,
    /// The end of the site's shutdown.
    Shutdown,
    /// The lookups of the images with `track = "auto"`.
    Lookups,
    /// The automatic update of an app, or of one app in a stack.
    Update(Unit),
    /// The history of members' failures and returns.
    History,
    /// The restarts of unhealthy workloads. They share one key, so the whole fleet has one restart at a time.
    Restart,
    /// Switching the autostart of workloads between Incus and the agent.
    Autostart,
    /// The clean-up on a member that has returned after a failover.
    RescueOldData(Unit),
    /// Thawing workloads that a process froze and then abandoned.
    Thaw(Unit),
    /// The standby copy of an app's or a stack's data.
    Copy(Unit),
    /// The backups to one repository.
    Backup(String),
    /// The check that the recorded copies exist.
    CheckCopies,
    /// The collector of retired volumes.
    Collect,
    /// The restore tests. They share one key, because each needs as much memory as its apps.
    RestoreTest,
    /// The clean-up after the CLI was killed during a restore test or `homelabctl files`.
    Sweep,
    /// The clean-up after a process was killed while it ran hooks on a member.
    HookRunners,
    /// The runs of a `homelab_job`.
    Run(String),
}

/// The result of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// The task may run again as soon as a pass finds work for it.
    AwaitChange,
    /// The task may run again after this time, or earlier if its [`Version`] changes.
    Requeue(Duration),
}

/// A task's inputs, such as its app's revision. When they change, the agent cancels the task and drops its retry delay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Version(pub(crate) String);

#[derive(Debug, Default)]
pub(super) struct Schedule(BTreeMap<TaskKey, Requeued>);

#[derive(Debug)]
struct Requeued {
    version: Version,
    /// How often the task has run with the inputs in `version`.
    runs: usize,
    /// The uptime of the agent at which the next run may start.
    not_before: Duration,
}

impl Schedule {
    /// Records the result of a task.
    pub(super) fn finish(
        &mut self,
        key: TaskKey,
        version: Version,
        action: Action,
        uptime: Duration,
    ) {
        if let Action::Requeue(delay) = action {
            let runs = self.runs(&key, &version) + 1;
            self.0.insert(
                key,
                Requeued {
                    version,
                    runs,
                    not_before: uptime + delay,
                },
            );
        }
    }

    /// Whether a task may start now. If not, schedules a pass for the time at which the task is due.
    pub(super) fn is_due(&self, key: &TaskKey, version: &Version, timers: &mut Timers) -> bool {
        self.get(key, version)
            .is_none_or(|last| timers.uptime_reached(last.not_before))
    }

    /// Returns the delay to apply if the task's next run fails. The delay grows with each run.
    pub(super) fn backoff(&self, key: &TaskKey, version: &Version) -> Duration {
        let runs = self.runs(key, version);
        Duration::from_secs(BACKOFF[runs.min(BACKOFF.len() - 1)])
    }

    /// Returns how often the task has been requeued with these inputs.
    pub(super) fn runs(&self, key: &TaskKey, version: &Version) -> usize {
        self.get(key, version).map_or(0, |last| last.runs)
    }

    pub(super) fn reset(&mut self, key: &TaskKey) {
        self.0.remove(key);
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&TaskKey) -> bool) {
        self.0.retain(|key, _| keep(key));
    }

    fn get(&self, key: &TaskKey, version: &Version) -> Option<&Requeued> {
        self.0.get(key).filter(|last| last.version == *version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_requeue_delays_only_its_own_key_and_version() {
        let (app, hosts) = (
            TaskKey::App("web".to_owned()),
            TaskKey::Hosts("web".to_owned()),
        );
        let [first, second] = ["1", "2"].map(|text| Version(text.to_owned()));
        let (mut schedule, mut timers) = (Schedule::default(), Timers::default());
        let delay = schedule.backoff(&app, &first);
        schedule.finish(
            app.clone(),
            first.clone(),
            Action::Requeue(delay),
            Duration::ZERO,
        );
        schedule.finish(
            hosts.clone(),
            first.clone(),
            Action::AwaitChange,
            Duration::ZERO,
        );
        timers.begin_pass(Duration::ZERO);
        assert!(
            schedule.is_due(&app, &second, &mut timers)
                && schedule.is_due(&hosts, &first, &mut timers)
        );
        assert!(!schedule.is_due(&app, &first, &mut timers));
        assert_eq!(timers.next(), delay);
        timers.begin_pass(delay);
        assert!(schedule.is_due(&app, &first, &mut timers));
        assert!(schedule.backoff(&app, &first) > schedule.backoff(&app, &second));
    }
}
