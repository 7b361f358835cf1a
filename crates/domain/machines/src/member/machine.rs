//! Checks the machine at the declared address: whether it is reachable, trusts the provider and has the right
//! certificate.

use domain_fleet::member::MemberSpec;

use super::decision::{Decision, Refusal, Waiting};
use super::history::{History, SETTLE_TIMEOUT, TRUST_TIMEOUT};
use super::observation::{Candidate, Cluster, Server};

/// Returns the machine's Incus server if that server trusts the provider and matches `server_fingerprint`. Otherwise
/// returns the decision to wait or to refuse the join.
pub(super) fn trusted_server<'a>(
    spec: &MemberSpec,
    candidate: &'a Candidate,
    history: &History,
) -> Result<&'a Server, Decision> {
    if let (Some(pinned), Some(seen)) = (&spec.server_fingerprint, candidate.fingerprint())
        && pinned != seen
        && !is_clustered(candidate)
    {
        return Err(Decision::Refuse(Refusal::Fingerprint {
            seen: seen.to_owned(),
            pinned: pinned.clone(),
        }));
    }
    match candidate {
        Candidate::Unreachable(why) | Candidate::NoDatabase { why, .. } => {
            Err(Decision::Wait(Waiting::Host(why.clone())))
        }
        Candidate::Untrusting { .. } if history.distrusted_for >= TRUST_TIMEOUT => {
            Err(Decision::Refuse(Refusal::Distrusted {
                name: spec.name.clone(),
                address: spec.address.clone(),
            }))
        }
        Candidate::Untrusting { .. } => Err(Decision::Wait(Waiting::Trust)),
        Candidate::Trusting(server) => Ok(server),
    }
}

/// Whether the machine might be in a cluster. A clustered machine presents the cluster's certificate, not its own.
fn is_clustered(candidate: &Candidate) -> bool {
    match candidate {
        Candidate::Trusting(server) => server.clustered,
        Candidate::NoDatabase { .. } => true,
        Candidate::Unreachable(_) | Candidate::Untrusting { .. } => false,
    }
}

/// Decides what to do if a machine presents the cluster's certificate, but no member has the declared name. The machine
/// may be a member under another name, may still be joining, or may not know that the cluster has removed it.
pub(super) fn clustered_but_unlisted(
    spec: &MemberSpec,
    cluster: &Cluster,
    candidate: &Candidate,
    history: &History,
) -> Decision {
    match candidate {
        Candidate::Trusting(server) if cluster.member(&server.name).is_some() => {
            Decision::Refuse(Refusal::OtherMember {
                seen: server.name.clone(),
            })
        }
        // A machine stops trusting the joiner certificate as soon as it uses the trust store of the cluster.
        Candidate::NoDatabase { .. } | Candidate::Untrusting { .. }
            if history.unlisted_for < SETTLE_TIMEOUT =>
        {
            Decision::Wait(Waiting::Joining)
        }
        _ if history.asked_to_join => Decision::Refuse(Refusal::HalfJoined {
            address: spec.address.clone(),
        }),
        _ => Decision::Refuse(Refusal::RemovedAlive),
    }
}
