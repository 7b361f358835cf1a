//! Remembers, in memory, the results of earlier steps for one member.
//!
//! Incus reveals some facts only in an error, such as that the daemon still uses a volume or that a member has the only
//! copy of an image. Incus also keeps no trace of a forced removal.

use std::collections::BTreeSet;
use std::time::Duration;

use domain_fleet::member::MemberSpec;
use domain_machines::member::decision::Decision;
use domain_machines::member::history::History;
use domain_machines::member::observation::{Candidate, Cluster as ObservedCluster, Observation};
use domain_machines::member::removal::{Waiting, both_vote};
use domain_machines::member::step::Step;
use incus::cluster::join;
use incus::cluster::member::parse_removal_blockers;
use tokio::time::Instant;

use crate::error::{Error, StepError};

const MAX_BUSY_EVACUATIONS: u32 = 5;
const MAX_LATE_COPIES: u32 = 10;

/// The history of one member operation.
#[derive(Debug, Clone, Default)]
pub struct Attempts {
    pub(super) history: History,
    busy_volumes: BTreeSet<String>,
    sole_images: BTreeSet<String>,
    outside_since: Option<Instant>,
    distrusted_since: Option<Instant>,
    both_vote_since: Option<Instant>,
    waiting_since: Option<Instant>,
    /// The value of `asked_to_join` before the current step, restored if the step fails.
    asked_before: bool,
    steps: u32,
    /// The number of evacuations that have failed because an instance was busy.
    busy_evacuations: u32,
    /// Whether this operation has deleted standby copies.
    has_deleted_copies: bool,
    /// The number of removals that have failed because the agent had begun another copy.
    late_copies: u32,
    /// Whether a pass returns before it enters a new state, so that the caller can show that state.
    announces: bool,
    /// The keyword of the last state that a pass has announced to the caller.
    announced: &'static str,
}

impl Attempts {
    pub(super) fn announcing() -> Self {
        Self {
            announces: true,
            ..Self::default()
        }
    }

    /// Whether the pass must return `decision` instead of executing it.
    pub(super) fn must_announce(&mut self, decision: &Decision) -> bool {
        let is_new =
            core::mem::replace(&mut self.announced, decision.keyword()) != decision.keyword();
        self.announces && is_new
    }

    /// Returns the number of steps taken, as a measure of progress. Revoking a token doesn't count, because each failed
    /// join creates a new token.
    pub fn steps(&self) -> u32 {
        self.steps
    }

    /// Starts a new pass. Forgets the last version mismatch, because the machine may have been updated.
    pub(super) fn begin(&mut self) {
        self.history.version_error = None;
    }

    /// Updates three timers. They measure how long the machine has rejected our certificate, how long it has been
    /// outside the cluster without a database, and how long both members of a two-member cluster have been voters.
    pub(super) fn update_timers(&mut self, spec: &MemberSpec, observation: &Observation) {
        let is_listed = |seen: &ObservedCluster| seen.member(&spec.name).is_some();
        let is_in_transit = match &observation.candidate {
            Candidate::NoDatabase { .. } => true,
            Candidate::Untrusting { fingerprint } => observation
                .cluster
                .as_ref()
                .is_some_and(|seen| seen.fingerprint == *fingerprint),
            Candidate::Unreachable(_) | Candidate::Trusting(_) => false,
        };
        let is_outside = is_in_transit && !observation.cluster.as_ref().is_some_and(is_listed);
        let both_vote = observation.cluster.as_ref().is_some_and(both_vote);
        let is_distrusted = matches!(observation.candidate, Candidate::Untrusting { .. });
        let distrusted = since(&mut self.distrusted_since, is_distrusted);
        self.history.distrusted_for = distrusted.unwrap_or_default();
        let outside = since(&mut self.outside_since, is_outside);
        self.history.unlisted_for = outside.unwrap_or_default();
        let both_vote = since(&mut self.both_vote_since, both_vote);
        self.history.both_voted_for = both_vote.unwrap_or_default();
    }

    /// Records whether other members are being removed too, and how long this removal has waited for them.
    pub(super) fn record_other_removals(&mut self, others: bool) {
        let waited = self.waiting_since.map(|since| since.elapsed());
        self.history.others_leave = others;
        self.history.waited_for_others = waited.unwrap_or_default();
    }

    /// Starts or continues `waiting_since` if this removal waits for other members' removals. Otherwise clears it.
    pub(super) fn waits_for(&mut self, waiting: &Waiting) {
        since(&mut self.waiting_since, *waiting == Waiting::Others);
    }

    /// Copies `busy_volumes` and `sole_images`, which Incus reveals only in errors, to the member `name` in `seen`.
    pub(super) fn annotate(&self, seen: &mut ObservedCluster, name: &str) {
        if let Some(member) = seen.members.iter_mut().find(|member| member.name == name) {
            member.busy_volumes = self.busy_volumes.clone();
            member.sole_images = self.sole_images.clone();
        }
    }

    /// Records a step. Call this before running the step, because Incus may execute it and the response may be lost.
    pub(super) fn record_step(&mut self, step: &Step) {
        self.asked_before = self.history.asked_to_join;
        self.steps += counted(step);
        match step {
            Step::Join(_) => self.history.asked_to_join = true,
            Step::DeleteCopies { .. } => self.has_deleted_copies = true,
            Step::Remove { force: true, .. } => self.history.forced_out = true,
            _ => {}
        }
    }

