//! Writes a member's revisions and tombstone to the fleet project, as `domain_machines::member::claim` decides. The first
//! revision is published once the cluster lists the member, or when the apply leaves the join to the agent.

use std::sync::Arc;

use domain_fleet::member::MemberSpec;
use domain_fleet::store::entry::{Applied, Document as _, Kind, ResumeInfo, RevisionName};
use domain_fleet::store::member::{MemberDocument, MemberEntry};
use domain_machines::member::claim::{
    Claimant, EntryAction, RemovalAction, claim, claim_pending, first_tombstone, removal_action,
};
use serde_json::Value as Json;

use super::ClusterSnapshot;
use crate::app::arrival;
use crate::cluster::Cluster;
use crate::error::{Error, StepError};
use crate::store::{self, Fleet};
use crate::{clock, tombstone};

/// A member declaration that is to be published in the fleet project.
#[derive(Debug, Clone)]
pub struct Publication {
    member: String,
    document: MemberDocument,
    owner: String,
    is_new: bool,
    /// Whether publishing has to wait until the cluster lists the member.
    waits_for_list: bool,
    entry: Option<MemberEntry>,
    /// Whether another process published the revision. If so, `publish_if_listed` only checks for a newer revision.
    continues: bool,
    has_per_node_apps: bool,
}

impl Publication {
    /// Prepares to publish `spec`. `is_new` is true if the configuration `owner` has never owned this member.
    pub fn new(spec: &MemberSpec, owner: String, is_new: bool) -> Self {
        Self {
            member: spec.name.clone(),
            document: spec.into(),
            owner,
            is_new,
            waits_for_list: false,
            entry: None,
            continues: false,
            has_per_node_apps: false,
        }
    }

    /// Wraps a revision that another process has published.
    pub(super) fn published(spec: &MemberSpec, entry: &MemberEntry) -> Self {
        Self {
            entry: Some(entry.clone()),
            continues: true,
            ..Self::new(spec, entry.owner.clone(), false)
        }
    }

    /// Whether the machine was not a member at first.
    pub(super) fn has_seen_unlisted(&self) -> bool {
        self.waits_for_list
    }

    /// Whether the fleet had per-node apps at the last read.
    pub(super) fn has_per_node_apps(&self) -> bool {
        self.has_per_node_apps
    }

    /// Publishes the declaration if the cluster lists the member. While the member is not listed, only the first call
    /// checks whether another configuration owns the member.
    ///
    /// # Errors
    /// `StepError::OtherOwner` if another configuration owns the member. `StoreError::Overtaken` if another apply was
    /// faster.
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
        self.has_per_node_apps = arrival::has_any(&fleet);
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
                return Err(Error::Member(StepError::OtherOwner {
                    member: self.member.clone(),
                }));
            }
        }
        Ok(())
    }

    /// Publishes the declaration of a machine that is not ready, so that the agent joins it.
    pub(super) async fn hand_over(
        &mut self,
        cluster: &Cluster,
        info: ResumeInfo,
    ) -> Result<(), Error> {
        let cluster = &cluster.for_members();
        let fleet = store::read_fleet(cluster).await?;
        let claimant = Claimant {
            owner: &self.owner,
            is_new: self.is_new,
        };
        let Some(entry) = claim_pending(
            fleet.members.get(&self.member),
            &self.document,
            claimant,
            info,
            clock::now(),
        ) else {
            return Err(Error::Member(StepError::OtherOwner {
                member: self.member.clone(),
            }));
        };
        publish(cluster, &self.member, &entry, &fleet).await?;
        self.entry = Some(entry);
        Ok(())
    }

    /// Marks the member as created in its published revision. If `declaration` is given, also stores it as applied.
    ///
    /// # Errors
    /// `StoreError::Overtaken` if a newer revision was published meanwhile.
    pub(super) async fn finish(
        &self,
        cluster: &Cluster,
        declaration: Option<Json>,
    ) -> Result<(), Error> {
        let Some(entry) = &self.entry else {
            return Ok(());
        };
        let applied = entry.applied.as_ref().map(|applied| applied.revision);
        if applied == Some(entry.revision) {
            return Ok(());
        }
        let cluster = &cluster.for_members();
        let applied =
            declaration.map(|declaration| Applied::new(entry.revision, (&declaration).into()));
        let name = name(&self.member, entry.revision);
        let created = entry.created.unwrap_or_else(clock::now);
        store::still_highest(cluster, &name).await?;
        store::finish(cluster, &name, applied.as_ref(), Some(created)).await
    }
}

/// The tombstone that the removal of a member writes to the fleet project.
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
    pub fn new(spec: &MemberSpec, owner: Option<String>) -> Self {
        Self {
            member: spec.name.clone(),
            owner,
            found: None,
        }
    }

    /// Whether another configuration owns the member. Reads the fleet project only once.
    pub(super) async fn is_foreign(&mut self, cluster: &Cluster) -> Result<bool, Error> {
        Ok(self.found(cluster).await?.action == RemovalAction::Foreign)
    }

    /// Whether the member was waiting for the agent when the removal began.
    pub(super) async fn is_pending(&mut self, cluster: &Cluster) -> Result<bool, Error> {
        let member = self.member.clone();
        let entry = self
            .found(cluster)
            .await?
            .fleet
            .members
            .get(&member)
            .cloned();
        // A tombstone keeps the fields of its entry, so a repeated removal gets the same answer.
        Ok(entry.is_some_and(|entry| entry.resume_info.is_some() && entry.applied.is_none()))
    }

    /// Lets [`write_or_check`](Self::write_or_check) write a tombstone even if the member has no entry.
    pub(super) fn require(&mut self, spec: &MemberSpec) {
        if let Some(found) = &mut self.found
            && found.action == RemovalAction::Nothing
        {
            let entry = first_tombstone(spec.into(), self.owner.as_deref(), clock::now());
            found.action = RemovalAction::WriteTombstone(Box::new(entry));
        }
    }

    /// Writes the tombstone, or checks that it is still the highest revision.
    ///
    /// # Errors
    /// `StoreError::Overtaken` if a configuration has declared the member again.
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

    /// Deletes the member's revisions that are older than its tombstone. Ignores errors: the member is already removed,
    /// and the next write for a member of the same name deletes any remaining revisions.
    pub(super) async fn clear(&self, cluster: &Cluster) {
        let action = self.found.as_ref().map(|found| &found.action);
        if let Some(RemovalAction::AlreadyDeleted(tombstone)) = action {
            let _ = tombstone::clear(cluster, MemberDocument::KIND, &self.member, *tombstone).await;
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

/// Publishes a revision, and deletes expired tombstones. If a deletion fails, the next write tries it again.
async fn publish(
    cluster: &Cluster,
    member: &str,
    entry: &MemberEntry,
    fleet: &Fleet,
) -> Result<(), Error> {
    store::publish(cluster, member, entry).await?;
    let _ = tombstone::sweep(cluster, fleet, (Kind::Member, member), clock::now()).await;
    Ok(())
}

fn name(member: &str, revision: u64) -> RevisionName {
    RevisionName {
        kind: MemberDocument::KIND,
        name: member.to_owned(),
        revision,
    }
}
