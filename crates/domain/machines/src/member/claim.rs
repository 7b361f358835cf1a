//! Decides which OpenTofu configuration may write or delete a member's entry. The entry is the member's spec, stored as
//! numbered revisions in the fleet project, the Incus project that holds our records. A tombstone is the last revision
//! of a deleted entry. Only the cluster's member list determines whether a member exists; the entry does not.

use domain_fleet::store::entry::{Entry, Executor, ResumeInfo};
use domain_fleet::store::member::{MemberDocument, MemberEntry, is_behind};
use domain_spec::value::moment::Moment;

/// The configuration that wants to write a member's entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Claimant<'a> {
    /// The random id that identifies the configuration.
    pub owner: &'a str,
    /// True if the configuration is creating the member, or has imported a member that had no entry.
    pub is_new: bool,
}

/// The action to take on a member's entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EntryAction {
    /// Write nothing yet: the cluster does not list the member, and no old entry exists.
    Wait,
    /// Write nothing: the entry already belongs to this configuration, matches its declaration, and is applied.
    Keep(Box<MemberEntry>),
    /// Publish this new revision.
    Publish(Box<MemberEntry>),
    /// Another configuration owns the entry.
    Foreign,
}

/// Decides whether to publish a new revision of a member's entry.
///
/// While the cluster lists a member, only the entry's owner may change the entry. If the member was removed by hand,
/// another configuration may create it again and take the entry over. An entry from an unfinished create has no owner,
/// so the user can repeat a killed apply. After a tombstone, anyone may publish the next revision number.
pub fn claim(
    highest: Option<&MemberEntry>,
    is_listed: bool,
    declared: &MemberDocument,
    claimant: Claimant<'_>,
) -> EntryAction {
    let publish = |revision, before: Option<&MemberEntry>| {
        EntryAction::Publish(Box::new(Entry {
            revision,
            spec: Some(declared.clone()),
            unread: None,
            resume_info: None,
            owner: claimant.owner.to_owned(),
            created: before.and_then(|entry| entry.created),
            applied: before.and_then(|entry| entry.applied.clone()),
            executor: Executor::Provider,
            project: None,
            deleted: None,
        }))
    };
    match highest.filter(|entry| entry.deleted.is_none()) {
        None if is_listed => publish(highest.map_or(0, |entry| entry.revision) + 1, None),
        None => EntryAction::Wait,
        Some(entry) if entry.owner == claimant.owner => {
            let is_settled = entry.created.is_some() && !is_behind(entry);
            if is_settled && entry.spec.as_ref() == Some(declared) {
                EntryAction::Keep(Box::new(entry.clone()))
            } else {
                publish(entry.revision + 1, Some(entry))
            }
        }
        Some(entry)
            if has_other_owner(entry, Some(claimant.owner)) && (is_listed || !claimant.is_new) =>
        {
            EntryAction::Foreign
        }
        Some(entry) => publish(entry.revision + 1, None),
    }
}

/// Returns the revision that asks the agent to join a machine that the cluster doesn't list yet, or `None` if another
/// configuration owns the entry. The entry is marked as created at once, because the apply doesn't wait for the join.
pub fn claim_pending(
    highest: Option<&MemberEntry>,
    declared: &MemberDocument,
    claimant: Claimant<'_>,
    info: ResumeInfo,
    now: Moment,
) -> Option<MemberEntry> {
    (claimant.is_new || !is_foreign(highest, Some(claimant.owner))).then(|| Entry {
        revision: highest.map_or(0, |entry| entry.revision) + 1,
        spec: Some(declared.clone()),
        unread: None,
        resume_info: Some(Box::new(info)),
        owner: claimant.owner.to_owned(),
        created: Some(now),
        applied: None,
        executor: Executor::Provider,
        project: None,
        deleted: None,
    })
}

/// The action that a removal takes on a member's entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemovalAction {
    /// No entry exists.
    Nothing,
    /// A tombstone with this revision number already exists.
    AlreadyDeleted(u64),
    /// Publish this tombstone before removing the member.
    WriteTombstone(Box<MemberEntry>),
    /// Another configuration owns the entry, and therefore the member.
    Foreign,
}

/// Decides what removing a member does to its entry. `owner` is `None` if the member was imported without an entry.
pub fn removal_action(
    highest: Option<&MemberEntry>,
    owner: Option<&str>,
    now: Moment,
) -> RemovalAction {
    match highest {
        None => RemovalAction::Nothing,
        Some(entry) if entry.deleted.is_some() => RemovalAction::AlreadyDeleted(entry.revision),
        Some(entry) if has_other_owner(entry, owner) => RemovalAction::Foreign,
        Some(entry) => RemovalAction::WriteTombstone(Box::new(Entry {
            revision: entry.revision + 1,
            deleted: Some(now),
            ..entry.clone()
        })),
    }
}

/// Returns the tombstone for a member that was imported and therefore has no entry.
pub fn first_tombstone(declared: MemberDocument, owner: Option<&str>, now: Moment) -> MemberEntry {
    Entry {
        revision: 1,
        spec: Some(declared),
        unread: None,
        resume_info: None,
        owner: owner.unwrap_or_default().to_owned(),
        created: Some(now),
        applied: None,
        executor: Executor::Provider,
        project: None,
        deleted: Some(now),
    }
}

/// Whether `owner` has an interrupted change or removal to finish.
pub fn has_unfinished_change(highest: Option<&MemberEntry>, owner: Option<&str>) -> bool {
    highest.is_some_and(|entry| {
        Some(entry.owner.as_str()) == owner && (entry.deleted.is_some() || is_behind(entry))
    })
}

/// Whether a configuration other than `owner` owns the member's entry. Nobody owns the entry of a removed member.
pub fn is_foreign(highest: Option<&MemberEntry>, owner: Option<&str>) -> bool {
    highest.is_some_and(|entry| has_other_owner(entry, owner))
}

/// Whether a configuration other than `owner` owns the entry. If the member's create never finished, no OpenTofu state
/// records the entry, so nobody owns it.
fn has_other_owner(entry: &MemberEntry, owner: Option<&str>) -> bool {
    let counts = entry.deleted.is_none() && entry.created.is_some();
    counts && Some(entry.owner.as_str()) != owner
}
