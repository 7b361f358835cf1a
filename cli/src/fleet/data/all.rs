//! The flag `--all` of `backup` and `restore`. An app or a stack that fails doesn't stop the others.

use domain_fleet::unit::Unit;
use reconcile::context::Context;
use reconcile::protection::moves;
use reconcile::store;

use super::{describe_backup, request};
use crate::fleet::connection::Connection;
use crate::fleet::{Result, interruptible, text};

/// What the user types to confirm.
pub(crate) const NAME: &str = "all";

/// Returns the apps and stacks that have a `backup`.
pub(crate) async fn units(connection: &Connection) -> Result<(Context, Vec<Unit>)> {
    let cluster = connection.clone().cluster()?;
    let fleet = store::read_fleet(&cluster).await?;
    let mut units = Vec::from_iter(fleet.protected_units());
    units.retain(|unit| fleet.backup(unit).is_some());
    if units.is_empty() {
        return Err("no app and no stack has a `backup`. Declare one, and run `tofu apply`".into());
    }
    let limit = moves::TIMEOUT.saturating_mul(u32::try_from(units.len())?);
    Ok((interruptible(&cluster, limit), units))
}

/// The apps and stacks for which a command has failed.
#[derive(Default)]
pub(crate) struct Failures(Vec<String>);

impl Failures {
    /// Returns the value of `result`, or prints and remembers its error. Fails after Ctrl-C.
    pub(crate) fn note<T>(
        &mut self,
        context: &Context,
        unit: &Unit,
        result: Result<T>,
    ) -> Result<Option<T>> {
        match result {
            Err(error) if !context.deadline.stop.is_cancelled() => {
                text::print([format!("Failed for {unit}: {error}")])?;
                self.0.push(unit.to_string());
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    /// Returns `success`, unless something has failed.
    pub(crate) fn finish(self, success: &str) -> Result<String> {
        if self.0.is_empty() {
            return Ok(text::wrap([success.to_owned()]));
        }
        let units = self.0.join(", ");
        Err(format!(
            "the command has failed for {units}. Correct the causes above, and run it again"
        )
        .into())
    }
}

pub(super) async fn back_up(context: &Context, units: &[Unit]) -> Result<String> {
    let mut failures = Failures::default();
    for unit in units {
        let made = failures.note(context, unit, request(context, unit, false).await)?;
        if let Some(point) = made {
            text::print([describe_backup(unit, &point)])?;
        }
    }
    failures.finish("All backups are made.")
}
