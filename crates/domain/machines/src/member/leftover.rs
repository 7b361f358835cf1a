//! Cleans up after a failed join, on the machine and in the cluster, and prepares the next attempt. A half-joined
//! member needs no removal: in our tests, Incus didn't list such a member, and the machine could join again.

use domain_fleet::member::MemberSpec;
use domain_fleet::store::trust::TrustKind;

use super::observation::{Cluster, Server, listens_everywhere};
use super::step::{AddressKey, Step};

/// Returns the step that revokes an unused join token for this member, if one exists.
pub(super) fn revoke_unused_token(spec: &MemberSpec, cluster: &Cluster) -> Option<Step> {
    let token = cluster
        .tokens
        .iter()
        .find(|token| token.member == spec.name)?;
    Some(Step::RevokeToken {
        operation: token.operation.clone(),
    })
}

/// Returns the next clean-up or preparation step that must run before the join.
pub(super) fn next_cleanup_step(
    spec: &MemberSpec,
    cluster: &Cluster,
    server: &Server,
) -> Option<Step> {
    let stray = cluster.trusted.iter().find(|one| {
        let of_a_member = cluster.member(&one.name).is_some();
        let of_this = one.name == spec.name || one.fingerprint == server.fingerprint;
        one.kind == TrustKind::Server && of_this && !of_a_member
    });
    if let Some(stray) = stray {
        return Some(Step::RemoveCertificate {
            fingerprint: stray.fingerprint.clone(),
        });
    }
    if let Some(network) = server.networks.first() {
        return Some(Step::DeleteLeftoverNetwork {
            network: network.clone(),
        });
    }
    if let Some(pool) = server.pools.first() {
        return Some(Step::DeleteLeftoverPool { pool: pool.clone() });
    }
    address(spec, server)
}

/// Returns a step that makes the machine listen on its declared address, if its current addresses would break the join.
fn address(spec: &MemberSpec, server: &Server) -> Option<Step> {
    let declared = spec.address.to_string();
    let set = |key| {
        Some(Step::SetAddress {
            key,
            address: spec.address.clone(),
        })
    };
    if server
        .cluster_address
        .as_ref()
        .is_some_and(|address| *address != declared)
    {
        return set(AddressKey::Cluster);
    }
    let wide = server
        .https_address
        .as_deref()
        .is_some_and(listens_everywhere);
    if wide && server.version.joins_only_from_one_address() {
        return set(AddressKey::Core);
    }
    None
}
