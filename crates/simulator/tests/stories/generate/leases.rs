//! Draws an outage that ends the network lease of `db`, or nearly does.

use super::Generator;
use crate::story::{App, Cue, Event, Fault, Member};

impl Generator {
    /// The outage comes first, so that the other events meet the failover, or last.
    pub(super) fn end_lease(&mut self) {
        let member = Member::Source(App::Db);
        let fault = match self.random.below(3) {
            0 => Fault::PowerCut(member, self.random.pick(&[25, 60, 120])),
            _ => Fault::PullCable(member, self.random.pick(&[5, 18, 25, 32, 40, 120])),
        };
        let cue = Cue::Seconds(self.random.pick(&[0, 3, 30]));
        let index = self.random.pick(&[0, 0, self.events.len()]);
        self.events.insert(index, (cue, Event::Fault(fault)));
    }
}
