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
        let are_stacks = units.iter().all(|unit| matches!(unit, Unit::Stack(_)));
        let mut order = if are_stacks {
            fleet.start_order(units)
        } else {
            fleet.order_by_needs(apps.to_vec()).one_at_a_time()
        };
        let with_needs = units.iter().map(|unit| unit.apps(fleet));
        let with_needs = with_needs
            .filter(|apps| are_stacks && action == Action::Restart && fleet.declares_needs(apps));
        let with_needs = BTreeSet::from_iter(with_needs.flatten());
        order.retain(|app| apps.contains(app));
        let mut early = BTreeSet::new();
        for app in order.items().filter(|app| with_needs.contains(*app)) {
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
