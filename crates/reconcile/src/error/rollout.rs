//! Why a rollout or removal can't reach its goal.

use domain::app::adoption::Refusal as Refused;
use domain::app::rollout::placement::NoMember;
use domain::app::rollout::step_results::CreateFailed;
use domain::app::rollout::{Conflict, Failure};

#[derive(Debug, thiserror::Error)]
pub enum RolloutError {
    /// A rollout failed. The old workloads keep serving.
    #[error("generation {} of app {app} failed", failure.record.generation)]
    RolloutFailed { app: String, failure: Box<Failure> },
    /// A name that is needed belongs to something else.
    #[error("the instance name {} that app {app} needs is taken", conflict.name)]
    Conflict { app: String, conflict: Conflict },
    /// Instances that were made by hand cannot be taken over; nothing was changed.
    #[error("taking over instances for app {app}")]
    Adoption { app: String, refused: Vec<Refused> },
    /// Other processes keep overwriting a network forward.
    #[error(
        "another process keeps overwriting the network forward of {listen}; apply again when it has finished"
    )]
    ForwardOverwritten { listen: String },
    /// No network forward can lead to a workload.
    #[error(
        "`service` can't lead to {workload}, which has no IPv4 address on a managed bridge; its image must run a DHCP client"
    )]
    NoAddress { workload: String },
    /// A workload can't get the names of its stack.
    #[error("the hosts file of {workload} can't take the names of its stack: {reason}")]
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
    /// The agent has continued the rollout of a paused apply, without success.
    #[error("the agent continued the rollout of app {app}, and it failed: {error}")]
    AgentFailed { app: String, error: String },
    /// Workloads may be running on members that do not answer, and nothing may run beside them.
    #[error("app {app} cannot be changed while workloads may be running on members that do not answer: {}", workloads.join(", "))]
    Irreplaceable { app: String, workloads: Vec<String> },
    /// A workload could not be made.
    #[error("a workload could not be made")]
    Unmade(#[source] CreateFailed),
    /// Workloads that are to be deleted are on members that do not answer.
    #[error("workloads of app {app} are on members that do not answer: {}", workloads.join(", "))]
    OutOfReach { app: String, workloads: Vec<String> },
}
