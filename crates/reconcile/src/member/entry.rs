//! The entry of one member in the fleet store, while the member is changed or removed.
//!
//! Before: `member.rs` has observed the cluster. After: `store.rs`. What is written, and by whom, is decided by
//! `domain::member::claim`. Before there is a cluster there is no store, so a join begins without an entry.

use std::sync::Arc;

use domain::member::claim::{Claimant, EntryAction, RemovalAction, claim, removal_action};
use domain::member::document::{MemberDocument, MemberEntry};
use domain::member::spec::MemberSpec;
use domain::store::entry::{Applied, Document as _, Kind, RevisionName};
use serde_json::Value as Json;

use super::ClusterSnapshot;
use crate::app::arrival;
use crate::cluster::Cluster;
use crate::context::clock;
use crate::error::Error;
use crate::store::{self, Fleet};

/// What is declared of a member, on its way into the fleet store.
#[derive(Debug, Clone)]
pub struct Publication {
    member: String,
    document: MemberDocument,
    owner: String,
    is_new: bool,
    /// The last attempt left nothing to write before the member is listed.
    waits_for_list: bool,
    entry: Option<MemberEntry>,
    /// The revision of another process is continued: nothing is published, and a newer one ends that.
    continues: bool,
    awaited: bool,
}

impl Publication {
    /// Of a member that is to be as `spec` says. `is_new`: `owner` has never owned it so far.
    pub fn new(spec: &MemberSpec, owner: String, is_new: bool) -> Self {
        Self {
            member: spec.name.clone(),
            document: spec.into(),
            owner,
            is_new,
            waits_for_list: false,
            entry: None,
            continues: false,
            awaited: false,
        }
    }

    /// Of a revision that another process has published.
    pub(super) fn published(spec: &MemberSpec, entry: &MemberEntry) -> Self {
        Self {
            entry: Some(entry.clone()),
            continues: true,
            ..Self::new(spec, entry.owner.clone(), false)
        }
    }

    /// Whether there are apps that want a workload on every machine, as the fleet store was seen last.
    pub(super) fn is_awaited(&self) -> bool {
        self.awaited
    }

    /// Publishes the declaration as soon as the cluster lists the member; once is enough, and once it asks before that.
    ///
    /// # Errors
    /// [`Error::OtherOwner`] if it is not ours to publish. [`Error::Overtaken`] if another apply was faster.
    pub(super) async fn publish_if_listed(
        &mut self,
        cluster: &Cluster,
        view: Option<&ClusterSnapshot>,
    ) -> Result<(), Error> {
        let Some(view) = view else {
            return Ok(());
        };
        if let (true, Some(entry)) = (self.continues, &self.entry) {
            let name = name(&self.member, entry.revision);
            return store::still_highest(&cluster.for_members(), &name).await;
        }
        let is_listed = view.seen.member(&self.member).is_some();
        if self.entry.is_some() || self.waits_for_list && !is_listed {
            return Ok(());
        }
        let cluster = &cluster.for_members();
        let fleet = store::read_fleet(cluster).await?;
        self.awaited = arrival::has_any(&fleet);
        let highest = fleet.members.get(&self.member);
        let claimant = Claimant {
            owner: &self.owner,
            is_new: self.is_new,
        };
        match claim(highest, is_listed, &self.document, claimant) {
            EntryAction::Wait => self.waits_for_list = true,
            EntryAction::Keep(entry) => self.entry = Some(*entry),
            EntryAction::Publish(entry) => {
                publish(cluster, &self.member, &entry, &fleet).await?;
                self.entry = Some(*entry);
            }
            EntryAction::Foreign => {
                return Err(Error::OtherOwner {
                    member: self.member.clone(),
                });
            }
        }
        Ok(())
    }

