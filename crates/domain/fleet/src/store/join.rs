//! Tracks pending members: those with `wait = false` whose machines were not ready during the apply. The agent joins
//! them later.
//!
//! Such a member has an entry with `resume_info` that is not applied yet. The agent reports its progress in a
//! [`JoinRecord`].

use core::time::Duration;
use std::net::Ipv4Addr;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use super::member::MemberEntry;
use crate::member::{Address, MemberSpec};
use crate::report::Finding;
use crate::report::object::Object;
use crate::store::Fleet;
use crate::store::record::{IfUnreadable, Record, UnknownFields};

/// How long the declared address must be unreachable before the agent searches the subnet.
const SEARCH_DELAY: Duration = Duration::from_secs(5 * 60);

/// The state of a machine that doesn't answer.
pub const WAITING_FOR_HOST: &str = "waiting-for-host";

/// The profile `join.<member>`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRecord {
    /// The keyword of the last decision, such as `joining`.
    pub state: String,
    /// The reason for the state, as a sentence without a full stop.
    pub why: String,
    /// When the state began.
    pub since: Moment,
    /// The declared address to which this record belongs.
    pub declared: String,
    /// The IP address at which a search has found the machine.
    pub found: Option<Ipv4Addr>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for JoinRecord {
    const PROFILE: &'static str = "join";
    const KEY: &'static str = "user.homelab-ops.join";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;
}

impl JoinRecord {
    /// Whether the agent may search the subnet for the machine.
    pub fn is_search_due(&self, now: Moment) -> bool {
        self.state == WAITING_FOR_HOST && now.since(self.since) >= SEARCH_DELAY
    }

    /// Whether the join needs a user's action to continue.
    pub fn is_refusal(&self) -> bool {
        matches!(self.state.as_str(), "suspect" | "refused")
    }
}

impl MemberEntry {
    /// Whether an apply has left the join to the agent, and the agent has not finished it.
    pub fn is_pending(&self) -> bool {
        self.resume_info.is_some() && self.deleted.is_none() && super::member::is_behind(self)
    }

    /// Returns the spec with which the agent joins the machine.
    pub fn pending_spec(&self, name: &str) -> Option<MemberSpec> {
        let server_fingerprint = self.resume_info.as_ref()?.server_fingerprint.clone();
        Some(MemberSpec {
            server_fingerprint,
            ..self.spec.as_ref()?.spec(name)?
        })
    }

    /// Returns `record`, unless it is about an address that is no longer declared.
    pub fn current<'a>(&self, record: Option<&'a JoinRecord>) -> Option<&'a JoinRecord> {
        let declared = &self
            .spec
            .as_ref()
            .filter(|_| self.deleted.is_none())?
            .address;
        record.filter(|record| record.declared == *declared)
    }
}

impl MemberSpec {
    /// Returns the spec with the address at which the agent has found the machine, if it has.
    #[must_use]
    pub fn found_at(mut self, record: Option<&JoinRecord>) -> Self {
        self.address = self.address.found_at(record);
        self
    }
}

impl Address {
    #[must_use]
    pub fn found_at(self, record: Option<&JoinRecord>) -> Self {
        match record
            .filter(|record| record.declared == self.to_string())
            .and_then(|record| record.found)
        {
            Some(found) => Self {
                host: found.to_string(),
                ..self
            },
            None => self,
        }
    }
}

impl Fleet {
    /// Returns the members that wait for the agent.
    pub fn pending_members(&self) -> impl Iterator<Item = (&String, &MemberEntry)> {
        self.members.iter().filter(|(_, entry)| entry.is_pending())
    }

    /// Returns the profiles of the join records of removed members, and of members that joined at their declared address.
    pub fn expired_joins(&self) -> impl Iterator<Item = String> {
        let is_needed = |name: &String, record: &JoinRecord| {
            self.members.get(name).is_some_and(|entry| {
                entry.deleted.is_none() && (entry.is_pending() || record.found.is_some())
            })
        };
        self.joins
            .iter()
            .filter(move |(name, record)| !is_needed(name, record))
            .map(|(name, _)| JoinRecord::profile_name(name))
    }

    /// Returns one problem for each member that waits for the agent.
    pub fn join_findings(&self) -> impl Iterator<Item = Finding> {
        let has_joiner = self
            .agent_settings()
            .is_some_and(|settings| settings.joiner.is_some());
        self.pending_members().map(move |(name, entry)| {
            let (summary, object) = (format!("Member {name} has not joined yet"), Object::Join(name.clone()));
            let Some(record) = entry.current(self.joins.get(name)).filter(|_| has_joiner) else {
                return Finding::new(summary, if has_joiner {
                    "The acting agent joins it when its machine is ready."
                } else {
                    "Declare an agent app with `joiner_certificate` and `joiner_key_wo`, or set `wait = true` on the member. Then run `tofu apply`."
                }).about(object);
            };
            let help = match record.state.as_str() {
                WAITING_FOR_HOST => format!("Install the machine and switch it on. The agent expects it at {}.", record.declared),
                _ if record.is_refusal() => "The agent changes nothing, and looks again every 30 seconds.".to_owned(),
                _ => "The agent continues by itself.".to_owned(),
            };
            Finding { reason: Some(record.why.clone()), ..Finding::new(format!("{summary}: {}", record.state), help).about(object).since(record.since) }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> JoinRecord {
        JoinRecord {
            state: WAITING_FOR_HOST.to_owned(),
            why: String::new(),
            since: Moment(0),
            declared: "10.0.0.2:8443".to_owned(),
            found: Some(Ipv4Addr::new(10, 0, 0, 77)),
            unknown: Default::default(),
        }
    }

    #[test]
    fn a_search_begins_after_five_minutes_of_silence() {
        assert!(!record().is_search_due(Moment(299_000)));
        assert!(record().is_search_due(Moment(300_000)));
        assert!(
            !JoinRecord {
                state: "initializing".to_owned(),
                ..record()
            }
            .is_search_due(Moment(900_000))
        );
    }

    #[test]
    fn a_found_address_counts_only_for_the_address_that_was_declared() {
        let at = |host: &str| Address {
            host: host.to_owned(),
            port: 8443,
        };
        assert_eq!(at("10.0.0.2").found_at(Some(&record())), at("10.0.0.77"));
        assert_eq!(at("10.0.0.3").found_at(Some(&record())), at("10.0.0.3"));
    }
}
