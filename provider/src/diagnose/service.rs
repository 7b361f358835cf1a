//! Warnings about services and the health of apps.

use domain_automation::doctor::SilentEndpoint;
use domain_fleet::report::Finding;
use domain_spec::app::AppSpec;
use domain_spec::value::duration;
use domain_workloads::service::check::Outage;

use reconcile::service::netfilter::NoNetfilter;
use tfplugin::Diagnostic;

/// Warns about the downtime while a service replaces a `proxy` device.
pub(crate) fn outage(spec: &AppSpec, outage: Outage) -> Diagnostic {
    let until = match outage {
        Outage::Restart => "has started, usually for a few seconds.".to_owned(),
        Outage::Trial => format!(
            "has passed its health trial, which takes up to {} (`min_healthy_time`). Incus creates no forward for the address while the old workload \
             with its proxy device exists.",
            duration::format(spec.health.min_healthy_time)
        ),
    };
    Diagnostic::warning(format!(
        "App {} is unreachable while `service` replaces its proxy device",
        spec.name
    ))
    .detail(format!(
        "Once the old workload stops, the app doesn't answer until the new workload {until}"
    ))
}

/// Warns that two apps can't reach each other's services on the same member.
pub(crate) fn no_netfilter(cause: &NoNetfilter, mut apps: [&str; 2]) -> Diagnostic {
    apps.sort_unstable();
    let [one, other] = apps;
    let own_bridge = "give one of the two apps a `service.address`, with which a container gets a bridge of its own. An app \
        that already has an address gets that bridge only if you replace it while all members are online. A virtual \
        machine gets no such bridge, so deploy the agent for it";
    let (cause, fix) = match cause {
        NoNetfilter::IncusOs => (
            "IncusOS doesn't have the kernel module br_netfilter".to_owned(),
            own_bridge.to_owned(),
        ),
        NoNetfilter::Members(members) => {
            let names = members.join(", ");
            let machines = if matches!(names.as_str(), "" | "none") {
                "the server"
            } else {
                &names
            };
            (
                format!(
                    "Incus reports that the kernel module br_netfilter is missing on {machines}"
                ),
                format!(
                    "run `modprobe br_netfilter` there and add the module to /etc/modules. Or {own_bridge}"
                ),
            )
        }
    };
    Diagnostic::warning(format!("Apps {one} and {other} can't reach each other's services on the same member")).detail(format!(
        "{cause}. The agent and each new container load a firewall rule instead, unless the project forbids `raw.lxc`, but \
         nothing does that for these apps. Users on the LAN aren't affected.\n\nIf the apps need such a connection, {fix}."
    ))
}

/// Warns that a new `service.address` starts a rollout.
pub(crate) fn moves_to_own_bridge(app: &str) -> Diagnostic {
    Diagnostic::warning(format!("The address moves app {app} to a bridge of its own"))
        .detail(
            "The members lack the kernel module br_netfilter, so the app sees the addresses of its neighbours only from a \
             separate bridge. The move starts a new generation, even if `rollout_steps` lists none. Virtual machines, \
             and workloads with a fixed address or a network ACL, stay on their bridge.",
        )
        .at("service")
}

/// Warns that no agent answers for the app's service address. `reason` is the error of an agent's NIC.
pub(crate) fn unannounced_address(
    app: &str,
    address: std::net::Ipv4Addr,
    has_agent: bool,
    reason: Option<&str>,
) -> Diagnostic {
    let help = match reason {
        _ if !has_agent => "`service.address` needs the agent, and the fleet has none. If this apply could not create the agent, \
            correct that error. Otherwise add a `homelab_app` with `type = \"agent\"` and `replicas = \"per-node\"`.".to_owned(),
        Some(reason) => format!("An agent can't use the LAN: {reason}. Correct that, and run `homelabctl status`."),
        None => "No agent answers for the address. Check that no other machine uses the address, and run `homelabctl status`.".to_owned(),
    };
    Diagnostic::warning(format!(
        "The address {address} of app {app} doesn't answer yet"
    ))
    .detail(help)
}

/// Warns that this computer reaches the members, but not these endpoints.
pub(crate) fn silent_endpoints(
    app: &str,
    silent: &[SilentEndpoint],
    is_in_stack: bool,
) -> Option<Diagnostic> {
    let endpoints: Vec<String> = silent.iter().map(|one| one.endpoint.to_string()).collect();
    let summary = format!("App {app} doesn't answer at {}", endpoints.join(", "));
    let first = silent.first()?;
    let mut advice = first.advice().to_string();
    if is_in_stack && first.is_refused {
        advice.push_str("\n\nIgnore this if the port belongs to a new app with `network_of`, which starts after this one.");
    }
    Some(Diagnostic::warning(summary).detail(advice))
}

/// Warns that the agents have found workloads of an app unhealthy.
pub(crate) fn unhealthy(app: &str, findings: &[Finding]) -> Option<Diagnostic> {
    const SHOWN: usize = 3;
    let lines: Vec<String> = findings.iter().take(SHOWN).map(describe_finding).collect();
    (!lines.is_empty()).then(|| {
        Diagnostic::warning(format!("App {app} is degraded")).detail(format!(
            "{}\n\nAn apply doesn't restart an unhealthy workload. Run `homelabctl status {app}` for advice.",
            lines.join("\n")
        ))
    })
}

/// Formats a finding with its reason in one line. The reason may quote a workload, so control characters are removed.
pub(crate) fn describe_finding(finding: &Finding) -> String {
    let reason = finding.reason.iter().map(|reason| format!(" ({reason})"));
    format!("{}{}", finding.summary, reason.collect::<String>()).replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_about_br_netfilter_offers_a_virtual_machine_no_bridge() {
        for cause in [NoNetfilter::IncusOs, NoNetfilter::Members(Vec::new())] {
            let detail = no_netfilter(&cause, ["box", "web"]).detail;
            assert!(detail.contains("A virtual machine gets no such bridge"));
        }
    }
}
