//! Checks that a workload's NIC on the LAN has an address from DHCP. Stores the address in the instance's config keys,
//! so that it appears in the list of instances.

use std::net::IpAddr;

use domain_fleet::observation::marks::LAN_ADDRESS;
use domain_protection::network_lease::guard::Patch;

use super::{ProbeTarget, running};
use crate::cluster::Cluster;
use crate::network_lease::patch;

/// Succeeds at once if the workload needs no DHCP lease. Returns `None` if Incus did not answer.
pub(super) async fn check_lease(
    cluster: &Cluster,
    target: &ProbeTarget,
) -> Option<Result<(), String>> {
    if !target.needs_lan_lease {
        return Some(Ok(()));
    }
    let state = match running(cluster, target).await? {
        Ok(state) => state,
        Err(why) => return Some(Err(why)),
    };
    let Some(IpAddr::V4(address)) =
        state.service_address(|name, hwaddr| target.nics.is_checked(name, hwaddr))
    else {
        return Some(Err("it has no address on the LAN, because no DHCP server has answered. Check your router, or set `lan.address`".to_owned()));
    };
    if target.nics.lan_address != Some(address) {
        let config = [(LAN_ADDRESS.to_owned(), address.to_string())].into();
        patch(cluster, &target.name, |_| {
            Ok(Patch {
                config,
                ..Patch::default()
            })
        })
        .await
        .ok()?;
    }
    Some(Ok(()))
}
