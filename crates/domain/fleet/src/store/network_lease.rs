//! Defines the two records of network leases: the holder of each unit's lease, and the state of each member.
//!
//! A member passes the packets of an app or stack with `failover = "auto"` only while it holds that unit's network
//! lease. A majority of the agents, the *voters*, renews the lease.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::value::mac::Mac;
use serde::{Deserialize, Serialize};

use crate::store::entry::Kind;
use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::unit::Unit;

/// The random id of one member during one boot. A member that reboots or is replaced counts as a different voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BootId(pub u64);

/// The random id of a unit's records. Units of other fleets on the same LAN have other ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LeaseId(pub u64);

/// The MAC addresses of guarded workloads, by workload.
pub type Cards = BTreeMap<String, BTreeSet<Mac>>;

/// The voters of a lease, by member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Voters(pub BTreeMap<String, BootId>);

impl Voters {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn boots(&self) -> BTreeSet<BootId> {
        self.0.values().copied().collect()
    }

    /// Whether `is_chosen` holds for more than half of the voters.
    pub fn has_majority(&self, is_chosen: impl Fn(&BootId) -> bool) -> bool {
        2 * self.0.values().filter(|boot| is_chosen(boot)).count() > self.0.len()
    }
}

/// The profile `holder.<unit>.r<N>`. `N` is the *epoch*, and only the highest one counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HolderRecord {
    pub id: LeaseId,
    pub member: String,
    /// The boot of `member` during which it became the holder.
    pub boot: BootId,
    /// The voters whose grants the holder needs. If there are none, the unit can't fail over automatically.
    pub voters: Voters,
    /// Whether the acting agent has written this record to end the lease.
    pub fenced: bool,
    /// The workloads that the lease covers.
    pub workloads: Cards,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for HolderRecord {
    const PROFILE: &'static str = Kind::Holder.prefix();
    const KEY: &'static str = "user.homelab-ops.holder";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = Unit;
}

impl HolderRecord {
    pub fn is_armed(&self) -> bool {
        !self.voters.is_empty()
    }

    /// Returns the record without its deleted workloads; `None` if it has no voters or lists no deleted workload. A
    /// later app may reuse their names, and this record must not cover that app's workloads.
    pub fn without_deleted(&self, exists: impl Fn(&str) -> bool) -> Option<Self> {
        let mut next = self.clone();
        next.workloads.retain(|name, _| exists(name));
        (self.is_armed() && next != *self).then_some(next)
    }

    /// Returns the record that ends this one's lease.
    #[must_use]
    pub fn to_fence(&self) -> Self {
        Self {
            fenced: true,
            ..self.clone()
        }
    }
}

/// The profile `voter.<member>`, which that member's agent writes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseMember {
    /// `None` if the member can't vote.
    pub boot: Option<BootId>,
    /// Why leases don't work on this member.
    pub problem: Option<String>,
    /// Whether the member's kernel still applies a lease to any network card.
    pub is_guarding: bool,
    /// The workloads that are cut off: their lease has ended, so the member drops their packets.
    pub closed: BTreeSet<String>,
    /// The workloads that the agent can't guard, each with the reason.
    pub unguardable: BTreeMap<String, String>,
    /// The members with which the agent exchanges no frames.
    pub unheard: BTreeSet<String>,
}

impl Record for LeaseMember {
    const PROFILE: &'static str = "voter";
    const KEY: &'static str = "user.homelab-ops.voter";
    /// A member without this record doesn't vote, and its agent writes it again.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;
}
