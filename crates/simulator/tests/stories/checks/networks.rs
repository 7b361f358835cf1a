//! Checks the names and addresses at the end of a story.

use std::time::Duration;

use judge::network::{self, CardKind};
use tokio::time::{Instant, sleep};

use super::Failure;
use crate::fixtures::networks::hosts;
use crate::seconds;
use crate::story::App;
use crate::world::World;

/// How long names may stay wrong after `status` is content. That is more than one pass of the agent.
const NAME_TIMEOUT: Duration = seconds(40);

impl World {
    /// Remembers the addresses that the exclusive apps must keep.
    pub(crate) fn note_addresses(&self) {
        let first = hosts(&self.control, &App::WITH_DATA.map(App::name));
        let cards = first.iter().flat_map(|host| host.cards.values());
        let count = |kind| cards.clone().filter(|card| card.kind == kind).count();
        assert_eq!([CardKind::Private, CardKind::Lan].map(count), [2, 1]);
        self.checks.borrow_mut().first_hosts = first;
    }

    pub(crate) async fn check_networks(&self) -> Result<(), Failure> {
        let began = Instant::now();
        loop {
            let hosts = hosts(&self.control, &App::ALL.map(App::name));
            network::check_unique(&hosts)?;
            for first in &self.checks.borrow().first_hosts {
                network::check_lasting(first, &hosts)?;
            }
            match network::check_names(&hosts) {
                Err(_) if began.elapsed() < NAME_TIMEOUT => sleep(seconds(1)).await,
                verdict => return Ok(verdict?),
            }
        }
    }
}
