//! Chooses the next step that bootstraps, joins or repairs one cluster member. The inputs are the member's spec, an
//! observation of the machine and the cluster, and the history of earlier attempts.

use domain_fleet::member::{Address, MemberSpec, Role};

use super::decision::{Decision, Refusal, Waiting};
use super::history::History;
use super::leftover::revoke_unused_token;
use super::machine::trusted_server;
use super::observation::{Candidate, Cluster, Member, Observation, Server, Status, System};
use super::step::{AddressKey, Step};
use super::{drift, join};

/// Chooses the next step for one member.
///
/// 1. A machine that is not a member yet waits until it is reachable, trusts the provider and has applied its seed, and
///    until a cluster of the same version exists.
/// 2. The leftovers of a failed join are cleaned up, one per step. Then the machine joins.
/// 3. A member is repaired, one difference per step, until it matches the spec.
///
/// Every step is idempotent. Only the last step of a join creates a token, and only when no other token for this name
/// is outstanding. The clean-up deletes only leftovers of this machine's joins.
///
/// The caller must take `observation` after the previous step, reading first the machine and then the cluster.
pub fn decide(spec: &MemberSpec, observation: &Observation, history: &History) -> Decision {
    let candidate = &observation.candidate;
    // Wait while a join or bootstrap runs, because the machine's state and the member list may disagree meanwhile.
    if matches!(candidate, Candidate::Trusting(server) if server.busy) {
        return Decision::Wait(Waiting::Joining);
    }
    let Some(cluster) = &observation.cluster else {
        return decide_without_cluster(spec, candidate, history);
    };
    match cluster.member(&spec.name) {
        Some(member) => decide_listed(spec, cluster, member, candidate),
        // The role only determines which machine creates the cluster. A replacement for the bootstrap machine joins
        // like any other machine.
        None => join::decide(spec, cluster, candidate, history),
    }
}

/// Chooses a machine's next step while no cluster exists.
fn decide_without_cluster(spec: &MemberSpec, candidate: &Candidate, history: &History) -> Decision {
    let server = match trusted_server(spec, candidate, history) {
        Ok(server) => server,
        Err(decision) => return decision,
    };
    if server.clustered || spec.role == Role::Join {
        // Wait for the cluster to be created or, if the machine is already in it, for its database to answer.
        return Decision::Wait(Waiting::Cluster);
    }
    match server.system {
        // On IncusOS, the seed of the bootstrap machine creates the cluster.
        System::IncusOs { initialized: false } => Decision::Wait(Waiting::Initializing),
        System::IncusOs { initialized: true } => Decision::Refuse(Refusal::NotSeededAsBootstrap),
        System::Other => bootstrap(spec, server),
    }
}

/// Returns the next step that creates the cluster. Sets `cluster.https_address` first, because Incus refuses to create
/// a cluster on a wildcard address.
fn bootstrap(spec: &MemberSpec, server: &Server) -> Decision {
    let address = spec.address.clone();
    if server.cluster_address.as_ref() != Some(&address.to_string()) {
        return Decision::Do(Step::SetAddress {
            key: AddressKey::Cluster,
            address,
        });
    }
    if !server.has_token_expiry {
        return Decision::Do(Step::ShortenTokenExpiry);
    }
    Decision::Do(Step::Bootstrap {
        name: spec.name.clone(),
    })
}

/// Decides for a member that the cluster lists: verifies the machine's identity, then repairs the member.
fn decide_listed(
    spec: &MemberSpec,
    cluster: &Cluster,
    member: &Member,
    candidate: &Candidate,
) -> Decision {
    if let Some(refusal) = check_identity(spec, cluster, member, candidate) {
        return Decision::Refuse(refusal);
    }
    let name = || member.name.clone();
    match member.status {
        Status::Online | Status::Evacuated => {}
        Status::Offline => return Decision::Wait(Waiting::Offline { member: name() }),
        Status::Blocked => return Decision::Wait(Waiting::Blocked { member: name() }),
        Status::Other => return Decision::Wait(Waiting::Unknown { member: name() }),
        Status::Evacuating | Status::Restoring => {
            return Decision::Wait(Waiting::Moving { member: name() });
        }
    }
    // A token left by an interrupted join could let another machine in.
    if let Some(step) = revoke_unused_token(spec, cluster) {
        return Decision::Do(step);
    }
    if member.server.is_none() {
        return Decision::Wait(Waiting::Unanswered { member: name() });
    }
    // Let the first member's seed create the storage pool. If we created it first, the seed would fail permanently.
    if cluster.is_initializing() {
        return Decision::Wait(Waiting::Initializing);
    }
    let gaps = drift::differences(spec, cluster, member);
    match gaps.iter().find_map(|gap| gap.repair.clone()) {
        Some(step) => Decision::Do(step),
        None => Decision::Done {
            missing: gaps.into_iter().map(|gap| gap.description).collect(),
        },
    }
}

/// Whether the cluster lists the member, and nothing suggests that the listed member differs from the declared machine.
pub fn is_listed_as_declared(spec: &MemberSpec, observation: &Observation) -> bool {
    observation.cluster.as_ref().is_some_and(|cluster| {
        cluster.member(&spec.name).is_some_and(|member| {
            check_identity(spec, cluster, member, &observation.candidate).is_none()
        })
    })
}

/// Returns a refusal if the machine at the declared address is not the listed member. An unreachable machine is assumed
/// to be the member, because the cluster may still reach it.
fn check_identity(
    spec: &MemberSpec,
    cluster: &Cluster,
    member: &Member,
    candidate: &Candidate,
) -> Option<Refusal> {
    if let Some(listed) = member
        .address
        .as_ref()
        .filter(|listed| listed.contradicts(&spec.address))
    {
        return Some(address_mismatch(spec, cluster, listed, candidate));
    }
    let seen = candidate.fingerprint()?;
    if seen != cluster.fingerprint {
        return Some(Refusal::IdentityMismatch {
            seen: seen.to_owned(),
        });
    }
    other_member(spec, candidate)
}

/// Returns the refusal for a member whose address in the cluster (`listed`) differs from its declared address.
fn address_mismatch(
    spec: &MemberSpec,
    cluster: &Cluster,
    listed: &Address,
    candidate: &Candidate,
) -> Refusal {
    let is_none_of_the_members = candidate
        .fingerprint()
        .is_some_and(|seen| seen != cluster.fingerprint);
    if is_none_of_the_members {
        return Refusal::NameTaken {
            listed: listed.clone(),
            declared: spec.address.clone(),
        };
    }
    other_member(spec, candidate).unwrap_or_else(|| Refusal::Address {
        listed: listed.clone(),
    })
}

fn other_member(spec: &MemberSpec, candidate: &Candidate) -> Option<Refusal> {
    match candidate {
        Candidate::Trusting(server) if server.clustered && server.name != spec.name => {
            Some(Refusal::OtherMember {
                seen: server.name.clone(),
            })
        }
        _ => None,
    }
}
