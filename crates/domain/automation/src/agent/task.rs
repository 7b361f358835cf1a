//! The kinds of background tasks that the acting agent can start.

use domain_fleet::store::AppRecord;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::unit::Unit;
use domain_workloads::rollout::grace::Grace;
use domain_workloads::rollout::policy::Scope;

use super::tasks::PendingJoin;

#[derive(Debug, Clone)]
pub enum Task {
    /// Writes a rollout record that says who has stopped a workload, or which workload must move.
    Note {
        record: Box<AppRecord>,
        rollout_record: Box<RolloutRecord>,
    },
    /// Starts workloads after a boot of their member.
    Start {
        record: Box<AppRecord>,
        workloads: Vec<String>,
    },
    /// Executes the steps of a rollout or removal.
    Resume {
        record: Box<AppRecord>,
        scope: Scope,
    },
    /// Writes a rollout record that counts the restart, and then restarts an unhealthy workload.
    Restart {
        record: Box<AppRecord>,
        rollout_record: Box<RolloutRecord>,
        workload: String,
        /// The time after which the workload is killed.
        grace: Grace,
    },
    /// Repairs the hosts files of a stack.
    SyncHosts {
        stack: String,
    },
    /// Repairs the hosts files on a private network.
    SyncNames(String),
    /// Repairs and probes the tunnels of a private network.
    CheckNetwork(String),
    /// Deletes this helper instance, which an interrupted run of hooks has left.
    DeleteHookRunner(String),
    /// Continues a move that its process has abandoned.
    Move {
        unit: Unit,
    },
    /// Takes a stack on shared storage off a fenced member.
    RecoverStack(Box<domain_protection::recovery::StackRecovery>),
    /// Runs a data protection task for an app or a stack, such as a copy, a backup or a failover.
    Protect {
        unit: Unit,
        duty: domain_protection::duty::Duty,
    },
    /// Forgets the copies whose volumes are gone.
    CheckCopies,
    /// Deletes the retired volumes that are due.
    Collect,
    SetAutostart(Vec<domain_protection::autostart::Change>),
    /// Joins a machine once it is ready.
    Join(Box<PendingJoin>),
    /// Stores the record of a rolling reboot, if members need one.
    BeginReboot,
    /// Continues a rolling reboot that no other process works on.
    ContinueReboot,
    /// Marks the workloads that a shutdown has stopped, and deletes its record.
    EndShutdown(Vec<domain_protection::autostart::Change>),
    /// Looks up the digests of images.
    LookUp(Vec<domain_fleet::store::lookup::Lookup>),
    /// Takes one step of an automatic update.
    Update {
        record: Box<AppRecord>,
        step: crate::update::Step,
    },
    /// Monitors the current run of a `homelab_job`. If there is none, starts the run that is due by its schedule.
    Run(String),
    /// Adds events to the history.
    Log {
        events: Vec<domain_fleet::store::history::Event>,
    },
}
