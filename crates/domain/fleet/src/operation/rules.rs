//! The table that decides whether a new operation starts, waits for a running one, or takes it over. No match has a
//! wildcard, so a new [`Kind`] or [`State`] doesn't compile without its rules. `make docs` copies the table into the
//! manual.
#![deny(
    clippy::wildcard_enum_match_arm,
    clippy::match_wildcard_for_single_variants
)]

use super::{Kind, Stage, State};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    Start,
    Wait,
    TakeOver,
}

/// Says what an operation of `kind` does while another one with the same target is in `state`.
pub fn rule(kind: Kind, state: State) -> Rule {
    use Kind::*;
    use Rule::{Start, TakeOver, Wait};
    match state {
        // The members may go down at any moment.
        State::Shutdown => Wait,
        State::Unreadable => match kind {
            // Removing a member doesn't read the record of any app or stack.
            Removal => Start,
            Apply
            | Destroy
            | Sync
            | Repair
            | Spread
            | Update
            | Move
            | Resume
            | Restore
            | Failover
            | RescueOldData
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | ScheduledReboot
            | MemberReboot
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Wait,
        },
        State::Move(Stage::Preparing) => match kind {
            Move | Resume | Restore => TakeOver,
            // The move checks the apps, the volumes and the members again before it stops anything.
            Apply | Destroy | Sync | Repair | RescueOldData | Removal => Start,
            Spread
            | Update
            | Failover
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | ScheduledReboot
            | MemberReboot
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Wait,
        },
        State::Move(Stage::Stopping) => match kind {
            Apply | Move | Resume | Restore => TakeOver,
            // A sync runs an apply, which has its own rule. A removal refuses a member that has volumes anyway.
            Sync | RescueOldData | Removal => Start,
            Destroy
            | Repair
            | Spread
            | Update
            | Failover
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | ScheduledReboot
            | MemberReboot
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Wait,
        },
        State::Move(Stage::Renaming) => match kind {
            Apply | Move | Resume | Restore => TakeOver,
            Sync | Removal => Start,
            // Some volumes may not have their live name at this point.
            Destroy
            | Repair
            | Spread
            | Update
            | Failover
            | RescueOldData
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | ScheduledReboot
            | MemberReboot
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Wait,
        },
        State::Move(Stage::Starting) => match kind {
            // The entries are unlocked, but the move must still learn whether the apps work.
            Apply | Move | Resume | Restore => TakeOver,
            Destroy | Sync | RescueOldData | Removal => Start,
            Repair
            | Spread
            | Update
            | Failover
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | ScheduledReboot
            | MemberReboot
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Wait,
        },
        State::Move(Stage::Paused) => match kind {
            // The move may be waiting for the member that has failed.
            Apply | Move | Resume | Restore | Failover => TakeOver,
            Destroy | Sync | RescueOldData | Removal => Start,
            Repair
            | Spread
            | Update
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | ScheduledReboot
            | MemberReboot
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Wait,
        },
        State::Move(Stage::CleaningUp) => match kind {
            // The new operation's clean-up also deletes what this one has left.
            Move | Resume | Restore | Failover => TakeOver,
            Spread | Update | RollingReboot | ScheduledReboot | MemberReboot => Wait,
            // These don't wait, because an offline member can block a clean-up for days.
            Apply
            | Destroy
            | Sync
            | Repair
            | RescueOldData
            | Copy
            | Backup
            | RestoreTest
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Start,
        },
        State::MoveOnMember => match kind {
            // The load of the members is about to change.
            Spread => Wait,
            Apply
            | Destroy
            | Sync
            | Repair
            | Update
            | Move
            | Resume
            | Restore
            | Failover
            | RescueOldData
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | ScheduledReboot
            | MemberReboot
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Start,
        },
        State::Rollout => match kind {
            // A newer revision or rollout record stops the running rollout.
            Apply | Destroy | Sync | Repair | Restore | Failover | Stop | Kind::Start | Restart => {
                TakeOver
            }
            Resume | RescueOldData | Removal | FileCopy | Job => Start,
            // A freeze or a stop would break the health trial.
            Spread | Update | Move | Copy | Backup | RestoreTest | RollingReboot
            | ScheduledReboot | MemberReboot | ScheduledJob => Wait,
        },
        State::Update => match kind {
            Apply | Destroy | Sync | Restore | Failover => TakeOver,
            // The apps of a stack share their data, so they change one at a time.
            Update | Stop | Kind::Start | Restart => Wait,
            // The update's rollout is a separate operation, with its own rules.
            Repair | Spread | Move | Resume | RescueOldData | Copy | Backup | RestoreTest
            | RollingReboot | ScheduledReboot | MemberReboot | Removal | FileCopy | Job
            | ScheduledJob => Start,
        },
        State::Copy => match kind {
            // The agent cancels the copy round, or retries one that was interrupted.
            Move | Restore | Failover | Copy => TakeOver,
            // Interrupting a round harms no earlier copy. Waiting might never end, because rounds may follow each other
            // without a gap.
            Apply
            | Destroy
            | Sync
            | Repair
            | Spread
            | Update
            | Resume
            | RescueOldData
            | Backup
            | RestoreTest
            | RollingReboot
            | ScheduledReboot
            | MemberReboot
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Start,
        },
        State::Backup => match kind {
            // The agent retries a backup that was interrupted.
            Backup => TakeOver,
            // A reboot would end the upload, and leave a lock in the repository.
            ScheduledReboot | MemberReboot => Wait,
            // restic reads clones, so the live volumes may change.
            Apply
            | Destroy
            | Sync
            | Repair
            | Spread
            | Update
            | Move
            | Resume
            | Restore
            | Failover
            | RescueOldData
            | Copy
            | RestoreTest
            | RollingReboot
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Start,
        },
        State::RestoreTest => match kind {
            // A reboot would make the test fail.
            ScheduledReboot | MemberReboot => Wait,
            // Each test has its own volumes, instances and bridge.
            Apply
            | Destroy
            | Sync
            | Repair
            | Spread
            | Update
            | Move
            | Resume
            | Restore
            | Failover
            | RescueOldData
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Start,
        },
        State::RollingReboot => match kind {
            RollingReboot | ScheduledReboot | ScheduledJob => Wait,
            // The rolling reboot itself waits for other operations before it takes its next member down.
            Apply
            | Destroy
            | Sync
            | Repair
            | Spread
            | Update
            | Move
            | Resume
            | Restore
            | Failover
            | RescueOldData
            | Copy
            | Backup
            | RestoreTest
            | MemberReboot
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job => Start,
        },
        State::MemberReboot => match kind {
            // These would fail half-way. A removal could cost the quorum.
            Apply
            | Spread
            | Update
            | Move
            | Restore
            | Copy
            | Backup
            | RestoreTest
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | Job
            | ScheduledJob => Wait,
            // These bring apps back. The agent changes nothing on the rebooting member.
            Repair | Resume | Failover | RescueOldData | FileCopy => Start,
            // A destroy can be retried, and a sync runs an apply, which has its own rule. `State::RollingReboot`
            // decides about further reboots.
            Destroy | Sync | RollingReboot | ScheduledReboot | MemberReboot => Start,
        },
        State::Hold => match kind {
            Sync | Repair | Spread | Update | Failover | ScheduledReboot | ScheduledJob => Wait,
            // A hold blocks neither a user's commands nor data protection.
            Apply
            | Destroy
            | Move
            | Resume
            | Restore
            | RescueOldData
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | MemberReboot
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job => Start,
        },
        State::Stopped => match kind {
            Kind::Start => TakeOver,
            Spread | Update | Restart => Wait,
            // The app stays off through all of these.
            Apply | Destroy | Sync | Repair | Move | Resume | Restore | Failover
            | RescueOldData | Copy | Backup | RestoreTest | RollingReboot | ScheduledReboot
            | MemberReboot | Removal | Stop | FileCopy | Job | ScheduledJob => Start,
        },
        State::Job => match kind {
            // These would stop the job, or take its volumes away.
            Move | Restore | Spread | Update | ScheduledReboot | MemberReboot => Wait,
            // A snapshot freezes the job together with the apps. Each job has its own record, which allows one run at a time.
            Apply
            | Destroy
            | Sync
            | Repair
            | Resume
            | Failover
            | RescueOldData
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job
            | ScheduledJob => Start,
        },
        State::Interrupted => match kind {
            Sync | Repair | Spread | Update | ScheduledReboot | ScheduledJob => Wait,
            // An interrupted apply sets this hold without an expiry, so it must not delay a failover.
            Apply
            | Destroy
            | Move
            | Resume
            | Restore
            | Failover
            | RescueOldData
            | Copy
            | Backup
            | RestoreTest
            | RollingReboot
            | MemberReboot
            | Removal
            | Stop
            | Kind::Start
            | Restart
            | FileCopy
            | Job => Start,
        },
    }
}
