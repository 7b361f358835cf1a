//! Entries: what the fleet store holds about one app or member.
//!
//! Before: `reconcile/src/store.rs` reads the profiles of the fleet project. After: it publishes what `entry/admit.rs`
//! admits, as one immutable profile per revision, `app.<name>.r<N>` or `member.<name>.r<N>`. Creating the next number is
//! the only compare-and-swap that Incus has, so numbers are the whole protocol (`docs/architecture.md`). Not here: who may
//! write the entry of a member, whose membership is seen elsewhere too (`membership/claim.rs`).

mod admit;
mod resume_info;

use core::fmt;
use core::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::app::spec::AppSpec;
use crate::store::rollout_record::Work;
use crate::value::moment::Moment;

pub use admit::{
    Refusal, Standing, admit_adoption, admit_change, admit_create, check_protected, check_strays,
};
pub use resume_info::Handover;

/// The digest that the last revision has looked up for the image that is declared (docs/decisions/images.md).
///
/// None after a failed rollout of that image: the user may have rebuilt it under the same name.
pub fn looked_up(published: Option<&AppSpec>, work: &Work, declared: &AppSpec) -> Option<String> {
    let written = declared.image.reference.written();
    let failed = work
        .failure
        .as_ref()
        .is_some_and(|failure| failure.image == written);
    published?.digest_for(declared).filter(|_| !failed)
}

/// What kind of profile a name of the fleet store stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// What is wanted of an app.
    App,
    /// What is wanted of a member.
    Member,
    /// What is wanted of a stack.
    Stack,
    /// What the executor of an app has decided.
    Work,
    /// The secrets of an app.
    Secret,
    /// Which agent acts. A fleet has one such record, without a name.
    Lead,
}

/// What an entry can hold: a document, and the kind of profile that it is in.
pub trait Document: Serialize + DeserializeOwned {
    /// The kind.
    const KIND: Kind;
}

impl Document for AppSpec {
    const KIND: Kind = Kind::App;
}

/// The name of one revision.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RevisionName {
    /// What it is about.
    pub kind: Kind,
    /// Of which app, member or stack.
    pub name: String,
    /// The revision, counted from 1.
    pub revision: u64,
}

impl RevisionName {
    /// Reads a profile's name; `None` for every name that is not exactly one of ours.
    pub fn parse(profile: &str) -> Option<Self> {
        let mut parts = profile.split('.');
        let kind = match parts.next()? {
            "app" => Kind::App,
            "member" => Kind::Member,
            "stack" => Kind::Stack,
            "work" => Kind::Work,
            "secret" => Kind::Secret,
            "lead" => Kind::Lead,
            _ => return None,
        };
        let name = match kind {
            Kind::Lead => String::new(),
            _ => parts.next().filter(|name| !name.is_empty())?.to_owned(),
        };
        let digits = parts.next()?.strip_prefix('r')?;
        let revision: u64 = digits.parse().ok()?;
        // Only the canonical spelling: "r07" beside "r7" would be two names for one number.
        let canonical = revision > 0 && revision.to_string() == digits;
        (canonical && parts.next().is_none()).then_some(Self {
            kind,
            name,
            revision,
        })
    }

    /// Whose it is, as a part of a sentence.
    pub fn subject(&self) -> String {
        match self.kind {
            Kind::App | Kind::Work | Kind::Secret => format!("app {}", self.name),
            Kind::Member => format!("member {}", self.name),
            Kind::Stack => format!("stack {}", self.name),
            Kind::Lead => "the role of the acting agent".to_owned(),
        }
    }
}

impl fmt::Display for RevisionName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            Kind::App => "app",
            Kind::Member => "member",
            Kind::Stack => "stack",
            Kind::Work => "work",
            Kind::Secret => "secret",
            Kind::Lead => return write!(formatter, "lead.r{}", self.revision),
        };
        write!(formatter, "{kind}.{}.r{}", self.name, self.revision)
    }
}

