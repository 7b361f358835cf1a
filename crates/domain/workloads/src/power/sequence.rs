//! Decides in which order `stop`, `start` and `restart` handle their apps.

use std::collections::BTreeSet;

use domain_fleet::needs::Order;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_spec::app::Strategy;

use super::Action;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sequence {
    pub order: Order,
    /// The apps that a restart stops first, because an app that they need is down during its own restart.
    pub clients: Order,
}

impl Sequence {
    /// Orders `apps`, which are some or all of the apps of `units`.
    ///
    /// Apps that the user has named follow one at a time, because they may stand in for each other, as two name servers do.
    pub fn new(fleet: &Fleet, units: &[Unit], apps: &[String], action: Action) -> Self {
        let (mut order, has_clients) = match units {
            [stack @ Unit::Stack(_)] => (
                fleet.start_order(units),
                action == Action::Restart && fleet.declares_needs(&stack.apps(fleet)),
            ),
            _ => (fleet.order_by_needs(apps.to_vec()).one_at_a_time(), false),
        };
        order.retain(|app| apps.contains(app));
        let mut early = BTreeSet::new();
        for app in order.items().filter(|_| has_clients) {
            let goes_down = |need: &String| {
                let spec = fleet.apps.get(need).and_then(|record| record.last_good());
                early.contains(need)
                    || spec.is_some_and(|spec| spec.strategy() == Strategy::StopReplace)
            };
            if order.awaited_by(app).any(goes_down) {
                early.insert(app.clone());
            }
        }
        let mut clients = order.reversed();
        clients.retain(|app| early.contains(app));
        if action == Action::Stop {
            order = order.reversed();
        }
        Self { order, clients }
    }
}
