//! The last phase of a move: deletes its copies and snapshots, and the old volumes.

use core::time::Duration;

use domain::protection::autostart;
use domain::store::history::EventKind;
use domain::volume_copy::{DATA_OF, Role, StoredVolume, is_own_snapshot};

use super::mover::Mover;
use crate::app::rollout::execute;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::store::history;
use crate::volume_copy;
use crate::{observe, protection};

impl Mover<'_> {
    pub(super) async fn clean_up(&self) -> Result<(), Error> {
        let (cluster, fence, site) = (
            &self.context.cluster,
            self.fence(),
            self.site_with_data().await?,
        );
        self.record.check_clean_up(&site).map_err(Error::refused)?;
        for (app, seen) in &site.apps {
            let changes = autostart::changes(&site.fleet.app(app), seen);
            retry_transient(|| protection::autostart::set(&self.context, &changes)).await?;
        }
        for volume in self.record.snapshotted(&site) {
            for name in self
                .snapshots(&volume)
                .await?
                .iter()
                .filter(|name| is_own_snapshot(name))
            {
                volume_copy::delete_snapshot(&fence, volume_copy::location(&volume), name).await?;
            }
        }
        for instance in &observe::list(cluster).await?.instances {
            if instance
                .config
                .as_ref()
                .and_then(|config| config.get(DATA_OF))
                == Some(&self.record.copy.owner)
            {
                execute::delete(&fence, &instance.name, Duration::ZERO).await?;
            }
        }
        let mut kept = Vec::new();
        for (role, volume) in self.record.leftovers(&site) {
            if role == Role::Rescue
                && !self
                    .snapshots(volume)
                    .await?
                    .iter()
                    .all(|name| is_own_snapshot(name) || domain::protection::snapshot::is_own(name))
            {
                kept.push(volume);
            } else {
                volume_copy::delete(&fence, volume).await?;
            }
        }
        for StoredVolume {
            pool, name, member, ..
        } in kept
        {
            let text = format!("keeps its old volume as {pool}/{name} on {member}");
            (self.on_progress)(super::Activity::new(&format!(
                "The {} {text}, because that volume has your snapshots",
                self.record.unit
            )));
            let event =
                self.context
                    .author()
                    .event(EventKind::Move, self.record.unit.to_string(), text);
            history::add(
                cluster,
                event.because("the volume has snapshots that homelab didn't take"),
            )
            .await;
        }
        Ok(())
    }

    async fn snapshots(&self, volume: &StoredVolume) -> Result<Vec<String>, Error> {
        volume_copy::snapshots(&self.context.cluster, volume_copy::location(volume)).await
    }
}
