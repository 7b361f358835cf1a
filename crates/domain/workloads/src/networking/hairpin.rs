//! Sets up hairpin NAT, so that a workload can reach the service of another workload on the same bridge and member.
//!
//! Without `br_netfilter`, the reply would go straight to the client and bypass the reverse translation. So the member
//! rewrites the source of such a connection to the bridge's address. All other clients keep their source address.

use std::collections::BTreeSet;

use domain_fleet::facts::Facts;
use domain_fleet::observation::Observation;
use domain_fleet::store::Fleet;
use domain_spec::hook::{Hook, Mark, Script, one_line};

/// The TCP port for testing whether a member has the nftables table. The table drops connections to it, and a member
/// without the table refuses them.
pub const PROBE_PORT: u16 = 8474;

/// Returns the hook that loads the rule. It always succeeds, because a member may have no nft.
pub fn hook(bridges: &BTreeSet<String>) -> Option<Hook> {
    // nft can't escape a quote in a name.
    let names = bridges
        .iter()
        .filter(|name| !name.contains(['"', '\\', '*']));
    let pairs = Vec::from_iter(names.map(|name| format!("\"{name}\" . \"{name}\""))).join(", ");
    (!pairs.is_empty()).then(|| {
        let rules = format!(
            "{} add element ip homelab-hairpin bridges {{ {pairs} }};",
            one_line(include_str!("hairpin.nft"))
        );
        Hook::marked(Mark::HAIRPIN, [])
            .set("rules", &rules)
            .run(Script::TRY_RULES)
    })
}

/// Whether a member that runs both apps has the hairpin rule. A new app is assumed to load the rule.
pub fn covers(apps: &[Observation; 2], fleet: &Fleet, facts: &Facts) -> bool {
    let loads =
        |observation: &Observation| observation.nics.values().all(|nics| nics.loads_hairpin);
    !facts.forbids_low_level() && (fleet.agent().is_some() || apps.iter().any(loads))
}
