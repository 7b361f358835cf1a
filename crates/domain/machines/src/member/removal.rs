//! Chooses the next step that removes a member, or refuses the removal. OpenTofu passes no configuration to a destroy,
//! so a change to `on_destroy` takes effect only after an apply has stored it in the state.

mod decision;

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::member::{MemberSpec, OnDestroy, daemon_key};
use domain_fleet::root_disk::carrier;
use domain_fleet::volume_copy;

use super::drift;
use super::history::{History, LEADER_WAIT_TIMEOUT, SETTLE_TIMEOUT};
use super::leftover::revoke_unused_token;
use super::observation::{Candidate, Cluster, Member, Observation, Status};
use super::step::Step;
use crate::member::drift::storage;

pub use decision::{Refusal, Removal, Waiting, Warning};

/// Chooses the next step of a removal. `applied` is the `on_destroy` of the last apply.
///
/// Without `force`, the removal is refused while the member holds the user's instances, volumes or images. For an empty
/// member, the steps unset the `storage.*_volume` keys and delete the daemon volumes, the per-node workloads and the spare
/// standby copies. They then remove the join token, the metrics certificate and finally the member.
///
/// A machine doesn't learn of a forced removal, or of a removal during which Incus crashes. Such a machine can still
/// write to the cluster's database. The result then has [`Warning::Alive`], or [`Warning::MayBeAlive`] if unreachable.
pub fn removal(
    spec: &MemberSpec,
    observation: &Observation,
    applied: OnDestroy,
    history: &History,
) -> Removal {
    let Some(cluster) = &observation.cluster else {
        return Removal::Wait(Waiting::Cluster);
    };
    let Some(member) = cluster.member(&spec.name) else {
        return decide_unlisted(spec, cluster, &observation.candidate, history);
    };
    if cluster.members.len() == 1 {
        return decide_last_member(spec, cluster);
    }
    if cluster.primary.as_ref() == Some(&spec.name) {
        return Removal::Refuse(Refusal::Primary);
    }
    match member.status {
        Status::Evacuating | Status::Restoring => Removal::Wait(Waiting::Moving),
        Status::Offline => decide_offline(spec, cluster, member, applied),
        Status::Blocked if member.server.is_none() => {
            decide_offline(spec, cluster, member, applied)
        }
        // Wait for the member's server config, which says which volumes are daemon volumes and which are the user's.
        _ if member.server.is_none() => Removal::Wait(Waiting::Unanswered),
        Status::Online | Status::Evacuated | Status::Blocked | Status::Other => {
            decide_online(spec, cluster, member, applied, history)
        }
    }
}

/// Like [`removal`], for a machine that the agent has not joined. It only revokes an unused join token, so another
/// member that has taken the name is not removed.
pub fn before_join(spec: &MemberSpec, observation: &Observation) -> Removal {
    let token = observation
        .cluster
        .as_ref()
        .and_then(|cluster| super::leftover::revoke_unused_token(spec, cluster));
    token.map_or(
        Removal::Gone {
            warnings: Vec::new(),
        },
        Removal::Do,
    )
}

/// Cleans up after a member that is no longer listed, and warns if the machine still acts as a member.
fn decide_unlisted(
    spec: &MemberSpec,
    cluster: &Cluster,
    candidate: &Candidate,
    history: &History,
) -> Removal {
    if let Some(step) = remove_token_or_certificate(spec, cluster) {
        return Removal::Do(step);
    }
    let lives = candidate.fingerprint() == Some(&cluster.fingerprint);
    // The machine that answers at the removed member's address may be a different member, which needs no warning.
    let is_another =
        matches!(candidate, Candidate::Trusting(server) if cluster.member(&server.name).is_some());
    let name = || spec.name.clone();
    let may_be_leaving = !history.forced_out && history.unlisted_for < SETTLE_TIMEOUT;
    let warning = match candidate {
        Candidate::Unreachable(_) if history.forced_out => {
            Some(Warning::MayBeAlive { name: name() })
        }
        Candidate::NoDatabase { .. } if lives && may_be_leaving => {
            return Removal::Wait(Waiting::Leaving);
        }
        _ if lives && !is_another => Some(Warning::Alive { name: name() }),
        _ => None,
    };
    Removal::Gone {
        warnings: warning.into_iter().collect(),
    }
}

fn decide_last_member(spec: &MemberSpec, cluster: &Cluster) -> Removal {
    if let Some(step) = drift::remove_metrics_trust(spec, cluster) {
        return Removal::Do(step);
    }
    Removal::Gone {
        warnings: vec![Warning::LastMember {
            name: spec.name.clone(),
        }],
    }
}

/// Chooses the next removal step for an offline member. Incus can't move its data or tell it about the removal.
fn decide_offline(
    spec: &MemberSpec,
    cluster: &Cluster,
    member: &Member,
    applied: OnDestroy,
) -> Removal {
    if !applied.force {
        return Removal::Refuse(Refusal::Dead);
    }
    if !keeps_quorum(cluster, member) {
        return Removal::Refuse(Refusal::Quorum);
    }
    remove(spec, cluster, member, true)
}

