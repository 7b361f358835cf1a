//! Draws jobs of the stack: a migration in an apply, and a dump each minute.

use super::{Generator, Operation};
use crate::story::{Command, Cue};

impl Generator {
    /// The schedule comes first, so that its runs meet all other events. The migration begins anywhere among them.
    pub(super) fn jobs(&mut self) {
        let index = self.random.below(self.events.len() as u64 + 1) as usize;
        let later = self.events.split_off(index);
        let migration = Command::Migrate(self.random.pick(&[2, 20]));
        self.command(Cue::Seconds(3), migration);
        if self.random.below(2) == 0 {
            let cue = self.moment_in(Operation::Apply);
            self.disturb(cue);
            self.command(Cue::Seconds(5), migration);
        }
        self.events.extend(later);
        let schedule = Command::ScheduleDump(self.random.pick(&[2, 20]));
        self.events
            .insert(0, (Cue::Seconds(0), crate::story::Event::Command(schedule)));
    }
}
