//! Draws the loss of a member for good, and what a user does about the data of `db`.

use domain_fleet::data::point::PointKind::{Backup, Copy, Rescue, Upgrade};

use super::Generator;
use crate::story::{App, Command, Cue, Fault, Member};

impl Generator {
    /// The loss comes first, so that the other events meet the smaller cluster, or last.
    pub(super) fn lose_member(&mut self) {
        let others = self.events.len();
        self.focus = App::Db;
        // After 70 seconds, the copy is newer than the backup.
        let mut cue = Cue::Seconds(self.random.pick(&[10, 70, 70]));
        if self.random.below(3) > 0 {
            let operation = self.begin(cue);
            cue = match self.random.pick(&[0, 0, 15, 70]) {
                0 => self.moment_in(operation),
                time => Cue::Seconds(time),
            };
        }
        let (other, time) = (self.member(), self.random.pick(&[25, 25, 60]));
        let loss = Fault::Remove(self.random.pick(&[Member::Source(App::Db), other]), time);
        self.fault(cue, loss);
        self.react_to(loss);
        if self.random.below(3) > 0 {
            let kind = self.random.pick(&[Backup, Backup, Copy, Rescue, Upgrade]);
            self.command(Cue::Seconds(time + 5), Command::Restore(App::Db, kind));
        }
        if self.random.below(2) == 0 {
            self.events.rotate_left(others);
        }
    }

    /// Runs the collector after a move, often after the loss of the new member. The old volume may then have the last
    /// of some writes.
    pub(super) fn collect(&mut self) {
        self.focus = App::Db;
        let target = self
            .random
            .pick(&[Member::Target(App::Db), Member::Third(App::Db)]);
        self.command(Cue::Seconds(30), Command::Move(App::Db, target));
        if self.random.below(3) > 0 {
            let time = self.random.pick(&[8, 20, 70]);
            self.fault(
                Cue::Seconds(time),
                Fault::Remove(Member::Source(App::Db), 25),
            );
            let kind = self.random.pick(&[Backup, Backup, Copy, Rescue]);
            self.command(Cue::Seconds(30), Command::Restore(App::Db, kind));
        }
        let time = self.random.pick(&[3, 10, 30]);
        self.command(Cue::Seconds(time), Command::Collect);
        if self.random.below(3) == 0 {
            let cue = Cue::Request(self.random.below(30));
            self.disturb(cue);
        }
    }
}