/// One revision of what is wanted: of an app, or with another document of something else.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry<D = AppSpec> {
    /// Its number.
    pub revision: u64,
    /// What is wanted; `None` if the document cannot be read.
    pub spec: Option<D>,
    /// Why it cannot be read: it is of a later version, or damaged. Never written.
    pub unread: Option<String>,
    /// The random id of the configuration that it belongs to.
    pub owner: String,
    /// When its create was finished; `None` while it is going on, or if it was cut off.
    pub created: Option<Moment>,
    /// The last converged declaration; each revision starts with its predecessor's.
    pub applied: Option<Applied>,
    /// Who takes the steps.
    pub executor: Executor,
    /// The Incus project that its workloads are in; `None` of a member, and of an app that an earlier version published.
    pub project: Option<String>,
    /// When it was destroyed: the entry is a tombstone.
    pub deleted: Option<Moment>,
    /// What another process needs to finish the revision of an app.
    pub handover: Option<Box<Handover>>,
}

impl<D> Entry<D> {
    /// Whether its last change has finished and the provider is its executor. No process works on it then.
    pub fn is_at_rest(&self) -> bool {
        let applied = self.applied.as_ref().map(|applied| applied.revision);
        applied == Some(self.revision)
            && self.deleted.is_none()
            && self.executor == Executor::Provider
    }
}

/// The last converged declaration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    /// The revision that converged.
    pub revision: u64,
    /// Every attribute of the resource as the user spelled it, but the write-only ones: what an import needs.
    pub declaration: serde_json::Value,
}

/// Who takes the steps of an entry; exactly one does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Executor {
    /// The provider, in its apply.
    Provider,
    /// The agent of the fleet.
    Agent,
}

impl Executor {
    /// The word that the state shows.
    pub fn word(self) -> &'static str {
        match self {
            Executor::Provider => "provider",
            Executor::Agent => "agent",
        }
    }
}

/// How long a tombstone stays: long enough for every executor to have seen it.
pub const TOMBSTONE_TIME: Duration = Duration::from_secs(24 * 60 * 60);

/// The revisions that the winner of `revision` deletes: everything below its predecessor, lowest first, so that a
/// cut-off clean-up never leaves a gap below the highest.
pub fn to_prune(mut revisions: Vec<u64>, revision: u64) -> Vec<u64> {
    revisions.retain(|older| older.saturating_add(1) < revision);
    revisions.sort_unstable();
    revisions
}

/// Whether a tombstone is old enough for the next write to remove it.
pub fn is_expired<D>(entry: &Entry<D>, now: Moment) -> bool {
    entry
        .deleted
        .is_some_and(|deleted| now.since(deleted) > TOMBSTONE_TIME)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(revision: u64, owner: &str, created: bool, deleted: bool) -> Entry {
        Entry {
            revision,
            spec: None,
            unread: None,
            handover: None,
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
    fn an_app_and_a_member_of_one_name_are_two_things() {
        let app = RevisionName::parse("app.m2.r1").expect("a name");
        let member = RevisionName::parse("member.m2.r1").expect("a name");
        assert_ne!(app, member);
        assert_eq!(member.to_string(), "member.m2.r1");
        assert_eq!([app.subject(), member.subject()], ["app m2", "member m2"]);
    }

    #[test]
    fn an_entry_is_at_rest_when_its_last_change_has_ended() {
        let at = |applied: Option<u64>, deleted, executor| Entry {
            applied: applied.map(|revision| Applied {
                revision,
                declaration: serde_json::Value::Null,
            }),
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
            assert_eq!(entry.is_at_rest(), expected, "{entry:?}");
        }
    }

    #[test]
    fn the_winner_removes_all_but_its_predecessor_lowest_first() {
        assert_eq!(to_prune(vec![5, 1, 3, 4, 2], 5), [1, 2, 3]);
        assert_eq!(to_prune(vec![1], 1), [0_u64; 0]);
        // A revision above is another's, and none of the winner's business.
        assert_eq!(to_prune(vec![6, 5, 3], 5), [3]);
    }
}
