//! The entry of an app, member or stack in the fleet project.
//! Each revision is an immutable Incus profile such as `app.<name>.r<N>`. Creating the profile with the next number is
//! the only compare-and-swap that Incus offers, so the process that creates it wins.

mod admit;
mod declaration;
pub mod keys;
pub mod relocation;
mod resume_info;
pub mod stopped;
pub(crate) mod unreadable;

use core::fmt;
use core::time::Duration;

use domain_spec::app::AppSpec;
use domain_spec::job::JobSpec;
use domain_spec::stack::StackSpec;
use domain_spec::value::moment::Moment;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::store::record::UnknownFields;
use crate::store::rollout_record::RolloutRecord;

pub use admit::{
    AdmissionState, Refusal, admit_adoption, admit_change, admit_create, check_protected,
    check_strays,
};
pub use declaration::Declaration;
pub use resume_info::ResumeInfo;

/// Returns the image digest in `published`, if `declared` names the same image; see docs/contributing/decisions/images.md.
///
/// Returns `None` after a failed rollout of that image, because the user may have rebuilt it under the same name.
pub fn previous_digest(
    published: Option<&AppSpec>,
    rollout_record: &RolloutRecord,
    declared: &AppSpec,
) -> Option<String> {
    let written = declared.image.reference.as_str();
    let failed = rollout_record.failed_image() == Some(written);
    published?.digest_for(declared).filter(|_| !failed)
}

/// The kind of record that a numbered profile in the fleet project holds. The entries come first, and are read first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    App,
    Member,
    Stack,
    Job,
    /// The record of a job's runs.
    Runs,
    /// The rollout record of an app.
    Work,
    /// The secrets of an app.
    Secret,
    /// The record of a move of data.
    Move,
    /// The record of a unit's snapshots, copies and backups.
    Data,
    /// The record of a unit's network lease.
    Holder,
    /// The record of a private network.
    Network,
    /// The record of a rolling reboot.
    Reboot,
    /// The record that names the acting agent. A fleet has only one such record, so its profile is just `lead.r<N>`.
    Lead,
}

impl Kind {
    const ALL: [Self; 13] = [
        Self::App,
        Self::Member,
        Self::Stack,
        Self::Job,
        Self::Runs,
        Self::Work,
        Self::Secret,
        Self::Move,
        Self::Data,
        Self::Holder,
        Self::Network,
        Self::Reboot,
        Self::Lead,
    ];

    /// Returns the first part of the profile's name.
    pub const fn prefix(self) -> &'static str {
        match self {
            Self::App => "app",
            Self::Member => "member",
            Self::Stack => "stack",
            Self::Job => "job",
            Self::Runs => "runs",
            Self::Work => "work",
            Self::Secret => "secret",
            Self::Move => "move",
            Self::Data => "data",
            Self::Holder => "holder",
            Self::Network => "network",
            Self::Reboot => "reboot",
            Self::Lead => "lead",
        }
    }
}

/// A declaration that an [`Entry`] can hold. Parsing rejects unknown fields, so that an older release never executes
/// only a part of it.
pub trait Document: Serialize + DeserializeOwned {
    const KIND: Kind;
}

impl Document for AppSpec {
    const KIND: Kind = Kind::App;
}

/// The parsed profile name of one revision, such as `app.web.r7`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RevisionName {
    pub kind: Kind,
    /// The name of the app, member or stack.
    pub name: String,
    /// The revision, counted from 1.
    pub revision: u64,
}

impl RevisionName {
    /// Parses a profile name; `None` if it doesn't name a revision.
    pub fn parse(profile: &str) -> Option<Self> {
        let mut parts = profile.split('.');
        let prefix = parts.next()?;
        let kind = Kind::ALL.into_iter().find(|kind| kind.prefix() == prefix)?;
        let name = match kind {
            Kind::Lead => String::new(),
            _ => parts.next().filter(|name| !name.is_empty())?.to_owned(),
        };
        let digits = parts.next()?.strip_prefix('r')?;
        let revision: u64 = digits.parse().ok()?;
        // Accept only the canonical spelling. Otherwise "r07" and "r7" could both exist for one revision.
        let canonical = revision > 0 && revision.to_string() == digits;
        (canonical && parts.next().is_none()).then_some(Self {
            kind,
            name,
            revision,
        })
    }

    /// Returns a phrase for messages, such as "app web".
    pub fn subject(&self) -> String {
        match self.kind {
            Kind::App | Kind::Work | Kind::Secret => format!("app {}", self.name),
            Kind::Member => format!("member {}", self.name),
            Kind::Stack => format!("stack {}", self.name),
            Kind::Job | Kind::Runs => format!("job {}", self.name),
            Kind::Move => format!("the move of {}", self.name.replacen('-', " ", 1)),
            Kind::Data => format!("the data of {}", self.name.replacen('-', " ", 1)),
            Kind::Holder => format!("the lease of {}", self.name.replacen('-', " ", 1)),
            Kind::Network => format!("private network {}", self.name),
            Kind::Reboot => "the reboot of the members".to_owned(),
            Kind::Lead => "the role of the acting agent".to_owned(),
        }
    }
}

impl fmt::Display for RevisionName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, revision) = (self.kind.prefix(), self.revision);
        match self.kind {
            Kind::Lead => write!(formatter, "{kind}.r{revision}"),
            _ => write!(formatter, "{kind}.{}.r{revision}", self.name),
        }
    }
}

