//! The arguments that name one app, or all apps of a stack.

use clap::Args;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use reconcile::cluster::Cluster;

use super::{Result, check_known, stack};

#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Apps {
    /// The name of the app
    app: Option<String>,
    /// All apps of this stack
    #[arg(long, value_name = "NAME")]
    stack: Option<String>,
}

impl Apps {
    pub(super) fn unit(&self) -> Unit {
        self.stack.clone().map_or_else(
            || Unit::App(self.app.clone().unwrap_or_default()),
            Unit::Stack,
        )
    }
}

/// Returns the apps of a unit in the order of their start.
pub(super) fn resolve(cluster: &Cluster, fleet: &Fleet, unit: &Unit) -> Result<Vec<String>> {
    match unit {
        Unit::App(name) => check_known(cluster, fleet, Some(name))?,
        Unit::Stack(name) => drop(stack::apps_of(fleet, name)?),
    }
    let apps = unit.apps(fleet);
    if apps.is_empty() {
        Err(format!("{unit} has no apps").into())
    } else {
        Ok(apps)
    }
}
