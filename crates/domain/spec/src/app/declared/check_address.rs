//! Validates `health.address`, which sets the IP address that an HTTP or TCP health check connects to.

use std::net::Ipv4Addr;

use super::Declared;
use super::health::attribute_path;
use crate::app::{AppType, Check, Replicas};
use crate::value::given::Given;
use crate::value::issue::Issue;

/// Returns `Some(None)` if the address is unset.
pub(super) fn read(
    given: &Given<String>,
    check: Option<&Check>,
    issues: &mut Vec<Issue>,
) -> Option<Option<Ipv4Addr>> {
    if *given == Given::Absent {
        return Some(None);
    }
    let text = given.known()?;
    if check.is_some_and(|check| check.port().is_none()) {
        issues.push(issue(
            "This health check uses no address",
            "Choose `http` or `tcp` in `health.check`, or remove `health.address`.",
        ));
    }
    let address = text.parse().ok().filter(is_of_a_machine);
    if address.is_none() {
        issues.push(issue(
            "The address of the health check is not valid",
            &format!("`address` is {text:?}. Expected the workload's IPv4 address without a port, such as \"192.168.1.20\"."),
        ));
    }
    address.map(Some)
}

fn is_of_a_machine(address: &Ipv4Addr) -> bool {
    !(address.is_unspecified()
        || address.is_loopback()
        || address.is_link_local()
        || address.is_multicast()
        || address.is_broadcast())
}

/// Refuses the address if another workload of the app could answer in place of the checked one.
pub(super) fn check_one_workload(
    declared: &Declared,
    r#type: Option<AppType>,
    replicas: Option<Replicas>,
    issues: &mut Vec<Issue>,
) {
    let address = declared.health.known().and_then(|one| one.address.known());
    let has_several = r#type.is_some_and(|one| one != AppType::GenericExclusive)
        || matches!(replicas, Some(Replicas::PerNode | Replicas::Count(2..)));
    if address.is_some() && has_several {
        issues.push(issue(
            "One address can't check several workloads",
            "Another replica or the old generation would answer the check. Set `type = \"generic-exclusive\"` and `replicas = 1`, or remove `health.address`.",
        ));
    }
}

fn issue(summary: &str, detail: &str) -> Issue {
    Issue::new(attribute_path(&["health", "address"]), summary, detail)
}
