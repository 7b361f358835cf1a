//! Chooses the next step for a machine that the cluster doesn't list yet: wait, refuse, clean up or join.

use domain_fleet::member::{MemberSpec, Role, Storage};
use domain_fleet::store::trust::TrustKind;
use domain_spec::value::name::first_label;

use super::decision::{Decision, Refusal, Waiting};
use super::history::{History, MAX_FAILED_JOINS, SETTLE_TIMEOUT};
use super::leftover::{next_cleanup_step, revoke_unused_token};
use super::machine::{clustered_but_unlisted, trusted_server};
use super::observation::{Candidate, Cluster, Member, MemberKey, Server, Status, System};
use super::step::{Join, MemberSetting, Step};

pub(super) fn decide(
    spec: &MemberSpec,
    cluster: &Cluster,
    candidate: &Candidate,
    history: &History,
) -> Decision {
    // Revoke an unused join token first. The waits below may take hours, in which another machine could use the token.
    if let Some(step) = revoke_unused_token(spec, cluster) {
        return Decision::Do(step);
    }
    if candidate.fingerprint() == Some(&cluster.fingerprint) {
        return clustered_but_unlisted(spec, cluster, candidate, history);
    }
    if let Candidate::NoDatabase { why, .. } = candidate
        && history.asked_to_join
        && history.unlisted_for >= SETTLE_TIMEOUT
    {
        return Decision::Refuse(Refusal::Stuck { why: why.clone() });
    }
    let server = match trusted_server(spec, candidate, history) {
        Ok(server) => server,
        Err(decision) => return decision,
    };
    if let Some(decision) = check_preconditions(spec, cluster, server, history) {
        return decision;
    }
    if let Some(step) = next_cleanup_step(spec, cluster, server) {
        return Decision::Do(step);
    }
    // Incus refused the last join because the versions differ. This wait can be long, so it follows the cleanup above.
    if let Some(said) = &history.version_error {
        return Decision::Wait(Waiting::VersionRefused(said.clone()));
    }
    if history.failed_joins >= MAX_FAILED_JOINS {
        return Decision::Refuse(Refusal::TooManyFailedJoins {
            times: history.failed_joins,
            last: history.last_failure.clone(),
        });
    }
    Decision::Do(Step::Join(Box::new(join(spec, cluster, server))))
}

/// Returns a wait or a refusal if the machine can't join now.
fn check_preconditions(
    spec: &MemberSpec,
    cluster: &Cluster,
    server: &Server,
    history: &History,
) -> Option<Decision> {
    if server.clustered && spec.role == Role::Bootstrap {
        return Some(Decision::Refuse(Refusal::SecondBootstrap));
    }
    if server.clustered {
        return Some(Decision::Refuse(Refusal::OtherCluster {
            seen: server.name.clone(),
        }));
    }
    // Refuse a machine that has the certificate of a listed member. That member was reinstalled without being removed.
    if let Some(seen) = member_with_same_certificate(cluster, server) {
        return Some(Decision::Refuse(Refusal::OtherMember { seen }));
    }
    if let Some(refusal) = other_major(cluster, server) {
        return Some(Decision::Refuse(refusal));
    }
    match server.system {
        System::IncusOs { initialized: false } => {
            return Some(Decision::Wait(Waiting::Initializing));
        }
        // On IncusOS the seed sets the hostname, so it must match. On other systems the user may choose any hostname.
        System::IncusOs { initialized: true } if first_label(&server.name) != spec.name => {
            return Some(Decision::Refuse(Refusal::OtherMachine {
                seen: server.name.clone(),
            }));
        }
        System::IncusOs { initialized: true } | System::Other => {}
    }
    let holds = existing_data(cluster, server, history);
    if !holds.is_empty() {
        return Some(Decision::Refuse(Refusal::NotEmpty { holds }));
    }
    // Wait until IncusOS has created the first member's storage pool. IncusOS can't do so once a second member has
    // joined.
    if cluster.is_initializing() {
        return Some(Decision::Wait(Waiting::Cluster));
    }
    other_version(cluster, server).map(Decision::Wait)
}

