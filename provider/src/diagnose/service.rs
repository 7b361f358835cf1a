//! Warnings about services and the health of apps.

use domain::agent::report::Finding;
use domain::app::spec::AppSpec;
use domain::service::check::Outage;
use domain::value::duration;
use tfplugin::Diagnostic;

/// Warns about the downtime while a service replaces a `proxy` device.
pub(crate) fn outage(spec: &AppSpec, outage: Outage) -> Diagnostic {
    let until = match outage {
        Outage::Restart => "has started, usually for a few seconds.".to_owned(),
        Outage::Trial => format!(
            "has been healthy for {} (`min_healthy_time`). Incus creates no forward for the address while the old workload \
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

/// Warns that Incus reports `br_netfilter` as missing on these members.
pub(crate) fn no_netfilter(members: &[String]) -> Diagnostic {
    let names = members.join(", ");
    let machines = if matches!(names.as_str(), "" | "none") {
        "the server"
    } else {
        &names
    };
    Diagnostic::warning("Workloads can't reach services that run on the same member").detail(format!(
        "Incus reports that the kernel module br_netfilter is missing on {machines}. Users on the LAN aren't affected. Run \
         `modprobe br_netfilter` on each affected machine, and add the module to /etc/modules."
    ))
}

/// Warns that no agent answers for the app's service address.
pub(crate) fn unannounced_address(
    app: &str,
    address: std::net::Ipv4Addr,
    has_agent: bool,
) -> Diagnostic {
    let help = if has_agent {
        "No agent answers for the address. Check that no other machine uses the address, and run `homelabctl status`."
    } else {
        "`service.address` needs the agent. Add a `homelab_app` with `type = \"agent\"` and `replicas = \"per-node\"`."
    };
    Diagnostic::warning(format!(
        "The address {address} of app {app} doesn't answer yet"
    ))
    .detail(help)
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