/// One revision of the desired state of an app, member or stack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry<D = AppSpec> {
    pub revision: u64,
    /// The desired state; `None` if the document can't be parsed.
    pub spec: Option<D>,
    /// The parse error, if the document is damaged or from a later version. Not stored.
    pub unread: Option<String>,
    /// The random id of the OpenTofu configuration that owns the entry.
    pub owner: String,
    /// When the provider finished creating the resource; `None` while the creation runs, or if it was interrupted.
    pub created: Option<Moment>,
    /// The last declaration that was applied successfully. Each new revision starts with the previous revision's value.
    pub applied: Option<Applied>,
    /// The process that executes the rollout.
    pub executor: Executor,
    /// The Incus project of the workloads; `None` for a member, and for an app that an earlier version published.
    pub project: Option<String>,
    /// The time of the destroy. If set, the entry is a tombstone.
    pub deleted: Option<Moment>,
    /// What the agent or a later apply needs to finish an interrupted rollout of this revision, or to join a member.
    pub resume_info: Option<Box<ResumeInfo>>,
}

impl<D> Entry<D> {
    /// Whether no process is working on the entry: this revision is fully applied, and the agent is not its executor.
    pub fn is_idle(&self) -> bool {
        let applied = self.applied.as_ref().map(|applied| applied.revision);
        applied == Some(self.revision)
            && self.deleted.is_none()
            && self.executor == Executor::Provider
    }
}

/// The last declaration of a resource that was applied successfully.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    /// The revision that was applied.
    pub revision: u64,
    /// All attributes of the resource as the user spelled them, except write-only ones. An import restores them.
    pub declaration: Declaration,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Applied {
    pub fn new(revision: u64, declaration: Declaration) -> Self {
        Self {
            revision,
            declaration,
            unknown: UnknownFields::new(),
        }
    }
}

/// The process that executes the steps of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Executor {
    /// The provider, during an apply.
    Provider,
    /// The fleet's agent.
    Agent,
    /// A move, while it switches the volumes.
    Move,
}

impl Executor {
    /// Returns the name that the OpenTofu state shows.
    pub fn as_str(self) -> &'static str {
        match self {
            Executor::Provider => "provider",
            Executor::Agent => "agent",
            Executor::Move => "move",
        }
    }
}

/// How long the last revision of a destroyed app is kept, so that every apply and agent can notice the destroy.
pub const TOMBSTONE_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);

/// Returns the revisions to delete after publishing `revision`. For example, publishing 5 keeps 4 and deletes 1 to 3.
/// The lowest comes first, so that an interrupted clean-up leaves no gap in the numbers.
pub fn to_prune(mut revisions: Vec<u64>, revision: u64) -> Vec<u64> {
    revisions.retain(|older| older.saturating_add(1) < revision);
    revisions.sort_unstable();
    revisions
}

/// Whether `entry` is a tombstone that is older than [`TOMBSTONE_RETENTION`], and so may be deleted.
pub fn is_expired<D>(entry: &Entry<D>, now: Moment) -> bool {
    entry
        .deleted
        .is_some_and(|deleted| now.since(deleted) > TOMBSTONE_RETENTION)
}

impl Document for JobSpec {
    const KIND: Kind = Kind::Job;
}

impl Document for StackSpec {
    const KIND: Kind = Kind::Stack;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(revision: u64, owner: &str, created: bool, deleted: bool) -> Entry {
        Entry {
            revision,
            spec: None,
            unread: None,
            resume_info: None,
            owner: owner.to_owned(),
            created: created.then_some(Moment(1)),
            applied: None,
            executor: Executor::Provider,
            project: None,
            deleted: deleted.then_some(Moment(2)),
        }
    }

    #[test]
    fn names_of_revisions_are_read_only_in_their_canonical_spelling() {
        let name = RevisionName {
            kind: Kind::App,
            name: "web".to_owned(),
            revision: 7,
        };
        assert_eq!(RevisionName::parse("app.web.r7"), Some(name.clone()));
        assert_eq!(name.to_string(), "app.web.r7");
        for foreign in [
            "default",
            "app.web",
            "app.web.7",
            "app.web.r07",
            "app.web.r0",
            "app.web.r-1",
            "app..r1",
            "app.web.r1.x",
            "status.web.r1",
            "app.web.r99999999999999999999",
        ] {
            assert_eq!(RevisionName::parse(foreign), None, "{foreign}");
        }
    }

    #[test]
    fn an_app_and_a_member_can_have_the_same_name() {
        let app = RevisionName::parse("app.m2.r1").expect("a name");
        let member = RevisionName::parse("member.m2.r1").expect("a name");
        assert_ne!(app, member);
        assert_eq!(member.to_string(), "member.m2.r1");
        assert_eq!([app.subject(), member.subject()], ["app m2", "member m2"]);
    }

    #[test]
    fn an_entry_is_at_rest_when_its_last_change_has_ended() {
        let at = |applied: Option<u64>, deleted, executor| Entry {
            applied: applied.map(|revision| Applied::new(revision, Default::default())),
            executor,
            ..entry(3, "a", true, deleted)
        };
        for (entry, expected) in [
            (at(Some(3), false, Executor::Provider), true),
            (at(Some(2), false, Executor::Provider), false),
            (at(None, false, Executor::Provider), false),
            (at(Some(3), true, Executor::Provider), false),
            (at(Some(3), false, Executor::Agent), false),
        ] {
            assert_eq!(entry.is_idle(), expected, "{entry:?}");
        }
    }

    #[test]
    fn prunes_revisions_below_the_predecessor_lowest_first() {
        assert_eq!(to_prune(vec![5, 1, 3, 4, 2], 5), [1, 2, 3]);
        assert_eq!(to_prune(vec![1], 1), [0_u64; 0]);
        // A higher revision belongs to another process and must stay.
        assert_eq!(to_prune(vec![6, 5, 3], 5), [3]);
    }
}
