//! The events that an agent reacts to, and which of them can wait while apps are down.

/// An Incus event that the agent reacts to. The agent ignores changes to rollout records, heartbeats and status
/// entries, because otherwise its own writes would trigger a pass.
#[derive(Debug)]
pub enum AgentEvent {
    /// An instance has stopped. `by` is the client that requested the stop.
    Stopped {
        instance: String,
        by: Option<String>,
    },
    /// An instance has started on `member`.
    Started {
        instance: String,
        member: String,
    },
    Deleted(String),
    /// An instance on `member` was frozen or unfrozen.
    Frozen {
        member: String,
    },
    /// An instance on `member` was changed.
    Updated {
        instance: String,
        member: String,
    },
    /// An app has a new revision.
    Published(String),
    /// Another declaration has changed, or an instance was renamed, restored or migrated.
    Changed,
    /// A hold has begun or ended.
    Hold,
    /// The record of a unit's copies and backups has changed. This is the unit's key.
    Data(String),
    /// A cluster member has changed, or the lead record, which names the acting agent, has changed.
    Role,
    /// A network forward on `member` has changed.
    Forward {
        member: String,
    },
    /// A network was created, changed or deleted.
    NetworkChanged,
    /// Events may have been lost, or the server has become a cluster.
    Gap,
}

impl AgentEvent {
    /// Whether no app is down for longer if the agent sees this event late. `is_own` says whether a member is the agent's.
    pub fn can_wait(&self, is_own: impl Fn(&str) -> bool) -> bool {
        match self {
            Self::Started { member, .. } | Self::Forward { member } => !is_own(member),
            Self::Updated { .. }
            | Self::Published(_)
            | Self::Changed
            | Self::Hold
            | Self::Data(_) => true,
            Self::Stopped { .. }
            | Self::Deleted(_)
            | Self::Frozen { .. }
            | Self::Role
            | Self::NetworkChanged
            | Self::Gap => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn can_wait(event: &AgentEvent) -> bool {
        event.can_wait(|member| member == "m1")
    }

    #[test]
    fn a_start_or_a_forward_waits_only_on_another_member() {
        for (member, expected) in [("m1", false), ("m2", true)] {
            let (instance, member) = ("db-g0".to_owned(), member.to_owned());
            let forward = AgentEvent::Forward {
                member: member.clone(),
            };
            let events = [forward, AgentEvent::Started { instance, member }];
            assert_eq!(events.each_ref().map(can_wait), [expected; 2]);
        }
    }

    #[test]
    fn a_record_can_wait_but_a_lost_workload_or_role_cannot() {
        let name = || "db".to_owned();
        let stopped = AgentEvent::Stopped {
            instance: name(),
            by: None,
        };
        for (event, expected) in [
            (AgentEvent::Published(name()), true),
            (AgentEvent::Data(name()), true),
            (AgentEvent::Changed, true),
            (stopped, false),
            (AgentEvent::Deleted(name()), false),
            (AgentEvent::Role, false),
            (AgentEvent::NetworkChanged, false),
            (AgentEvent::Gap, false),
        ] {
            assert_eq!(can_wait(&event), expected, "{event:?}");
        }
    }
}
