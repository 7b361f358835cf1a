//! The rollout state that a process keeps only in memory, such as the results of its steps and health checks. Incus
//! doesn't store this state, so it is lost when the process exits.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use domain_fleet::observation::Probe;
use domain_fleet::unit::UnitsByMember;
use domain_spec::value::moment::Moment;

use super::silence::SilentMembers;
use super::step_results::StepResults;

#[derive(Debug, Clone, Default)]
pub struct Memory {
    pub steps: StepResults,
    pub health: HealthResults,
    pub silent_members: SilentMembers,
    pub reserved: Reserved,
}

impl Memory {
    #[expect(clippy::disallowed_types, reason = "the value never changes")]
    pub(super) fn empty() -> &'static Self {
        static EMPTY: std::sync::LazyLock<Memory> = std::sync::LazyLock::new(Memory::default);
        &EMPTY
    }
}

#[derive(Debug, Clone, Default)]
pub struct HealthResults {
    /// The results of this pass's health checks, by instance name.
    pub probes: BTreeMap<String, Probe>,
    pub checked_at: Option<Moment>,
    /// The workloads that have restarted, according to events, and have not been checked since.
    pub restarted: BTreeSet<String>,
    /// Whether the health checks were interrupted, and at least one candidate has not been checked since. An
    /// interruption restarts each candidate's `min_healthy_time`.
    pub has_gap: bool,
}

/// The members and addresses that this process has chosen for other apps' new workloads, which Incus doesn't list yet.
#[derive(Debug, Clone, Default)]
pub struct Reserved {
    /// The apps and stacks on each member. Also includes the fleet's stacks, which may have no instance yet.
    pub units: UnitsByMember,
    pub addresses: BTreeSet<Ipv4Addr>,
}
