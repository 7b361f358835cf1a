//! Lists backups, and asks the agent for a new one.

pub(super) mod cache;
pub(super) mod job;
pub(crate) mod leftovers;
mod repository;

use core::time::Duration;

use domain_fleet::data::Activity;
use domain_fleet::data::backup::stored::StoredBackup;
use domain_fleet::data::point::Point;
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_protection::backup::location;
use domain_protection::duty;
use tokio::time::{Instant, sleep};

use super::record;
use super::restic::Container;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::{clock, snapshot};

pub use repository::take_over;

/// The config key that marks the containers that list backups for the CLI.
const LIST_OF: &str = "user.homelab-ops.list-of";
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(250);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Lists all backups in the unit's repository, oldest first.
pub(super) async fn list(
    context: &Context,
    site: &Site,
    unit: &Unit,
) -> Result<Vec<StoredBackup>, Error> {
    let fence = &Fence::new(context);
    let restic = Container::new(fence, site, unit, (LIST_OF, unit.key()))
        .start()
        .await?;
    let declared = site.fleet.backup(unit);
    let has_existed = declared.is_some_and(|backup| location::has_existed(&site.fleet, backup));
    let listed = restic.list_existing(None, has_existed).await;
    restic.end(listed).await
}

/// Asks the agent for a backup now, and waits for it. `starts_again` allows the backup even if the repository is lost,
/// or only has backups of other data.
pub async fn request(context: &Context, unit: &Unit, starts_again: bool) -> Result<Point, Error> {
    let cluster = &context.cluster;
    let (mut request, began) = (None, Instant::now());
    loop {
        let snapshot = retry_transient(|| snapshot::read_basic(cluster)).await?;
        let backup = snapshot
            .fleet
            .backup(unit)
            .ok_or_else(|| Error::refused(format!("{unit} has no `backup`")))?;
        let record = snapshot.fleet.data_of(unit).cloned().unwrap_or_default();
        if request.is_some() && record.backup.answered >= request {
            let failure = record
                .failures
                .get(&Activity::Backup)
                .map(|failure| failure.error.clone());
            return record
                .backup
                .last
                .filter(|_| failure.is_none())
                .ok_or_else(|| Error::refused(failure.unwrap_or_default()));
        }
        if snapshot.fleet.agent().is_none() {
            return Err(Error::refused(
                "the fleet has no agent. Add a `homelab_app` with `type = \"agent\"`".to_owned(),
            ));
        }
        duty::check_in_place(&snapshot.view(&cluster.project), unit).map_err(Error::refused)?;
        if request.is_none() {
            let ask = |record: &mut domain_fleet::data::DataRecord| {
                let state = record.backup_mut(&backup.repository);
                state.starts_again =
                    starts_again || state.starts_again && state.request != state.answered;
                state.request = Some(state.request.map_or(clock::now(), |last| {
                    clock::now().max(last.plus(Duration::from_millis(1)))
                }));
                state.request
            };
            request = record::update(context, unit, ask).await?;
        }
        let pause = (began.elapsed() / 20).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL);
        context
            .deadline
            .wait_for(unit.name(), "being backed up", sleep(pause))
            .await?;
    }
}