    /// Records a failed step. Returns `Ok` if the next decision can react to the failure, such as a volume in use.
    /// Otherwise returns the error, and the caller decides whether to retry.
    pub(super) fn record_failure(&mut self, step: &Step, error: Error) -> Result<(), Error> {
        let message = error.describe();
        match step {
            Step::Join(join) if matches!(error, Error::Member(StepError::MemberStep { .. })) => {
                self.join_failed(&join.server_fingerprint, &error, message);
            }
            Step::DeleteVolume { volume, .. } if message.contains("in use") => {
                self.busy_volumes.insert(volume.clone());
            }
            // Retry, because Incus fails the evacuation if it can't stop an instance at once. An agent's instance can
            // be busy, because an agent modifies it after a hand-over.
            Step::Evacuate { .. }
                if message.contains("is busy") && self.busy_evacuations < MAX_BUSY_EVACUATIONS =>
            {
                self.busy_evacuations += 1
            }
            Step::Remove { .. } if self.record_sole_images(&message) => {}
            // The agent can begin a copy between the last read and the removal.
            Step::Remove { .. }
                if self.has_deleted_copies
                    && message.contains("ode still has")
                    && self.late_copies < MAX_LATE_COPIES =>
            {
                self.late_copies += 1
            }
            _ => {
                // A join request that never reached the machine doesn't count as an attempt.
                self.history.asked_to_join = self.asked_before;
                self.steps = self.steps.saturating_sub(counted(step));
                return Err(error);
            }
        }
        Ok(())
    }

    /// Records the images that exist only on this member, from Incus's removal error. Returns whether there are any.
    fn record_sole_images(&mut self, message: &str) -> bool {
        let images =
            parse_removal_blockers(message).filter(|blockers| blockers.what.contains("image"));
        let names = images.map(|blockers| blockers.names).unwrap_or_default();
        self.sole_images.extend(names.iter().cloned());
        !names.is_empty()
    }

    /// Counts a failed join, unless the Incus versions differ. In that case the join waits for an Incus update.
    fn join_failed(&mut self, machine: &str, error: &Error, message: String) {
        if join::failure(&message) == join::Failure::Version {
            self.history.version_error = Some(message);
            return;
        }
        // Don't count a lost response as a failure, because the join may still be running.
        if !error.is_interrupted() {
            self.history.failed_joins += 1;
            self.history.last_failed_fingerprint = Some(machine.to_owned());
            self.history.last_failure = message;
        }
    }
}

/// Returns how long a condition has held across observations, or `None` if it doesn't hold now.
fn since(began: &mut Option<Instant>, holds: bool) -> Option<Duration> {
    let now = Instant::now();
    *began = holds.then(|| began.unwrap_or(now));
    began.map(|began| now.duration_since(began))
}

fn counted(step: &Step) -> u32 {
    u32::from(!matches!(step, Step::RevokeToken { .. }))
}

#[cfg(test)]
mod tests {
    use domain_fleet::member::address::parse_address;
    use domain_machines::member::step::Join;

    use super::*;

    fn join() -> Step {
        Step::Join(Box::new(Join {
            name: "b".to_owned(),
            address: parse_address("10.0.0.2").expect("an address"),
            cluster_fingerprint: "cc".to_owned(),
            server_fingerprint: "bb".to_owned(),
            through: None,
            member_config: Vec::new(),
        }))
    }

    fn refused() -> Box<incus::Error> {
        Box::new(incus::Error::Refused {
            doing: "joining".to_owned(),
            endpoint: incus::Endpoint::parse("https://10.0.0.2").expect("an endpoint"),
            code: 500,
            message: "no".to_owned(),
        })
    }

    fn not_begun() -> Error {
        let (doing, cause) = ("join b".to_owned(), refused());
        Error::Member(StepError::JoinNotBegun { doing, cause })
    }

    fn failed() -> Error {
        let (doing, cause) = ("join b".to_owned(), refused());
        Error::Member(StepError::MemberStep { doing, cause })
    }

    /// Pools and networks on the machine count as leftovers of a join only if a join was attempted.
    #[test]
    fn a_join_counts_as_a_try_once_the_machine_was_asked() {
        let mut attempts = Attempts::default();
        let mut take = |error: Error| {
            attempts.record_step(&join());
            let is_error = attempts.record_failure(&join(), error).is_err();
            let History {
                failed_joins,
                asked_to_join,
                last_failed_fingerprint: tried,
                ..
            } = attempts.history.clone();
            (is_error, failed_joins, asked_to_join, tried.is_some())
        };
        assert_eq!(take(not_begun()), (true, 0, false, false));
        assert_eq!(take(failed()), (false, 1, true, true));
        // A request that never reaches the machine doesn't reset `asked_to_join`.
        assert_eq!(take(not_begun()), (true, 1, true, true));
    }

    #[test]
    fn only_successful_steps_count_as_progress() {
        let mut attempts = Attempts::default();
        let name = || "b".to_owned();
        let evacuate = Step::Evacuate { name: name() };
        attempts.record_step(&evacuate);
        assert_eq!(attempts.steps(), 1);
        attempts.record_step(&evacuate);
        assert!(attempts.record_failure(&evacuate, failed()).is_err());
        let operation = "token".to_owned();
        attempts.record_step(&Step::RevokeToken { operation });
        assert_eq!(attempts.steps(), 1);
    }

    #[test]
    fn an_evacuation_that_meets_a_busy_instance_is_repeated_a_few_times() {
        let (mut attempts, step) = (
            Attempts::default(),
            Step::Evacuate {
                name: "m1".to_owned(),
            },
        );
        let mut fail = |message: &str| {
            attempts
                .record_failure(
                    &step,
                    crate::error::RolloutError::Refused(message.to_owned()).into(),
                )
                .is_ok()
        };
        assert!(!fail("no space left on device"));
        let repeats = (0..9).take_while(|_| fail("Instance is busy running an update operation"));
        assert_eq!(repeats.count(), 5);
    }
}
