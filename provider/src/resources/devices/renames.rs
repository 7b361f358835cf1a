//! Finds the changes that leave the data of an app behind.

use std::sync::{Mutex, PoisonError};

use domain_devices::renames::{given_up, warning};
use domain_fleet::data::renames::Layout;
use domain_spec::value::issue::Issue;
use tfplugin::{Diagnostic, Plan, Value};

use crate::diagnose;
use crate::strict::{Rule, consent};

/// The apps that this plan creates or destroys. A pair of them may be one app under a new address.
#[derive(Default)]
struct Unpaired {
    created: Vec<Layout>,
    destroyed: Vec<Layout>,
}

#[derive(Default)]
pub(super) struct Renames(Mutex<Unpaired>);

impl Renames {
    pub(super) fn check(&self, plan: &Plan<'_>) -> Option<Issue> {
        if plan.is_update() {
            return warning(&layout(plan.config)?, &layout(plan.prior)?);
        }
        let Unpaired { created, destroyed } =
            &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if plan.is_destroy() {
            destroyed.push(layout(plan.prior)?);
            let old = destroyed.last()?;
            warning(created.iter().find(|new| new.may_replace(old))?, old)
        } else {
            created.push(layout(plan.config)?);
            let new = created.last()?;
            warning(new, destroyed.iter().find(|old| new.may_replace(old))?)
        }
    }
}

/// Refuses a new name or a removed volume, unless `start_without` has each volume that stays behind.
pub(super) fn refusal(config: &Value, prior: &Value) -> Option<Diagnostic> {
    let (new, old) = (layout(config)?, layout(prior)?);
    let left = given_up(&new, &old).filter(|volume| !consent::is_given(config, volume));
    let left = Vec::from_iter(left.cloned());
    left.first()?;
    let remedy = format!(
        "Undo the change, or set:\n\n  {}",
        consent::line(config, &left)
    );
    Some(Rule::DataLeftBehind.refuse(diagnose::warning(warning(&new, &old)?), &remedy))
}

/// Returns `None` while a name or a path is unknown.
fn layout(app: &Value) -> Option<Layout> {
    let mut layout = Layout {
        app: app.attr("name").as_str()?.to_owned(),
        ..Layout::default()
    };
    for container in app.attr("containers").as_map()?.values() {
        let volumes = Some(container.attr("volumes"))
            .filter(|volumes| !container.is_unknown() && !volumes.is_unknown())?;
        for (name, volume) in volumes.as_map().into_iter().flatten() {
            layout.volumes.insert(
                name.clone(),
                (volume.attr("path").as_str()?.to_owned(), None),
            );
        }
    }
    Some(layout)
}
