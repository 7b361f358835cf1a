//! Derives the running operations from the records of the fleet.

use domain_spec::value::moment::Moment;

use super::{Operation, Stage, State, Target};
use crate::data::point::PointKind;
use crate::moves::{MoveRecord, Phase};
use crate::store::hold::Hold;
use crate::store::unreadable::{Blocked, Unreadable};
use crate::store::{Fleet, Progress};
use crate::unit::Unit;

/// Returns the operations that run on `target`.
pub fn on(fleet: &Fleet, target: Target<'_>, now: Moment) -> Vec<Operation> {
    let mut found = Collector {
        fleet,
        now,
        operations: Vec::new(),
    };
    if let Some(shutdown) = fleet
        .shutdown
        .as_ref()
        .filter(|one| one.suspends_operations())
    {
        found.add(
            State::Shutdown,
            format!("the shutdown of the site by {}", shutdown.by),
            None,
        );
    }
    match target {
        Target::App(app) => {
            found.add_data(&fleet.unit_of(app));
            found.add_app(app);
            found.add_jobs(|unit| unit == Some(&fleet.unit_of(app)));
            found.add_holds(|hold| hold.applies_to(app, now));
        }
        Target::Unit(unit) => {
            let apps = unit.apps(fleet);
            found.add_data(unit);
            apps.iter().for_each(|app| found.add_app(app));
            found.add_jobs(|other| other == Some(unit));
            found.add_holds(|hold| apps.iter().any(|app| hold.applies_to(app, now)));
        }
        Target::Member(member) => found.add_members(|name| name == member),
        Target::AllMembers => found.add_members(|_| true),
        Target::Fleet => {
            let mut units = fleet.protected_units();
            units.extend(fleet.moving_units());
            units.iter().for_each(|unit| found.add_data(unit));
            found.add_unreadable(|one| {
                !matches!(one.blocks, Blocked::Nothing | Blocked::Job(_))
                    && !units.iter().any(|unit| one.blocks_unit(unit))
            });
            fleet.apps.keys().for_each(|app| found.add_app(app));
            found.add_jobs(|_| true);
            found.add_holds(|hold| !hold.is_expired(now));
            found.add_members(|_| true);
        }
    }
    found.operations
}

struct Collector<'a> {
    fleet: &'a Fleet,
    now: Moment,
    operations: Vec<Operation>,
}

impl Collector<'_> {
    fn add(&mut self, state: State, name: String, run: Option<&str>) {
        let run = run.map(str::to_owned);
        self.operations.push(Operation { state, name, run });
    }

    fn add_unreadable(&mut self, is_wanted: impl Fn(&Unreadable) -> bool) {
        for one in self.fleet.unreadable.iter().filter(|one| is_wanted(one)) {
            self.add(
                State::Unreadable,
                format!("the unreadable record {}", one.profile),
                None,
            );
        }
    }

    fn add_move(&mut self, state: State, record: &MoveRecord) {
        let name = format!("the {} of {}", record.noun(), record.unit);
        self.add(state, name, record.run.as_deref());
    }

    fn add_data(&mut self, unit: &Unit) {
        let fleet = self.fleet;
        self.add_unreadable(|one| one.blocks_unit(unit));
        match fleet.moves.get(unit) {
            _ if fleet.has_stray_lock(unit) => {
                self.add(
                    State::Move(Stage::Stopping),
                    format!("the lock that a move has left on {unit}"),
                    None,
                );
            }
            Some((_, record)) => self.add_move(
                State::Move(stage(record, fleet.locked.contains(unit))),
                record,
            ),
            None => {}
        }
        let is_copying = fleet
            .data_of(unit)
            .is_some_and(|data| data.pending.contains_key(&PointKind::Copy));
        if is_copying && fleet.standby(unit).is_some() {
            self.add(State::Copy, format!("the copy of {unit}"), None);
        }
        for test in fleet
            .running_tests(self.now)
            .filter(|test| test.unit == *unit)
        {
            self.add(
                State::RestoreTest,
                format!("the restore test of {unit}"),
                test.run.as_deref(),
            );
        }
        if fleet.upload(unit).is_some() {
            self.add(State::Backup, format!("the backup of {unit}"), None);
        }
    }

    fn add_app(&mut self, app: &str) {
        let Some(record) = self.fleet.apps.get(app) else {
            return;
        };
        if record.stopped().is_some() {
            self.add(State::Stopped, format!("the stop of app {app}"), None);
        }
        if self.fleet.is_updating(app) {
            self.add(State::Update, format!("the update of app {app}"), None);
        }
        let run = match record.progress() {
            Progress::Gone | Progress::Done | Progress::Failed(_) => return,
            // This revision belongs to a move, so it is not a separate rollout.
            _ if record.is_locked() || self.fleet.switching_move(app).is_some() => return,
            Progress::WithApply(run) => Some(run),
            Progress::WithAgent | Progress::Unknown => None,
        };
        let noun = if record.is_destroyed() {
            "destroy"
        } else {
            "rollout"
        };
        self.add(State::Rollout, format!("the {noun} of app {app}"), run);
    }

    fn add_jobs(&mut self, is_wanted: impl Fn(Option<&Unit>) -> bool) {
        let fleet = self.fleet;
        for (job, run) in fleet.current_runs() {
            // Without an agent, nothing ends the run of a command that was killed, so the run counts only until its
            // timeout.
            let is_attended =
                || fleet.agent().is_some() || self.now.since(run.began_at) < run.timeout();
            if is_wanted(run.unit.as_ref()) && is_attended() {
                self.add(
                    State::Job,
                    format!("the run of job {job}"),
                    run.process.as_deref(),
                );
            }
        }
    }

    fn add_holds(&mut self, is_wanted: impl Fn(&Hold) -> bool) {
        for hold in self.fleet.holds.values().filter(|hold| is_wanted(hold)) {
            let state = if hold.interrupted {
                State::Interrupted
            } else {
                State::Hold
            };
            self.add(state, format!("the hold by {}", hold.by), None);
        }
    }

    fn add_members(&mut self, is_wanted: impl Fn(&str) -> bool) {
        let fleet = self.fleet;
        for (_, record) in fleet.moves.values() {
            if is_wanted(&record.copy.from) || is_wanted(&record.copy.to) {
                self.add_move(State::MoveOnMember, record);
            }
        }
        let Some((_, round)) = &fleet.reboot else {
            return;
        };
        let run = round.run.as_deref();
        if round.is_attended(fleet, self.now) {
            self.add(
                State::RollingReboot,
                format!("the rolling reboot by {}", round.by),
                run,
            );
        }
        if let Some(member) = fleet.rebooting().filter(|member| is_wanted(member))
            && !fleet.fences.contains_key(member)
            && round.blocks_member(fleet, self.now)
        {
            self.add(
                State::MemberReboot,
                format!("the reboot of member {member}"),
                run,
            );
        }
    }
}

fn stage(record: &MoveRecord, is_locked: bool) -> Stage {
    match record.phase {
        Phase::Copying if !is_locked => Stage::Preparing,
        // A restore that has replaced a move prepares its volumes under the lock of that move.
        Phase::Copying | Phase::Switching => Stage::Stopping,
        Phase::Committed => Stage::Renaming,
        Phase::Starting | Phase::RollingBack if record.obstacle.is_some() => Stage::Paused,
        Phase::Starting | Phase::RollingBack => Stage::Starting,
        Phase::CleaningUp => Stage::CleaningUp,
    }
}
