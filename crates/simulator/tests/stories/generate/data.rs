//! Draws the episodes that endanger the backups and the copies of `db`.

use super::{Generator, Operation};
use crate::story::{App, Command, Cue, Fault, Member};

impl Generator {
    /// Begins a restore test, and aims a fault or another operation at it.
    pub(super) fn test_restore(&mut self) {
        if self.random.below(3) == 0 {
            self.fault(Cue::Seconds(0), Fault::DeleteCache);
        }
        self.command(Cue::Seconds(10), Command::TestRestore);
        let cue = Cue::Change("scratch.".to_owned(), self.random.below(40));
        if self.random.below(2) == 0 {
            self.begin(cue);
        } else {
            self.disturb(cue);
        }
    }

    /// Changes what the backups or the copies rely on, and then begins an operation that may need them.
    pub(super) fn endanger_data(&mut self) {
        self.focus = App::Db;
        let cue = Cue::Seconds(self.random.pick(&[0, 10, 70]));
        match self.random.below(6) {
            0 => {
                let fault = self.random.pick(&[Fault::StaleLock, Fault::ForeignBackups]);
                self.fault(cue, fault);
                self.command(Cue::Seconds(0), Command::Backup);
            }
            1 => self.fault(cue, Fault::DeleteCopy),
            2 => {
                self.fault(cue, Fault::DeleteCopy);
                self.fault(Cue::Seconds(1), Fault::Remove(Member::Source(App::Db), 25));
            }
            3 => self.command(cue, Command::DeclareVolume(Some(1))),
            _ => {
                self.command(cue, Command::DeclareVolume(Some(1)));
                self.command(Cue::Seconds(10), Command::Backup);
                let renamed = self.random.pick(&[Some(2), Some(2), None]);
                self.command(Cue::Seconds(70), Command::DeclareVolume(renamed));
            }
        }
        if self.random.below(3) == 0 {
            let cue = self.moment_in(Operation::Apply);
            self.disturb(cue);
        }
        self.episode();
    }
}
