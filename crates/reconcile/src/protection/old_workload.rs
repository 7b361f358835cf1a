//! Removes a workload that a move, a restore or a failover has replaced. One with data on its root disk stays as a
//! stopped rescue instance.

use core::time::Duration;

use domain_fleet::observation::Observation;
use domain_fleet::site::Site;
use domain_fleet::store::AppRecord;
use domain_protection::old_workload::{Removal, Successor, decide};

use crate::context::fence::Fence;
use crate::error::Error;
use crate::rollout::edited_files;
use crate::volume::root_disk::machine;
use crate::workload;

/// Removes a workload of the unit, before its successor is created.
pub(super) async fn remove_before_start(
    fence: &Fence<'_>,
    site: &Site,
    (app, name): (&str, &str),
) -> Result<(), Error> {
    let Some((_, observation)) = site.apps.iter().find(|(other, _)| other == app) else {
        return Ok(());
    };
    let record = &site.fleet.app(app);
    Box::pin(remove(
        fence,
        (app, record),
        observation,
        name,
        Successor::Follows,
    ))
    .await
}

pub(super) async fn remove(
    fence: &Fence<'_>,
    (app, record): (&str, &AppRecord),
    observation: &Observation,
    name: &str,
    successor: Successor,
) -> Result<(), Error> {
    let editor = match decide(record, observation, name) {
        Removal::Done => return Ok(()),
        Removal::Wait => return Err(Error::refused(format!("Incus doesn't show {name} yet"))),
        Removal::Delete => return workload::delete_and_verify(fence, name).await,
        Removal::Rescue => None,
        Removal::RescueIfEdited(spec, editor) => {
            match edited_files::has_edits(fence.cluster(), (spec, record), &editor).await {
                Ok(false) => return workload::delete_and_verify(fence, name).await,
                Ok(true) => (successor == Successor::Follows).then_some(editor),
                Err(error) if error.is_transient() => return Err(error),
                // A file that Incus can't read must not keep the app down.
                Err(_) => None,
            }
        }
    };
    workload::stop(fence, name, Duration::ZERO).await?;
    machine::update(fence, name, |machine| {
        let mut settings = machine.rescue(app);
        settings
            .config
            .extend(editor.as_ref().map(|editor| editor.key()));
        settings
    })
    .await
}
