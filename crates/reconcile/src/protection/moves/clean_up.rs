//! The last phase of a move: deletes its snapshots, and retires its copies and the old volumes.

use core::time::Duration;

use domain_fleet::data::DataRecord;
use domain_fleet::site::Site;
use domain_fleet::store::history::EventKind;
use domain_fleet::volume_copy::{DATA_OF, Role, StoredVolume, is_own_snapshot};
use domain_protection::autostart;
use domain_protection::disposal::{Occasion, decide};
use domain_protection::retirement::{self, OldVolume};

use super::mover::Mover;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::disposal;
use crate::store::history;
use crate::volume::copies;
use crate::{observe, protection, workload};

impl Mover<'_> {
    pub(super) async fn clean_up(&self) -> Result<(), Error> {
        let (cluster, fence) = (&self.context.cluster, self.fence());
        let site = self.site_for_clean_up().await?;
        self.note_home(&site).await?;
        for (app, observation) in &site.apps {
            let changes = autostart::changes(&site.fleet.app(app), observation);
            retry_transient(|| protection::autostart::set(&self.context, &changes)).await?;
        }
        for volume in self.record.snapshotted(&site) {
            for name in self
                .snapshots(&volume)
                .await?
                .iter()
                .filter(|name| is_own_snapshot(name))
            {
                copies::delete_snapshot(&fence, copies::location(&volume), name).await?;
            }
        }
        for instance in &observe::list(cluster).await?.instances {
            if instance
                .config
                .as_ref()
                .and_then(|config| config.get(DATA_OF))
                == Some(&self.record.copy.owner)
            {
                workload::delete(&fence, &instance.name, Duration::ZERO).await?;
            }
        }
        let mut site = self.site_for_clean_up().await?;
        if let Some(point) = self.record.orphaned_copy(&site) {
            disposal::keep_as_rescue(&self.context, &self.record.unit, &point).await?;
            site = self.site().await?;
        }
        for volume in &site.volumes {
            if retirement::is_replaced(&self.record, &site, volume) {
                self.leave_old_volume(&site, volume).await?;
            } else {
                let occasion = Occasion::Move(&self.record, &site);
                let decision = decide(&site.fleet, &self.record.unit, volume, occasion);
                for container in decision.containers_in_the_way(volume) {
                    workload::delete(&fence, container, Duration::ZERO).await?;
                }
                disposal::execute(&fence, volume, &decision).await?;
            }
        }
        Ok(())
    }

    async fn note_home(&self, site: &Site) -> Result<(), Error> {
        let unit = &self.record.unit;
        let note = |record: &mut DataRecord| record.note_home(&self.record, &site.fleet);
        let before = site.fleet.data_of(unit).cloned().unwrap_or_default();
        let mut after = before.clone();
        note(&mut after);
        if after == before {
            return Ok(());
        }
        self.fence().check_now().await?;
        Box::pin(protection::record::update(&self.context, unit, note)).await
    }

    /// Reads the unit's state again, because a request may have blocked on a member that was removed meanwhile.
    async fn site_for_clean_up(&self) -> Result<Site, Error> {
        let site = self.site_with_data().await?;
        self.record.check_clean_up(&site).map_err(Error::refused)?;
        Ok(site)
    }

    /// Retires an old volume, or tells the user why it stays.
    async fn leave_old_volume(&self, site: &Site, volume: &StoredVolume) -> Result<(), Error> {
        let (unit, snapshots) = (&self.record.unit, self.snapshots(volume).await?);
        if site.fleet.data_of(unit).is_some() {
            let set = Role::Rescue.set_of(volume);
            let note = |record: &mut DataRecord| record.note_snapshots_in(set, &snapshots);
            Box::pin(protection::record::update(&self.context, unit, note)).await?;
        }
        let content = match retirement::of_old_volume(&self.record, site, volume, &snapshots) {
            OldVolume::Retire(retire) => return disposal::retire(&self.fence(), &retire).await,
            OldVolume::Keep(content) => content,
        };
        let StoredVolume {
            pool, name, member, ..
        } = volume;
        let (text, reason) = (
            format!("keeps its old volume as {pool}/{name} on {member}"),
            format!("that volume has {content}"),
        );
        (self.on_progress)(super::Activity::new(&format!(
            "The {unit} {text}, because {reason}"
        )));
        let event = self
            .context
            .author()
            .event(EventKind::Move, unit.to_string(), text);
        history::add(&self.context.cluster, event.because(&reason)).await;
        Ok(())
    }

    async fn snapshots(&self, volume: &StoredVolume) -> Result<Vec<String>, Error> {
        copies::snapshots(&self.context.cluster, copies::location(volume)).await
    }
}