/// Whether the cluster's database keeps its quorum without the member `leaving`.
fn keeps_quorum(cluster: &Cluster, leaving: &Member) -> bool {
    let (online, votes) = other_votes(cluster, leaving);
    !leaving.votes || online > votes / 2
}

/// Counts the database voters other than `leaving`, and returns `(online, total)`.
fn other_votes(cluster: &Cluster, leaving: &Member) -> (usize, usize) {
    let others = cluster.members.iter();
    let votes = others.filter(|member| member.votes && member.name != leaving.name);
    let online = votes
        .clone()
        .filter(|member| member.status != Status::Offline);
    (online.count(), votes.count())
}

fn decide_online(
    spec: &MemberSpec,
    cluster: &Cluster,
    member: &Member,
    applied: OnDestroy,
    history: &History,
) -> Removal {
    // The remaining voters need a quorum, because the leaving member can't hand its vote to an offline member.
    if other_votes(cluster, member).1 > 0 && !keeps_quorum(cluster, member) {
        return Removal::Refuse(Refusal::Quorum);
    }
    let names = |set: &BTreeSet<String>| set.iter().cloned().collect::<Vec<_>>();
    let (ours, mut foreign) = volumes(spec, cluster, member);
    let movable = || member.movable.iter().filter(|_| applied.evacuate);
    // Don't let the copy of a unit that will move away block the removal yet. It is checked again after the move.
    let copies = Vec::from_iter(member.copies.iter().filter_map(|copy| {
        (copy.is_spare || movable().any(|(unit, _)| *unit == copy.unit)).then_some(&copy.volume)
    }));
    let moved = || {
        let live = movable().flat_map(|(_, volumes)| volumes);
        live.chain(copies.iter().map(|copy| &copy.name))
    };
    // A copy of a root disk is stored as an Incus instance, so don't count it among the user's instances.
    let mut instances = member.instances.clone();
    for copy in &copies {
        instances.retain(|name| copy.config.get(carrier::INSTANCE) != Some(name));
    }
    // A path is `pool/volume` or `pool/volume/snapshot`.
    foreign.retain(|path| !moved().any(|volume| path.split('/').nth(1) == Some(volume)));
    let foreign = (!foreign.is_empty()).then_some(Refusal::Volumes(foreign));
    let images =
        (!member.sole_images.is_empty()).then(|| Refusal::Images(names(&member.sole_images)));
    let lost = foreign.or(images);
    // If the removal would lose data, refuse it now, before an evacuation moves instances for nothing.
    if let Some(refusal) = lost.clone().filter(|_| !applied.force) {
        return Removal::Refuse(refusal);
    }
    if applied.evacuate && !member.movable.is_empty() {
        return Removal::Do(drift::evacuation(member));
    }
    if !instances.is_empty() {
        let evacuated = member.status == Status::Evacuated;
        return match (evacuated, applied.evacuate, applied.force) {
            (false, true, _) => Removal::Do(Step::Evacuate {
                name: member.name.clone(),
            }),
            (_, _, true) => remove(spec, cluster, member, true),
            (true, _, false) => Removal::Refuse(Refusal::Stuck(names(&instances))),
            (false, false, false) => Removal::Refuse(Refusal::Instances(names(&instances))),
        };
    }
    if lost.is_some() {
        return remove(spec, cluster, member, true);
    }
    if let Some(cache) = cluster
        .volumes_on(&member.name)
        .find(|one| volume_copy::is_cache(&one.name))
    {
        return Removal::Do(Step::DeleteCache(cache.clone()));
    }
    if let Some(step) = unset_keys(member, &ours) {
        return Removal::Do(step);
    }
    let is_busy = |volume: &&DaemonVolume| member.busy_volumes.contains(&volume.name);
    if let Some(volume) = ours.iter().find(|volume| !is_busy(volume)) {
        return Removal::Do(Step::DeleteVolume {
            name: member.name.clone(),
            pool: volume.pool.clone(),
            volume: volume.name.clone(),
        });
    }
    match (ours.is_empty(), applied.force) {
        (true, _) if leader_should_wait(member, history) => Removal::Wait(Waiting::Others),
        // After each removal, the cluster needs a few seconds to promote another member to voter.
        (true, _) if is_reassigning_votes(cluster) && !has_stale_voter(cluster, history) => {
            Removal::Wait(Waiting::Votes)
        }
        (true, _) => delete_next_workload(member)
            .or_else(|| delete_copies(member))
            .unwrap_or_else(|| remove(spec, cluster, member, false)),
        (false, true) => remove(spec, cluster, member, true),
        (false, false) => {
            let paths = ours
                .iter()
                .map(|volume| format!("{}/{}", volume.pool, volume.name));
            Removal::Refuse(Refusal::Busy(paths.collect()))
        }
    }
}

