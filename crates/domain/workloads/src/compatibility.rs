//! Checks that the running agents can read a spec, before an apply publishes it. An agent that finds an unknown setting
//! stops repairing the app and stops answering for its address.

use std::collections::BTreeMap;

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::{AppRecord, Progress};
use domain_fleet::unit::Unit;
use domain_spec::app::agent::{VERSION, shipped_version, version_sort_key};
use domain_spec::app::{AppSpec, AppType};
use domain_spec::stack::StackSpec;
use domain_spec::value::issue::{Issue, attribute};

/// The version that is assumed for an agent whose instance config names none. Only newer agents write their version.
const FIRST_VERSION: &str = "0.1.0";

/// The first version that can read each setting, by the setting's name.
pub type Settings = BTreeMap<&'static str, &'static str>;

/// Returns the settings of `spec` that a 0.1.0 agent can't read.
pub fn settings(spec: &AppSpec) -> Settings {
    let settings = spec.settings().into_iter();
    settings.map(|one| (one.name, one.since)).collect()
}

/// Returns the settings that all agents must be able to read before `spec` replaces `published`.
pub fn required(spec: &AppSpec, published: Option<&AppSpec>) -> Settings {
    // The app that runs the agents is exempt, because publishing its spec upgrades them. An old agent need not read
    // that spec: it can hand the acting role to a new agent.
    if spec.r#type == AppType::Agent {
        return Settings::new();
    }
    added(settings(spec), &published.map(settings).unwrap_or_default())
}

/// Like [`required`], for a stack.
pub fn required_by_stack(spec: &StackSpec, published: Option<&StackSpec>) -> Settings {
    let settings = |spec: &StackSpec| {
        spec.protection
            .recent_settings()
            .map(|one| (one.name, one.since))
            .chain(spec.isolated.then_some(("isolated", "0.3.0")))
            .collect()
    };
    added(settings(spec), &published.map(settings).unwrap_or_default())
}

/// Returns what the agents must know for a job: jobs, and the settings of its container.
pub fn required_by_job(spec: &domain_spec::job::JobSpec) -> Settings {
    let mut required = spec.container().map(settings).unwrap_or_default();
    required.insert("homelab_job", "0.3.0");
    required
}

/// Returns the `settings` that need a newer agent than the `published` settings do. An agent that is too old for
/// `published` already ignores the app, so refusing the other settings would only keep the user from repairing the app.
fn added(mut settings: Settings, published: &Settings) -> Settings {
    let highest = published
        .values()
        .map(|version| version_sort_key(version))
        .max();
    settings.retain(|_, version| Some(version_sort_key(version)) > highest);
    settings
}

/// Returns an agent's version: from the alias of a provider-supplied image, or else from the agent's instance config.
pub fn version<'a>(agent: &'a Workload, seen: &'a Observation) -> &'a str {
    let written = seen.agent_versions.get(&agent.name).map(String::as_str);
    let known = shipped_version(&agent.image).or(written);
    known.unwrap_or(FIRST_VERSION)
}

/// The agents that are too old to read some settings.
#[derive(Debug)]
pub struct OutdatedAgents<'a> {
    settings: &'a Settings,
    seen: &'a Observation,
    agents: Vec<&'a Workload>,
}

impl<'a> OutdatedAgents<'a> {
    /// Finds the outdated agents among the workloads of the agent app. A stopped agent counts, because it can start at
    /// any time.
    ///
    /// An agent on an offline or evacuated member doesn't count. No apply can upgrade it, and the other agents replace
    /// it when its member returns.
    pub fn find(settings: &'a Settings, seen: &'a Observation) -> Option<Self> {
        let needed = settings
            .values()
            .map(|version| version_sort_key(version))
            .max()?;
        let is_online = |agent: &&Workload| {
            let is_open = agent
                .member
                .as_ref()
                .is_none_or(|name| seen.is_online(name));
            agent.status == Status::Running || agent.status.is_reachable() && is_open
        };
        let online = seen.workloads.iter().filter(is_online);
        let agents: Vec<_> = online
            .filter(|agent| version_sort_key(version(agent, seen)) < needed)
            .collect();
        (!agents.is_empty()).then_some(Self {
            settings,
            seen,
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
        let versions = self.agents.iter().map(|one| version(one, self.seen));
        let oldest = versions.map(version_sort_key).min();
        let mut unreadable = self.settings.clone();
        unreadable.retain(|_, version| Some(version_sort_key(version)) > oldest);
        let needed = unreadable
            .values()
            .max_by_key(|version| version_sort_key(version));
        let names: Vec<String> = unreadable.keys().map(|name| format!("`{name}`")).collect();
        let describe =
            |one: &&Workload| format!("{} ({})", one.name_and_member(), version(one, self.seen));
        let agents: Vec<String> = self.agents.iter().map(describe).collect();
        let first = unreadable.keys().find_map(|name| name.split('.').next());
        Issue::new(
            first.map(attribute).unwrap_or_default(),
            format!("The agents are too old for {unit}"),
            format!(
                "An agent needs version {} to read {}. These agents are older: {}. They would stop repairing the app and \
                 answering for its address, so the app was not changed.\n\n{}",
                needed.unwrap_or(&VERSION),
                names.join(", "),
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
