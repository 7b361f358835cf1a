//! Lists the differences between a member and its spec, each with the step that repairs it, in the order of repair. A
//! key such as `storage.images_volume` is left alone if the user has pointed it at a volume of their choice.

pub(super) mod os;
pub(super) mod storage;

use std::collections::BTreeMap;

use domain_fleet::member::{MemberSpec, State};
use domain_fleet::store::trust::TrustKind;

use super::observation::{Cluster, Member, Observation, Status, listens_everywhere};
use super::step::Step;
use storage::storage_of;

/// One difference between a member and its spec.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Difference {
    /// A description for the user.
    pub(super) description: String,
    /// The step that repairs the difference, or `None` if the provider can't repair it now.
    pub(super) repair: Option<Step>,
}

/// Describes each difference between a member and its spec. Skips values that could not be read, and returns nothing
/// for a machine that is not a member.
pub fn missing(spec: &MemberSpec, observation: &Observation) -> Vec<String> {
    let Some(cluster) = &observation.cluster else {
        return Vec::new();
    };
    let Some(member) = cluster.member(&spec.name) else {
        return Vec::new();
    };
    differences(spec, cluster, member)
        .into_iter()
        .map(|gap| gap.description)
        .collect()
}

/// Returns all differences, in the order in which they are repaired.
pub(super) fn differences(
    spec: &MemberSpec,
    cluster: &Cluster,
    member: &Member,
) -> Vec<Difference> {
    let mut gaps = Vec::new();
    if let Some(storage) = storage_of(spec, member) {
        storage::pool(&storage, cluster, member, &mut gaps);
        storage::volumes(&storage, cluster, member, &mut gaps);
    }
    listening(spec, cluster, member, &mut gaps);
    metrics(spec, cluster, &mut gaps);
    groups(spec, cluster, &mut gaps);
    settings(spec, member, &mut gaps);
    os::differences(&spec.os, member, &mut gaps);
    state(spec, member, &mut gaps);
    gaps
}

/// Adds a repair that makes `member` listen on a wildcard address such as `:8443`, if another member does. The install
/// seed can't set a wildcard address, because Incus 6.0 refuses to join a machine that has one.
fn listening(spec: &MemberSpec, cluster: &Cluster, member: &Member, gaps: &mut Vec<Difference>) {
    let core = |member: &Member| {
        let server = member.server.as_ref()?;
        server.config.get("core.https_address").cloned()
    };
    let others = cluster
        .members
        .iter()
        .filter(|other| other.name != member.name);
    let wide = others
        .filter_map(core)
        .any(|address| listens_everywhere(&address));
    if wide && core(member).is_some_and(|address| address == spec.address.to_string()) {
        let everywhere = format!(":{}", spec.address.port);
        gaps.push(Difference {
            description: format!("core.https_address = {everywhere}"),
            repair: Some(Step::SetServer {
                name: member.name.clone(),
                config: BTreeMap::from([("core.https_address".to_owned(), everywhere)]),
            }),
        });
    }
}

/// Adds a repair if the cluster doesn't trust the metrics certificate. A machine loses its trust store when it joins.
fn metrics(spec: &MemberSpec, cluster: &Cluster, gaps: &mut Vec<Difference>) {
    let Some(certificate) = &spec.metrics_certificate else {
        return;
    };
    // Any type of trust store entry will do: every type can read metrics, and Incus refuses to add a certificate twice.
    if !cluster
        .trusted
        .iter()
        .any(|one| one.fingerprint == certificate.fingerprint)
    {
        gaps.push(Difference {
            description: "trust in the metrics certificate".to_owned(),
            repair: Some(Step::TrustMetrics {
                name: spec.name.clone(),
                certificate: certificate.clone(),
            }),
        });
    }
}

/// Returns the fingerprint of the metrics certificate that an update from `before` to `spec` must revoke.
pub fn replaced_metrics<'a>(
    before: &'a MemberSpec,
    spec: &MemberSpec,
    cluster: &Cluster,
) -> Option<&'a str> {
    let (old, new) = (
        before.metrics_certificate.as_ref()?,
        spec.metrics_certificate.as_ref()?,
    );
    let is_ours = remove_metrics_trust(before, cluster).is_some();
    (is_ours && old.fingerprint != new.fingerprint).then_some(&old.fingerprint)
}

/// Returns the step that removes the metrics certificate from the trust store. Returns `None` unless the certificate is
/// trusted with the type `metrics`, which is the only type that the provider gives it.
pub(super) fn remove_metrics_trust(spec: &MemberSpec, cluster: &Cluster) -> Option<Step> {
    let fingerprint = &spec.metrics_certificate.as_ref()?.fingerprint;
    let ours = cluster
        .trusted
        .iter()
        .find(|one| one.kind == TrustKind::Metrics && one.fingerprint == *fingerprint)?;
    Some(Step::RemoveCertificate {
        fingerprint: ours.fingerprint.clone(),
    })
}

fn groups(spec: &MemberSpec, cluster: &Cluster, gaps: &mut Vec<Difference>) {
    for group in spec.groups.iter().flatten() {
        if !cluster.groups.contains(group) {
            gaps.push(Difference {
                description: format!("cluster group {group}"),
                repair: Some(Step::CreateGroup {
                    group: group.clone(),
                }),
            });
        }
    }
}

/// Compares the groups, failure domain and config. One request updates them all, so the differences share one repair.
fn settings(spec: &MemberSpec, member: &Member, gaps: &mut Vec<Difference>) {
    let groups = spec
        .groups
        .clone()
        .filter(|groups| *groups != member.groups);
    let failure_domain = spec
        .failure_domain
        .clone()
        .filter(|domain| *domain != member.failure_domain);
    let mut config = spec.config.clone();
    config.retain(|key, value| member.config.get(key).map_or("", String::as_str) != value);
    let mut words = Vec::new();
    if let Some(groups) = &groups {
        let names: Vec<&str> = groups.iter().map(String::as_str).collect();
        words.push(format!("groups {}", names.join(", ")));
    }
    words.extend(
        failure_domain
            .iter()
            .map(|domain| format!("failure domain {domain}")),
    );
    words.extend(
        config
            .iter()
            .map(|(key, value)| format!("config {key} = {value}")),
    );
    let repair = Step::ChangeMember {
        name: member.name.clone(),
        groups,
        failure_domain,
        config,
    };
    gaps.extend(words.into_iter().map(|words| Difference {
        description: words,
        repair: Some(repair.clone()),
    }));
}

fn state(spec: &MemberSpec, member: &Member, gaps: &mut Vec<Difference>) {
    let Some(state) = spec.state else {
        return;
    };
    gaps.extend(step_to_state(state, member).map(|step| Difference {
        description: format!("state {}", state.as_str()),
        repair: Some(step),
    }));
}

/// Returns the next step that evacuates or restores a member, unless it has that state.
pub(super) fn step_to_state(state: State, member: &Member) -> Option<Step> {
    match (state, member.status) {
        (State::Evacuated, Status::Online) => Some(evacuation(member)),
        (State::Online, Status::Evacuated) => Some(Step::Restore {
            name: member.name.clone(),
        }),
        _ => None,
    }
}

/// Returns the next step that empties a member. Incus's own evacuation comes last, because it can't move local volumes.
pub(super) fn evacuation(member: &Member) -> Step {
    let name = member.name.clone();
    match member.movable.keys().next() {
        Some(unit) => Step::Move {
            name,
            unit: unit.clone(),
        },
        None => Step::Evacuate { name },
    }
}
