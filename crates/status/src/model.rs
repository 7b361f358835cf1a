//! The documents that `/status.json` and `homelabctl status --json` print. Scripts read them, so fields are only added.

mod runs;

pub use domain_automation::agent::report::AppState;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::Device;
pub use runs::{Job, JobState, Run, RunResult};

/// What one agent knows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentStatus {
    /// The instance name of the agent.
    pub agent: String,
    /// `None` on a standalone server.
    pub member: Option<String>,
    pub version: String,
    pub is_acting: bool,
    /// The number of complete passes since the agent has started.
    pub passes: u64,
    pub failed_passes: u64,
    #[serde(default)]
    pub outcomes: domain_automation::agent::outcomes::Outcomes,
    /// Why the last pass has failed. If set, `fleet` is outdated.
    pub read_error: Option<String>,
    /// The result of the last complete pass.
    pub fleet: Option<FleetStatus>,
    /// Sampled once a minute.
    #[serde(default)]
    pub usage: domain_automation::usage::Usage,
    /// Only the console looks for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub newer_images: Vec<NewerImage>,
    /// The host names of the page. `None` until the agent has read the fleet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hosts: Option<Vec<String>>,
}

/// What `homelabctl outdated` says about an app that has a newer image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewerImage {
    pub app: String,
    pub has_moved: bool,
    pub minor: Option<String>,
    pub major: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FleetStatus {
    /// The first sentence of `homelabctl status`.
    pub summary: String,
    pub read_at: Timestamp,
    /// The name and member of the acting agent; `None` if no agent acts.
    pub acting_agent: Option<String>,
    pub problems: Vec<Finding>,
    pub notes: Vec<Finding>,
    /// Empty on a standalone server.
    pub members: Vec<Member>,
    /// The machines that have not joined yet.
    pub joins: Vec<Join>,
    pub apps: Vec<App>,
    #[serde(default)]
    pub jobs: Vec<Job>,
    /// The rollouts, moves, restores and reboots that are running.
    pub changes: Vec<Change>,
    pub copies: Vec<DataCopy>,
    pub backups: Vec<DataCopy>,
    #[serde(default)]
    pub restore_tests: Vec<RestoreTest>,
    /// The git branches that `homelabctl sync` follows.
    #[serde(default)]
    pub syncs: Vec<GitSync>,
    /// The devices. Only `homelabctl` lists them, because the agents don't use NATS.
    #[serde(default)]
    pub devices: Vec<Device>,
    /// The latest changes, newest first.
    pub history: Vec<Event>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Such as `app web` or `member m2`.
    pub object: String,
    /// One sentence without a full stop.
    pub summary: String,
    pub reason: Option<String>,
    pub since: Option<Timestamp>,
    pub next_attempt: Option<Timestamp>,
    /// Advice, with commands between backticks.
    pub help: String,
    /// Whether the problem is only that a change is running, which `changes` lists too.
    #[serde(default)]
    pub is_change: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub name: String,
    pub state: MemberState,
    /// The last heartbeat of an offline member.
    pub offline_since: Option<Timestamp>,
    /// Who has confirmed that the member is off: a person, or `sanlock`.
    pub fenced_by: Option<String>,
    /// The apps that can restart on another member only once this failed member is fenced.
    pub waiting_apps: Vec<String>,
    /// The number of workloads, without agents.
    pub workloads: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MemberState {
    Online,
    Offline,
    /// A rolling reboot has taken the member down.
    Rebooting,
    Evacuated,
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Join {
    pub member: String,
    /// A keyword such as `waiting-for-host`, `joining` or `suspect`.
    pub state: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct App {
    pub name: String,
    pub r#type: String,
    pub stack: Option<String>,
    pub state: AppState,
    /// The `phase` of the resource.
    pub phase: String,
    /// The image as the user wrote it. After a rollback, it is the one that runs again.
    pub image: String,
    pub image_digest: Option<String>,
    /// The declared number of replicas.
    pub replicas: usize,
    /// The number of replicas that have a healthy workload.
    pub healthy_replicas: usize,
    pub workloads: Vec<Workload>,
    pub endpoints: Vec<Endpoint>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    pub name: String,
    pub member: Option<String>,
    /// As in `workloads` of the resource, such as `running` or `lost`.
    pub status: String,
    /// Whether the workload runs, has passed its check, and has not failed it since.
    pub is_healthy: bool,
    /// Whether the workload runs, but its network lease has ended.
    #[serde(default)]
    pub is_cut_off: bool,
    /// The start of the current run.
    #[serde(default)]
    pub started_at: Option<Timestamp>,
    /// The restarts after crashes and failed checks.
    #[serde(default)]
    pub restarts: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    /// Such as `192.168.1.220:80` or `192.168.1.220:53/udp`.
    pub address: String,
    /// Set if the port or the app's health check shows that the endpoint speaks HTTP.
    pub url: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Such as `app web`, `stack wiki` or `fleet`.
    pub object: String,
    /// One sentence without a full stop.
    pub activity: String,
    /// A person as `user@host`, or `the agent`.
    pub by: String,
    pub since: Option<Timestamp>,
    /// The finished and all replicas of a rollout.
    pub progress: Option<Progress>,
    /// What a rollout waits for, such as `the image redis:8`. Only `homelabctl` reads it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// How far that has come, such as `20s left`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_detail: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub done: usize,
    pub total: usize,
}

/// The last restore test of an app or a stack.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreTest {
    pub object: String,
    /// The id of the backup.
    pub backup: String,
    pub at: Timestamp,
    pub has_failed: bool,
    pub last_success: Option<Timestamp>,
}

/// The standby copy or the backup of an app or a stack.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataCopy {
    /// Such as `app db` or `stack wiki`.
    pub object: String,
    pub every_seconds: u64,
    /// The time that the last good copy shows.
    pub last: Option<Timestamp>,
    /// The member that has a standby copy.
    pub member: Option<String>,
    pub is_overdue: bool,
    /// Whether the last attempt has failed.
    pub has_failed: bool,
    /// `None` for a backup.
    #[serde(default)]
    pub failover: Option<Failover>,
    /// The last runs of a backup, newest first. Empty for a standby copy.
    #[serde(default)]
    pub runs: Vec<Run>,
}

/// What happens if the member of an app or a stack fails now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failover {
    /// Whether the agents would restart it from its copy without a person.
    pub is_automatic: bool,
    /// Why a declared automatic failover can't happen now.
    pub obstacle: Option<String>,
    /// `None` if the declared failover is manual.
    pub max_loss_seconds: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GitSync {
    pub name: String,
    /// The URL of the repository, without a login.
    pub source: String,
    /// `None` for the repository's default branch.
    pub branch: Option<String>,
    pub state: SyncState,
    pub applied_commit: Option<String>,
    pub applied_at: Option<Timestamp>,
    /// The branch's newest commit, unless it is applied.
    pub pending_commit: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SyncState {
    Synced,
    Applying,
    /// The newest commit waits for a person.
    Waiting,
    /// The fetch, the plan or the apply has failed.
    Failing,
    Silent,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub time: Timestamp,
    pub kind: domain_fleet::store::history::EventKind,
    pub subject: String,
    pub text: String,
    pub reason: Option<String>,
    pub by: String,
}

impl FleetStatus {
    /// Removes what apps, restic, git and OpenTofu have printed, for readers who have no access to Incus.
    #[must_use]
    pub fn without_output(mut self) -> Self {
        let of_findings = self
            .problems
            .iter_mut()
            .chain(&mut self.notes)
            .map(|finding| &mut finding.reason);
        let of_events = self.history.iter_mut().map(|event| &mut event.reason);
        let of_jobs = self.jobs.iter_mut().flat_map(|job| &mut job.runs);
        let of_backups = self.backups.iter_mut().flat_map(|backup| &mut backup.runs);
        let of_runs = of_jobs.chain(of_backups).map(|run| &mut run.reason);
        for reason in of_findings.chain(of_events).chain(of_runs).flatten() {
            reason.truncate(domain_spec::value::output::without_output(reason).len());
        }
        self
    }
}
