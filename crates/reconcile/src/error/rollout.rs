//! Why a rollout or removal can't reach its goal.

use domain_workloads::adoption::Refusal as Refused;
use domain_workloads::rollout::placement::NoMember;
use domain_workloads::rollout::step_results::CreateFailed;
use domain_workloads::rollout::{Conflict, Failure};

#[derive(Debug, thiserror::Error)]
pub enum RolloutError {
    #[error(transparent)]
    Identity(domain_spec::app::oci::IdentityError),
    /// This build has no launcher for the architecture of an instance.
    #[error(
        "this build has no launcher for {0}. In homelab's source folder, run `rustup target add \
         {0}-unknown-linux-musl` and `make install`"
    )]
    NoLauncher(String),
    /// A share has prevented a workload from starting.
    #[error("{0}")]
    Share(String),
    /// A rollout failed. The old workloads keep serving.
    #[error("generation {} of app {app} failed", failure.record.generation)]
    RolloutFailed { app: String, failure: Box<Failure> },
    /// Another instance has the name that a new workload needs.
    #[error("app {app} needs the instance name {}, but that name is taken", conflict.name)]
    Conflict { app: String, conflict: Conflict },
    /// The imported instances can't be adopted, and nothing was changed.
    #[error("taking over instances for app {app}")]
    Adoption { app: String, refused: Vec<Refused> },
    /// Other processes keep overwriting a network forward.
    #[error(
        "another process keeps overwriting the network forward that listens on {listen}; apply again when that process has finished"
    )]
    ForwardOverwritten { listen: String },
    /// A workload has no address to which a network forward could send traffic.
    #[error(
        "`service` can't forward to the workload {workload}, which has no IPv4 address on a managed bridge; its image must run a DHCP client"
    )]
    NoAddress { workload: String },
    /// The names of other apps can't be written to a workload's hosts file.
    #[error("can't write the hosts file of the workload {workload}: {reason}")]
    HostsFile {
        workload: String,
        reason: &'static str,
    },
    /// No member can take a workload.
    #[error("placing a workload of app {app}")]
    NoMember {
        app: String,
        #[source]
        cause: NoMember,
    },
    /// The agent took over the rollout from this apply, and the rollout failed.
    #[error("the agent continued the rollout of app {app}, and the rollout failed: {error}")]
    AgentFailed { app: String, error: String },
    /// Workloads may be running on members that do not answer, and the app must never run twice.
    #[error("app {app} cannot be changed while these workloads may be running on members that do not answer: {}", workloads.join(", "))]
    Irreplaceable { app: String, workloads: Vec<String> },
    #[error("app {app} has not become healthy on {member} yet")]
    MoveWaits { app: String, member: String },
    /// A check has refused the next step of a move, a copy, a backup or a restore.
    #[error("{0}")]
    Refused(String),
    /// A move has failed, and was rolled back with all data.
    #[error("{unit} could not move, and keeps its member and its data: {error}")]
    MoveFailed { unit: String, error: String },
    #[error("the {noun} of {unit} has failed: {error}")]
    RestoreFailed {
        noun: &'static str,
        unit: String,
        error: String,
    },
    #[error("`restic {command}` has ended with {code}: {output}")]
    Restic {
        command: String,
        code: i64,
        output: String,
    },
    /// A move has lost the volumes on its new member.
    #[error("{0}")]
    MoveStranded(String),
    /// A move has lost its old volumes too.
    #[error("{0}")]
    MoveLost(String),
    /// A move can't continue now, and its apps may be stopped.
    #[error(
        "the {noun} of {unit} can't continue now: {obstacle}. The agent tries again, and so does the same command. `homelabctl status` names the other ways out"
    )]
    MovePaused {
        noun: &'static str,
        unit: String,
        obstacle: String,
    },
    /// Incus has failed to create a workload.
    #[error("a workload could not be created")]
    Unmade(#[source] CreateFailed),
    /// Workloads that are to be deleted are on members that do not answer.
    #[error("these workloads of app {app} are on members that do not answer: {}", workloads.join(", "))]
    OutOfReach { app: String, workloads: Vec<String> },
}