fn member_with_same_certificate(cluster: &Cluster, server: &Server) -> Option<String> {
    let shown = cluster.trusted.iter().find(|one| {
        let same = one.fingerprint == server.fingerprint && one.kind == TrustKind::Server;
        same && cluster.member(&one.name).is_some()
    })?;
    Some(shown.name.clone())
}

fn other_major(cluster: &Cluster, server: &Server) -> Option<Refusal> {
    let differing = cluster.members.iter().find_map(|member| {
        let theirs = &member.server.as_ref()?.version;
        (theirs.major() != server.version.major()).then_some((member, theirs))
    });
    differing.map(|(member, theirs)| Refusal::MajorVersion {
        machine: server.version.text.clone(),
        member: member.name.clone(),
        theirs: theirs.text.clone(),
    })
}

/// Returns a reason to wait if the Incus versions of the machine and the members differ. Skips unreachable members, so
/// Incus may still refuse the join because of their version.
fn other_version(cluster: &Cluster, server: &Server) -> Option<Waiting> {
    let blocked = cluster
        .members
        .iter()
        .find(|member| member.status == Status::Blocked);
    if let Some(member) = blocked {
        return Some(Waiting::Blocked {
            member: member.name.clone(),
        });
    }
    cluster.members.iter().find_map(|member| {
        let theirs = &member.server.as_ref()?.version;
        (*theirs != server.version).then(|| Waiting::Version {
            machine: server.version.clone(),
            member: member.name.clone(),
            theirs: theirs.clone(),
        })
    })
}

/// Lists the machine's instances, volumes, pools and networks that a join would destroy or fail on. Skips the leftovers
/// of an earlier join.
fn existing_data(cluster: &Cluster, server: &Server, history: &History) -> Vec<String> {
    let tried = has_tried(server, history);
    let is_left = |there: bool| tried && there;
    let mut holds = Vec::new();
    holds.extend(
        server
            .instances
            .iter()
            .map(|name| format!("instance {name}")),
    );
    holds.extend(
        server
            .volumes
            .iter()
            .map(|path| format!("custom volume {path}")),
    );
    let pools = server
        .pools
        .iter()
        .filter(|pool| !is_left(cluster.pool(pool).is_some()));
    holds.extend(pools.map(|pool| format!("storage pool {pool}")));
    let networks = server
        .networks
        .iter()
        .filter(|network| !is_left(cluster.networks.contains(*network)));
    holds.extend(networks.map(|network| format!("network {network}")));
    holds
}

/// Whether this machine has tried to join before: `history` records a failed join with the machine's fingerprint, or
/// the machine has `cluster.https_address` set. Incus sets that key when a join starts, and keeps it after a failure.
fn has_tried(server: &Server, history: &History) -> bool {
    history.last_failed_fingerprint.as_ref() == Some(&server.fingerprint)
        || server.cluster_address.is_some()
}

fn join(spec: &MemberSpec, cluster: &Cluster, server: &Server) -> Join {
    let online = |member: &&Member| member.status == Status::Online && member.votes;
    Join {
        name: spec.name.clone(),
        address: spec.address.clone(),
        cluster_fingerprint: cluster.fingerprint.clone(),
        server_fingerprint: server.fingerprint.clone(),
        through: cluster
            .members
            .iter()
            .find(online)
            .and_then(|member| member.address.clone()),
        member_config: member_config(spec, cluster, server),
    }
}

/// Returns the `member_config` of the join request. It holds only the storage pool's `source`, and only if we know the
/// `source` and the cluster asks for it. Incus chooses all other values.
fn member_config(spec: &MemberSpec, cluster: &Cluster, server: &Server) -> Vec<MemberSetting> {
    let on_incusos = server.system != System::Other;
    let storage = spec
        .storage
        .clone()
        .or_else(|| on_incusos.then(Storage::incusos));
    let Some((pool, source)) = storage.and_then(|storage| Some((storage.pool, storage.source?)))
    else {
        return Vec::new();
    };
    let asked = cluster.member_keys.iter().filter(|asked| {
        (&*asked.entity, &*asked.name, &*asked.key) == ("storage-pool", &*pool, "source")
    });
    let setting = |asked: &MemberKey| MemberSetting {
        entity: asked.entity.clone(),
        name: asked.name.clone(),
        key: asked.key.clone(),
        value: source.clone(),
    };
    asked.map(setting).collect()
}
