//! The context of a change: the cluster, who makes the change, and the deadline.

pub mod acting;
pub mod deadline;
pub(crate) mod dialer;
pub(crate) mod fence;
pub(crate) mod journal;
pub mod nic;
pub mod retry;
pub mod start_gate;
pub mod tunnels;

use crate::clock;
use crate::cluster::Cluster;
use crate::context::acting::Acting;
use crate::context::dialer::Dialer;
use deadline::Deadline;
use domain_fleet::store::history::Author;
use domain_workloads::guest::Expectations;
use start_gate::StartGate;

#[derive(Clone)]
pub struct Context {
    pub cluster: Cluster,
    pub actor: Actor,
    pub deadline: Deadline,
    /// What the guest of a new virtual machine must provide before the machine gets the traffic. Only a strict apply
    /// sets this, so these checks can't fail a repair or a failover.
    pub guest: Expectations,
    /// Holds back the starts of a rollout until the apps that it needs are up. Only a move closes it.
    pub start_gate: StartGate,
}

#[derive(Debug, Clone)]
pub enum Actor {
    /// A person, through OpenTofu or `homelabctl`.
    User,
    /// The elected leader of the agents. It may change the cluster only while it remains the leader.
    Agent(Box<Acting>),
}

impl Context {
    /// Returns the context of a change that a user has asked for.
    pub fn new(cluster: &Cluster, deadline: &Deadline) -> Self {
        Self {
            cluster: cluster.clone(),
            actor: Actor::User,
            deadline: deadline.clone(),
            guest: Expectations::default(),
            start_gate: StartGate::opened(),
        }
    }

    pub(crate) fn with_cluster(&self, cluster: Cluster) -> Self {
        Self {
            cluster,
            ..self.clone()
        }
    }

    pub(crate) fn agent(&self) -> Option<&Acting> {
        match &self.actor {
            Actor::User => None,
            Actor::Agent(agent) => Some(agent),
        }
    }

    /// Returns the caller and the current time, for the history.
    pub fn author(&self) -> Author {
        let name = self
            .agent()
            .map_or_else(crate::context::person, |agent| agent.own.name.clone());
        Author {
            name,
            at: clock::unique(),
        }
    }

    pub(crate) fn dialer(&self) -> Dialer<'_> {
        self.agent()
            .map_or(Dialer::Direct, |agent| Dialer::Agent(&self.cluster, agent))
    }
}

/// Returns the current user as `user@host`.
pub fn person() -> String {
    let user = first_variable(&["SUDO_USER", "USER", "USERNAME", "LOGNAME"]);
    let user = user.unwrap_or_else(|| "user".to_owned());
    format!("{user}@{}", host())
}

/// Returns the host name of this computer.
pub fn host() -> String {
    let uname = rustix::system::uname();
    uname.nodename().to_string_lossy().into_owned()
}

fn first_variable(names: &[&str]) -> Option<String> {
    names.iter().find_map(|name| std::env::var(name).ok())
}
