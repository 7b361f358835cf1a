//! Says what a change of a seed means for a machine that is already installed, and so never reads its seed again.

use tfplugin::{Diagnostic, Value};

use super::model::machine_name;

/// How to reinstall or replace the machine that has created the cluster.
pub(crate) const SWAP_ROLES: &str = "A seed with the role bootstrap creates a new cluster. To rejoin the existing one, first give \
    this machine the role join, and give the role bootstrap to a member that still runs. That member needs no new installation.";

pub(super) fn warnings(prior: &Value, planned: &Value) -> Vec<Diagnostic> {
    let all = [lost_tunnel_key(prior, planned), new_files(prior, planned)];
    all.into_iter().flatten().collect()
}

fn lost_tunnel_key(prior: &Value, planned: &Value) -> Option<Diagnostic> {
    prior.attr("wireguard_public_key").as_str()?;
    let (cause, advice) = if planned.attr("wireguard").is_null() {
        (
            "wireguard",
            "If you add `wireguard` again later, the seed gets another key.",
        )
    } else if planned.attr("rotate") != prior.attr("rotate") {
        (
            "rotate",
            "To replace only the metrics certificate, leave `rotate` as it was, and change `rotate_metrics`.",
        )
    } else {
        return None;
    };
    let summary = format!(
        "The seed of machine {} loses its WireGuard key",
        machine_name(planned)
    );
    let detail = format!(
        "An installed machine keeps the old key. It loses its tunnel when you update the hub's configuration. {advice}"
    );
    Some(Diagnostic::warning(summary).detail(detail).at(cause))
}

fn new_files(prior: &Value, planned: &Value) -> Option<Diagnostic> {
    let name = machine_name(planned);
    let changed = changed_files(prior.attr("sha256"), planned.attr("sha256"));
    if changed.is_empty() {
        return None;
    }
    // This file has the role and the certificates. A member has joined already, and uses the cluster's trust store.
    if changed == ["incus.json"] && role(prior).is_some() && role(planned).is_some() {
        let summary = format!("Machine {name} needs its new seed only if it isn't a member yet");
        return Some(Diagnostic::warning(summary).detail(
            "Only incus.json changes, which has the role and the trusted certificates. Don't reinstall a member: it gets its \
             certificates from `homelab_trust`, and from `metrics_certificate` of its `homelab_cluster_member`. For any other \
             machine, write the install medium again, and install from it.",
        ));
    }
    let mut detail = format!(
        "These files change: {}. IncusOS reads its seed only at the first start, so an installed machine doesn't \
         notice. Erase the machine's disk (`wipefs --all` from any live system), write the install medium again, \
         and reinstall. Or change the setting on the running machine, with `os` of its `homelab_cluster_member` or with \
         `incus admin os`.",
        changed.join(", ")
    );
    if role(planned) == Some("bootstrap") {
        detail = format!("{SWAP_ROLES}\n\n{detail}");
    }
    let summary = format!("Machine {name} must be installed again to use its new seed");
    Some(Diagnostic::warning(summary).detail(detail))
}

fn role(seed: &Value) -> Option<&str> {
    seed.attr("machine").attr("role").as_str()
}

/// Returns the names of the files that were changed, added or removed.
fn changed_files(before: &Value, after: &Value) -> Vec<String> {
    let (Some(before), Some(after)) = (before.as_map(), after.as_map()) else {
        return Vec::new();
    };
    let names = before
        .keys()
        .chain(after.keys().filter(|name| !before.contains_key(*name)));
    let differs = |name: &&String| before.get(*name) != after.get(*name);
    names.filter(differs).cloned().collect()
}
