//! Warns in a plan about a change after which an app on a device starts without its data.

use domain_fleet::data::renames::Layout;
use domain_spec::value::issue::{Issue, attribute};

use super::inventory::{App, Inventory, Labels, Placement};
use super::spec::AppSpec;

const ADVICE: &str = "To bring the data along, see \"Rename an app\" in the reference page \"Devices: rules and limits\".";

/// Returns the volumes of `old` that `new` lacks.
pub fn given_up<'a>(new: &Layout, old: &'a Layout) -> impl Iterator<Item = &'a String> {
    let volumes = old.volumes.keys();
    volumes.filter(|volume| new.app != old.app || !new.volumes.contains_key(*volume))
}

/// Returns a warning if `new` lacks a volume of `old`.
pub fn warning(new: &Layout, old: &Layout) -> Option<Issue> {
    let left = Vec::from_iter(given_up(new, old).map(|volume| format!("{volume:?}"))).join(", ");
    (!left.is_empty()).then(|| Issue::new(
        attribute(if new.app == old.app { "containers" } else { "name" }),
        old.left_behind(),
        format!("The data of {left} stays on the device, and app {} starts without it. The old names bring it back. {ADVICE}", new.app),
    ))
}

/// Returns a warning if a new placement takes an app with volumes off a device.
pub fn placement_warning(fleet: &Inventory, name: &str, new: &Placement) -> Option<Issue> {
    let app = &fleet.apps.get(name)?.value()?.settings;
    let left = fleet.devices.iter().filter_map(|(device, stored)| {
        let labels = &stored.value()?.settings.labels;
        (app.placement.selects(device, labels) && !new.selects(device, labels))
            .then_some(device.as_str())
    });
    departure("placement", name, app, &Vec::from_iter(left))
}

/// Returns a warning for each app with volumes that new labels take off a device.
pub fn label_warnings(fleet: &Inventory, device: &str, new: &Labels) -> Vec<Issue> {
    fleet
        .apps_of(device)
        .filter(|(.., app)| !app.placement.selects(device, new))
        .filter_map(|(name, _, app)| departure("labels", name, app, &[device]))
        .collect()
}

fn departure(cause: &'static str, name: &str, app: &App, devices: &[&str]) -> Option<Issue> {
    devices.first()?;
    let spec = AppSpec::parse(&app.spec).ok()?;
    let layout = Layout {
        app: name.to_owned(),
        ..Layout::default()
    };
    let detail = format!(
        "The app leaves {}, unless this plan also changes the labels or the placement to match. Its data stays there, and it \
         starts without that data on any other device. {ADVICE}",
        devices.join(", ")
    );
    spec.containers
        .values()
        .any(|one| !one.volumes.is_empty())
        .then(|| Issue::new(attribute(cause), layout.left_behind(), detail))
}
