//! Checks that the running agents can read a spec, before an apply publishes it. An agent that finds an unknown setting
//! stops repairing the app and stops answering ARP for its address.
//!
//! A new field of a spec needs a constant here, with the first version that reads it.

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::{AppRecord, Progress};
use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;
use domain_spec::app::agent::{VERSION, shipped_version, version_sort_key};
use domain_spec::value::issue::Issue;

/// An apply changes no app, stack or job while an agent is older than this. Only the agent app is exempt.
pub const OLDEST_AGENT: &str = "0.4.0";

/// The first version that reads `health.is_implied` and `health.is_time_declared`.
pub const HEALTH_FLAGS: &str = "0.5.0";

/// The first version that reads `reaches_all_ports`, `workload.extra_hosts`, `workload.groups` and `workload.tty`.
const NEW_SETTINGS: &str = "0.5.0";

/// Returns the first version that reads all that the user has declared in `spec`.
pub fn needed_by(spec: &AppSpec) -> &'static str {
    let process = &spec.workload.process;
    let has_lists = !(process.extra_hosts.is_empty() && process.groups.is_empty());
    if has_lists || process.tty || spec.networking.reaches_all_ports {
        NEW_SETTINGS
    } else {
        OLDEST_AGENT
    }
}

/// Returns an agent's version: from the alias of a provider-supplied image, or else from the agent's instance config.
/// An agent writes that config after its start. Until then it counts as [`OLDEST_AGENT`], so that it blocks no apply.
fn version<'a>(agent: &'a Workload, observation: &'a Observation) -> &'a str {
    let written = observation.agent_versions.get(&agent.name);
    let known = shipped_version(&agent.image).or(written.map(String::as_str));
    known.unwrap_or(OLDEST_AGENT)
}

/// The agents that are older than a change needs.
#[derive(Debug)]
pub struct OutdatedAgents<'a> {
    needed: &'a str,
    observation: &'a Observation,
    agents: Vec<&'a Workload>,
}

impl<'a> OutdatedAgents<'a> {
    /// Finds the outdated agents among the workloads of the agent app. A stopped agent counts, because it can start at
    /// any time.
    ///
    /// An agent on an offline or evacuated member doesn't count. No apply can upgrade it, and the other agents replace
    /// it when its member returns.
    pub fn find(needed: &'a str, observation: &'a Observation) -> Option<Self> {
        let is_online = |agent: &&Workload| {
            let is_open = agent
                .member
                .as_ref()
                .is_none_or(|name| observation.is_online(name));
            agent.status == Status::Running || agent.status.is_reachable() && is_open
        };
        let online = observation.workloads.iter().filter(is_online);
        let agents: Vec<_> = online
            .filter(|agent| {
                version_sort_key(version(agent, observation)) < version_sort_key(needed)
            })
            .collect();
        (!agents.is_empty()).then_some(Self {
            needed,
            observation,
            agents,
        })
    }

    /// Whether a rollout of the agent app (`record`) will replace at least one outdated agent. A failed rollout won't.
    pub fn are_being_replaced(&self, record: &AppRecord) -> bool {
        let status = record.status.as_ref();
        let has_failed = matches!(record.progress(), Progress::Failed(_))
            || status.is_some_and(|status| status.revision == record.revision());
        let hash = record.spec().map(AppSpec::hash);
        !has_failed && hash.is_some_and(|hash| self.agents.iter().any(|one| one.spec != hash))
    }

    /// Returns the error that the agents are too old for `unit`. `agent_app` is the published spec of the agent app.
    pub fn issue(&self, unit: &Unit, agent_app: &AppSpec) -> Issue {
        let describe = |agent: &&Workload| {
            let version = version(agent, self.observation);
            format!("{} ({version})", agent.name_and_member())
        };
        let agents: Vec<String> = self.agents.iter().map(describe).collect();
        Issue::new(
            Vec::new(),
            format!("The agents are too old for {unit}"),
            format!(
                "This change needs agents of version {} or later. These agents are older: {}. They might stop \
                 repairing apps and answering for their addresses, so {unit} was not changed.\n\n{}",
                self.needed,
                agents.join(", "),
                help(agent_app),
            ),
        )
    }
}

fn help(agent_app: &AppSpec) -> String {
    let name = &agent_app.name;
    match agent_app.image.agent_version() {
        Some(_) => format!(
            "Upgrade the agents first: run `tofu apply` in the configuration that declares app {name}. If this \
             configuration declares it, run `tofu apply` again without `-target`."
        ),
        None => format!(
            "App {name} declares its own `image`. Remove `image` to use this provider's agent {VERSION}, or name a \
             newer image. Then run `tofu apply`."
        ),
    }
}

#[cfg(test)]
mod tests;
