//! Draws stops, starts and restarts.

use super::{Generator, Operation};
use crate::story::{Command, Cue};

impl Generator {
    /// Stops or restarts an app before the events so far, or in the middle of an operation after them.
    pub(super) fn power(&mut self) {
        let app = self.app();
        let command = self.random.pick(&[
            Command::Stop(app),
            Command::Stop(app),
            Command::Restart(app),
        ]);
        if self.random.below(3) == 0 {
            let operation = self.begin(Cue::Seconds(10));
            let cue = self.moment_in(operation);
            self.disturbed(cue, command);
        } else {
            let later = std::mem::take(&mut self.events);
            self.disturbed(Cue::Seconds(0), command);
            self.events.extend(later);
        }
        if self.random.below(2) == 0 {
            self.disturbed(Cue::Seconds(60), Command::Start(app));
        }
    }

    fn disturbed(&mut self, cue: Cue, command: Command) {
        self.command(cue, command);
        if self.random.below(3) == 0 {
            let cue = self.moment_in(Operation::Apply);
            self.disturb(cue);
        }
    }
}
