//! Describes what `homelabctl stop`, `start` and `restart` interrupt or erase.

use domain_fleet::interruption::{of_stop, running_jobs};
use domain_fleet::root_disk;
use domain_fleet::view::FleetView;
use domain_spec::app::{Replicas, Strategy};

use crate::power::Action;
use crate::rollout::{Inputs, forecast};

pub fn of_power(view: &FleetView<'_>, apps: &[String], action: Action) -> Vec<String> {
    let fleet = view.fleet;
    match action {
        Action::Stop => of_stop(fleet, apps),
        Action::Start => apps
            .iter()
            .filter_map(|app| erased_by_start(view, app))
            .flatten()
            .collect(),
        Action::Restart => {
            let (down, serving): (Vec<_>, Vec<_>) = apps.iter().cloned().partition(|app| {
                let spec = fleet.apps.get(app).and_then(|record| record.spec());
                spec.is_some_and(|spec| {
                    spec.strategy() == Strategy::StopReplace && spec.replicas == Replicas::Count(1)
                })
            });
            let mut lines = of_stop(fleet, &down);
            lines.extend(running_jobs(fleet, &serving));
            lines.dedup();
            lines
        }
    }
}

/// Warns about the root disks that a start would erase. A start rolls out the changes that were applied while the app
/// was stopped.
fn erased_by_start(view: &FleetView<'_>, app: &str) -> Option<Vec<String>> {
    let (record, seen) = view.fleet.apps.get(app).zip(view.apps.get(app))?;
    let inputs = Inputs::new(record.pending()?, seen, &record.rollout_record, view.now);
    let remaining = forecast::when_started(&inputs).remaining;
    Some(root_disk::warnings(view.fleet, app, seen, |one| {
        !remaining.contains(&one.name)
    }))
}
