//! Warnings about the fleet's agent.

use domain_fleet::report::Finding;
use domain_fleet::store::hold::Hold;
use domain_spec::app::{AppSpec, agent};
use tfplugin::Diagnostic;

/// Warns that the fleet runs an agent that is newer than this provider.
pub(crate) fn newer_agent(published: &AppSpec) -> Diagnostic {
    let newer = published.image.agent_version().unwrap_or_default();
    Diagnostic::warning("The agent is newer than the provider").detail(format!(
        "The fleet runs version {newer} of the agent, and this provider has version {}. The provider won't downgrade \
         the agent. Upgrade the provider: `tofu init -upgrade`.",
        agent::VERSION
    ))
}

/// Warns that the plan destroys the agent app.
pub(crate) fn agent_destroyed() -> Diagnostic {
    Diagnostic::warning("Without the agent, nothing repairs the apps between two applies").detail(
        "The apps that you don't destroy keep running. But crashed and deleted workloads come back only with the next `tofu apply`, and nothing moves \
         the apps of a member that fails.",
    )
}

/// Warns that the fleet has an agent app, but no agent is active.
pub(crate) fn no_active_agent(finding: &Finding) -> Diagnostic {
    Diagnostic::warning(&finding.summary).detail(format!(
        "Only `tofu apply` repairs apps now. {}",
        finding.help
    ))
}

/// Warns that `homelabctl shutdown` has stopped the apps.
pub(crate) fn prepared_shutdown(finding: &Finding) -> Diagnostic {
    Diagnostic::warning(&finding.summary).detail(format!(
        "An apply can't change an app now. {}",
        finding.help
    ))
}

pub(crate) fn unreadable_record(finding: &Finding) -> Diagnostic {
    Diagnostic::warning(&finding.summary).detail(&finding.help)
}

/// Warns that a hold stops the agent from repairing one app or all apps.
pub(crate) fn on_hold(hold: &Hold) -> Diagnostic {
    let (summary, target) = match &hold.app {
        Some(app) => (format!("App {app} is on hold"), app.as_str()),
        None => ("All apps are on hold".to_owned(), "--all"),
    };
    let reason = hold.reason.as_ref().map(|reason| format!(": {reason}"));
    Diagnostic::warning(summary).detail(format!(
        "The hold was set by {}{}. A hold pauses the agent, but `tofu apply` still works. To end the hold, run `homelabctl unhold {target}`.",
        hold.by,
        reason.unwrap_or_default()
    ))
}

/// Warns that both Incus (because of the config key `key`) and the agent restart the app's workloads.
pub(crate) fn conflicting_restart_setting(app: &str, key: &str) -> Diagnostic {
    Diagnostic::warning(format!("Both Incus (through `{key}`) and the agent restart app {app}")).detail(format!(
        "Because `{key}` is set, the agent waits 30 seconds before it starts a stopped workload of this app. Remove \
         `{key}` from `workload.config` to leave restarts to the agent."
    ))
}

pub(crate) fn open_status_page() -> Diagnostic {
    Diagnostic::warning("The status page has no login").detail(
        "Everyone who reaches the port on a member can read the names, images, addresses and problems of your apps. \
         The page shows no secrets and no output of apps. Don't open the port to the internet.").at("status_page")
}