    /// Marks the revision as made, and with a `declaration` as converged.
    ///
    /// # Errors
    /// [`Error::Overtaken`] if a newer revision was published meanwhile.
    pub(super) async fn finish(
        &self,
        cluster: &Cluster,
        declaration: Option<Json>,
    ) -> Result<(), Error> {
        let Some(entry) = &self.entry else {
            return Ok(());
        };
        // One that stands has converged before.
        let applied = entry.applied.as_ref().map(|applied| applied.revision);
        if applied == Some(entry.revision) {
            return Ok(());
        }
        let cluster = &cluster.for_members();
        let applied = declaration.map(|declaration| Applied {
            revision: entry.revision,
            declaration,
        });
        let name = name(&self.member, entry.revision);
        let created = entry.created.unwrap_or_else(clock::now);
        store::still_highest(cluster, &name).await?;
        store::finish(cluster, &name, applied.as_ref(), Some(created)).await
    }
}

/// Where the entry of a member goes that is removed.
#[derive(Debug, Clone)]
pub struct Tombstone {
    member: String,
    owner: Option<String>,
    found: Option<Found>,
}

#[derive(Debug, Clone)]
struct Found {
    action: RemovalAction,
    fleet: Arc<Fleet>,
}

impl Tombstone {
    /// Of a member that `owner` removes.
    pub fn new(spec: &MemberSpec, owner: Option<String>) -> Self {
        Self {
            member: spec.name.clone(),
            owner,
            found: None,
        }
    }

    /// Whether the member is another configuration's; looked up once.
    pub(super) async fn is_foreign(&mut self, cluster: &Cluster) -> Result<bool, Error> {
        Ok(self.found(cluster).await?.action == RemovalAction::Foreign)
    }

    /// Writes the tombstone, or checks that it is still the highest revision.
    ///
    /// # Errors
    /// [`Error::Overtaken`] if a configuration has declared the member again.
    pub(super) async fn write_or_check(&mut self, cluster: &Cluster) -> Result<(), Error> {
        let member = self.member.clone();
        let found = self.found(cluster).await?;
        match &found.action {
            RemovalAction::WriteTombstone(tombstone) => {
                publish(cluster, &member, tombstone, &found.fleet).await?;
                found.action = RemovalAction::AlreadyDeleted(tombstone.revision);
                Ok(())
            }
            RemovalAction::AlreadyDeleted(tombstone) => {
                store::still_highest(cluster, &name(&member, *tombstone)).await
            }
            RemovalAction::Nothing | RemovalAction::Foreign => Ok(()),
        }
    }

    /// Deletes what is below the tombstone. The member is gone, so this is no reason for an error: what stays is deleted by
    /// the next write of its name.
    pub(super) async fn clear(&self, cluster: &Cluster) {
        let action = self.found.as_ref().map(|found| &found.action);
        if let Some(RemovalAction::AlreadyDeleted(tombstone)) = action {
            let _ = store::clear(cluster, MemberDocument::KIND, &self.member, *tombstone).await;
        }
    }

    async fn found(&mut self, cluster: &Cluster) -> Result<&mut Found, Error> {
        let found = match self.found.take() {
            Some(found) => found,
            None => {
                let fleet = store::read_fleet(cluster).await?;
                let highest = fleet.members.get(&self.member);
                let action = removal_action(highest, self.owner.as_deref(), clock::now());
                Found { action, fleet }
            }
        };
        Ok(self.found.insert(found))
    }
}

/// Publishes a revision, and deletes expired tombstones. The next write repeats a deletion that fails.
async fn publish(
    cluster: &Cluster,
    member: &str,
    entry: &MemberEntry,
    fleet: &Fleet,
) -> Result<(), Error> {
    store::publish(cluster, member, entry).await?;
    let _ = store::sweep(cluster, fleet, (Kind::Member, member), clock::now()).await;
    Ok(())
}

fn name(member: &str, revision: u64) -> RevisionName {
    RevisionName {
        kind: MemberDocument::KIND,
        name: member.to_owned(),
        revision,
    }
}