fn delete_next_workload(member: &Member) -> Option<Removal> {
    let workload = member.workloads.first()?;
    Some(Removal::Do(Step::DeleteWorkload {
        name: member.name.clone(),
        workload: workload.clone(),
    }))
}

/// Returns the step that deletes the spare standby copies. They are deleted last, so that they still protect their apps
/// if the removal is refused. One step deletes them all, so that the agent has little time to make new ones.
fn delete_copies(member: &Member) -> Option<Removal> {
    if let Some(unit) = &member.receives {
        return Some(Removal::Wait(Waiting::Copy(unit.clone())));
    }
    let spare = member.copies.iter().filter(|copy| copy.is_spare);
    let volumes = Vec::from_iter(spare.map(|copy| copy.volume.clone()));
    (!volumes.is_empty()).then(|| {
        Removal::Do(Step::DeleteCopies {
            name: member.name.clone(),
            volumes,
        })
    })
}

/// Whether `member` is the database leader and should let other members be removed first. Removing the leader races
/// with the new leader's reassignment of votes, which can leave the old leader in the Raft configuration.
fn leader_should_wait(member: &Member, history: &History) -> bool {
    member.leads && history.others_leave && history.waited_for_others < LEADER_WAIT_TIMEOUT
}

/// Whether the database still counts a removed member as a voter. We assume so if both members of a cluster of two
/// remain voters for `SETTLE_TIMEOUT`, because such a cluster normally has one voter. A removal then stops waiting.
fn has_stale_voter(cluster: &Cluster, history: &History) -> bool {
    both_vote(cluster) && history.both_voted_for >= SETTLE_TIMEOUT
}

/// Whether the cluster has exactly two members, and both vote.
pub fn both_vote(cluster: &Cluster) -> bool {
    cluster.members.len() == 2 && cluster.members.iter().all(|member| member.votes)
}

/// Whether a healthy cluster is still reassigning votes, so that no member may leave yet. Incus aims for three voters,
/// or for one in a cluster of two. Members that can never vote don't count.
fn is_reassigning_votes(cluster: &Cluster) -> bool {
    let members = &cluster.members;
    let is_well = members
        .iter()
        .all(|member| member.status != Status::Offline);
    let votes = members.iter().filter(|member| member.votes).count();
    let voters = members.iter().filter(|member| !member.abstains).count();
    is_well && (voters >= 3 && votes < 3 || members.len() == 2 && votes != 1)
}

/// Removes the member's token and metrics certificate, and then the member. In the opposite order, an interruption
/// would leave the token and the certificate behind.
fn remove(spec: &MemberSpec, cluster: &Cluster, member: &Member, force: bool) -> Removal {
    Removal::Do(
        remove_token_or_certificate(spec, cluster).unwrap_or_else(|| Step::Remove {
            name: member.name.clone(),
            force,
        }),
    )
}

/// Returns a step that removes the member's join token or metrics certificate. Removing a member leaves both behind.
fn remove_token_or_certificate(spec: &MemberSpec, cluster: &Cluster) -> Option<Step> {
    revoke_unused_token(spec, cluster).or_else(|| drift::remove_metrics_trust(spec, cluster))
}

/// A custom volume in which the Incus daemon stores its backups, images or logs.
struct DaemonVolume {
    pool: String,
    name: String,
}

/// Splits the member's custom volumes into daemon volumes and the `pool/name` paths of all others.
fn volumes(
    spec: &MemberSpec,
    cluster: &Cluster,
    member: &Member,
) -> (Vec<DaemonVolume>, Vec<String>) {
    let storage = storage::storage_of(spec, member);
    let mut ours = Vec::new();
    let mut foreign = Vec::new();
    for volume in cluster.volumes_on(&member.name) {
        let is_ours = storage
            .as_ref()
            .is_some_and(|storage| storage.pool == volume.pool)
            && storage::is_daemon_volume(volume);
        if is_ours {
            ours.push(DaemonVolume {
                pool: volume.pool.clone(),
                name: volume.name.clone(),
            })
        } else if !volume_copy::is_cache(&volume.name) {
            foreign.push(format!("{}/{}", volume.pool, volume.name))
        }
    }
    (ours, foreign)
}

/// Returns the step that unsets the `storage.*_volume` keys, because Incus can't delete a volume that a key refers to.
fn unset_keys(member: &Member, ours: &[DaemonVolume]) -> Option<Step> {
    let server = member.server.as_ref()?;
    let set = ours.iter().filter_map(|volume| {
        let key = daemon_key(&volume.name);
        let path = format!("{}/{}", volume.pool, volume.name);
        (server.config.get(&key) == Some(&path)).then(|| (key, String::new()))
    });
    let config: BTreeMap<String, String> = set.collect();
    (!config.is_empty()).then(|| Step::SetServer {
        name: member.name.clone(),
        config,
    })
}
