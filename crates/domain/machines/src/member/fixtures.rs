//! Test fixtures: a cluster with member `a`, a machine `b` that joins it, and helpers that modify both.

use std::collections::BTreeMap;

use domain_fleet::member::address::parse_address;
use domain_fleet::member::os::OsSettings;
use domain_fleet::member::{Address, MemberSpec, Role, Storage};
use domain_fleet::store::trust::TrustKind;
use domain_spec::certificate::Certificate;
use domain_spec::testing::PEM;

use super::decide::decide;
use super::decision::Decision;
use super::history::History;
use super::observation::*;

/// The fingerprint of the cluster certificate, which all members present.
pub(super) const CLUSTER: &str = "c1";
/// The fingerprint of the machine's own certificate, which it presents before it joins.
pub(super) const OWN: &str = "b2";

pub(super) fn address(text: &str) -> Address {
    parse_address(text).expect("an address")
}

pub(super) fn metrics() -> Certificate {
    Certificate::parse(PEM).expect("a certificate")
}

/// Returns the spec of member `b`, with only the required attributes.
pub(super) fn spec() -> MemberSpec {
    MemberSpec {
        name: "b".to_owned(),
        address: address("10.0.0.2"),
        role: Role::Join,
        server_fingerprint: None,
        groups: None,
        config: BTreeMap::new(),
        failure_domain: None,
        state: None,
        storage: None,
        metrics_certificate: None,
        os: OsSettings::default(),
    }
}

pub(super) fn with(change: impl FnOnce(&mut MemberSpec)) -> MemberSpec {
    let mut spec = spec();
    change(&mut spec);
    spec
}

pub(super) fn version() -> Version {
    server_version("7.0.1", 529)
}

/// Returns a fully configured member on IncusOS.
pub(super) fn member(name: &str, host: &str) -> Member {
    let keys = ["backups", "images", "logs"].map(|volume| {
        (
            format!("storage.{volume}_volume"),
            format!("local/{volume}"),
        )
    });
    let mut config = BTreeMap::from(keys);
    config.insert("core.https_address".to_owned(), format!("{host}:8443"));
    Member {
        name: name.to_owned(),
        address: Some(address(host)),
        votes: true,
        groups: ["default".to_owned()].into(),
        server: Some(MemberServer {
            os: OsSettings::default(),
            version: version(),
            incusos: true,
            initializing: false,
            supports_logs_volume: true,
            config,
        }),
        ..Member::default()
    }
}

pub(super) fn volumes_of(member: &str) -> Vec<Volume> {
    let volume = |name: &str| Volume {
        pool: "local".to_owned(),
        project: "default".to_owned(),
        name: name.to_owned(),
        member: member.to_owned(),
    };
    ["backups", "images", "logs"].map(volume).into()
}

/// Returns a cluster of fully configured members.
pub(super) fn cluster_of(names: &[&str]) -> Cluster {
    let hosts = BTreeMap::from([
        ("a", "10.0.0.1"),
        ("b", "10.0.0.2"),
        ("c", "10.0.0.3"),
        ("d", "10.0.0.4"),
    ]);
    let trusted = |name: &&str| server_certificate(name, &format!("server-{name}"));
    Cluster {
        fingerprint: CLUSTER.to_owned(),
        members: names.iter().map(|name| member(name, hosts[name])).collect(),
        groups: ["default".to_owned()].into(),
        pools: vec![Pool {
            has_refquota: true,
            name: "local".to_owned(),
            driver: "zfs".to_owned(),
            created: true,
            members: names.iter().map(|name| (*name).to_owned()).collect(),
        }],
        networks: ["incusbr0".to_owned()].into(),
        volumes: names.iter().flat_map(|name| volumes_of(name)).collect(),
        trusted: names.iter().map(trusted).collect(),
        member_keys: vec![MemberKey {
            entity: "storage-pool".to_owned(),
            name: "local".to_owned(),
            key: "source".to_owned(),
        }],
        ..Cluster::default()
    }
}

/// Returns machine `b` right after it has applied its seed.
pub(super) fn fresh() -> Server {
    Server {
        fingerprint: OWN.to_owned(),
        name: "b".to_owned(),
        version: version(),
        system: System::IncusOs { initialized: true },
        https_address: Some("10.0.0.2:8443".to_owned()),
        ..Server::default()
    }
}

/// Returns machine `b` after it has joined.
pub(super) fn joined() -> Server {
    Server {
        fingerprint: CLUSTER.to_owned(),
        clustered: true,
        cluster_address: Some("10.0.0.2:8443".to_owned()),
        ..fresh()
    }
}

pub(super) fn open(server: Server) -> Candidate {
    Candidate::Trusting(Box::new(server))
}

/// Returns the observation before the join: the cluster has only `a`, and `b` is ready to join.
pub(super) fn before() -> Observation {
    Observation {
        cluster: Some(cluster_of(&["a"])),
        candidate: open(fresh()),
    }
}

/// Returns the observation after the join: `a` and `b` are fully configured members.
pub(super) fn complete() -> Observation {
    Observation {
        cluster: Some(cluster_of(&["a", "b"])),
        candidate: open(joined()),
    }
}

pub(super) fn changed(
    mut observation: Observation,
    change: impl FnOnce(&mut Cluster),
) -> Observation {
    change(observation.cluster.as_mut().expect("a cluster"));
    observation
}

/// Like [`before`], with `change` applied to the machine.
pub(super) fn machine(change: impl FnOnce(&mut Server)) -> Observation {
    let mut server = fresh();
    change(&mut server);
    Observation {
        candidate: open(server),
        ..before()
    }
}

/// Like [`complete`], with `change` applied to member `b`.
pub(super) fn as_member(change: impl FnOnce(&mut Member)) -> Observation {
    changed(complete(), |cluster| change(&mut cluster.members[1]))
}

pub(super) fn set(names: &[&str]) -> std::collections::BTreeSet<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

pub(super) fn server_of(member: &mut Member) -> &mut MemberServer {
    member.server.as_mut().expect("a member that answers")
}

pub(super) fn unset_storage_keys(member: &mut Member) {
    let config = &mut server_of(member).config;
    config.retain(|key, _| !key.starts_with("storage."));
}

/// Removes the volumes and the `storage.*` keys of member `b`.
pub(super) fn no_volumes(observation: Observation) -> Observation {
    changed(observation, |cluster| {
        cluster.volumes.retain(|volume| volume.member != "b");
        unset_storage_keys(&mut cluster.members[1]);
    })
}

/// Removes the pools, the volumes and the `storage.*` keys from the cluster.
pub(super) fn remove_storage(cluster: &mut Cluster) {
    cluster.pools.clear();
    cluster.volumes.clear();
    cluster.members.iter_mut().for_each(unset_storage_keys);
}

pub(super) fn storage(driver: &str) -> Storage {
    Storage {
        pool: "local".to_owned(),
        driver: driver.to_owned(),
        source: None,
    }
}

/// Runs [`decide`] and formats the result as `keyword: message`.
pub(super) fn decision_text(spec: &MemberSpec, observation: &Observation) -> String {
    decision_text_with(spec, observation, &History::default())
}

pub(super) fn decision_text_with(
    spec: &MemberSpec,
    observation: &Observation,
    history: &History,
) -> String {
    let decision = decide(spec, observation, history);
    let word = decision.keyword();
    match decision {
        Decision::Wait(waiting) => format!("{word}: {waiting}"),
        Decision::Do(step) => format!("{word}: {step}"),
        Decision::Refuse(refusal) => format!("{word}: {refusal}"),
        Decision::Done { missing } if missing.is_empty() => word.to_owned(),
        Decision::Done { missing } => format!("{word}, without {}", missing.join(", ")),
    }
}

/// Asserts that the [`decision_text`] for `spec` starts with `expected`.
#[track_caller]
pub(super) fn expect_for(spec: &MemberSpec, observation: Observation, expected: &str) {
    let said = decision_text(spec, &observation);
    assert!(said.starts_with(expected), "{said}");
}

/// Like [`expect_for`], for the default [`spec`].
#[track_caller]
pub(super) fn expect(observation: Observation, expected: &str) {
    expect_for(&spec(), observation, expected);
}

pub(super) fn bootstrap() -> MemberSpec {
    with(|spec| spec.role = Role::Bootstrap)
}

/// Like [`machine`], but no cluster exists.
pub(super) fn alone(change: impl FnOnce(&mut Server)) -> Observation {
    Observation {
        cluster: None,
        ..machine(change)
    }
}

pub(super) fn with_candidate(candidate: Candidate) -> Observation {
    Observation {
        candidate,
        ..before()
    }
}

pub(super) fn silent() -> Candidate {
    Candidate::Unreachable("no route to host".to_owned())
}

pub(super) fn stranded(fingerprint: &str) -> Candidate {
    Candidate::NoDatabase {
        fingerprint: fingerprint.to_owned(),
        why: "no database".to_owned(),
    }
}

pub(super) fn untrusting(fingerprint: &str) -> Candidate {
    Candidate::Untrusting {
        fingerprint: fingerprint.to_owned(),
    }
}

pub(super) fn cluster(change: impl FnOnce(&mut Cluster)) -> Observation {
    changed(before(), change)
}

/// Marks the members as still applying the seed that created the cluster.
pub(super) fn mark_initializing(cluster: &mut Cluster) {
    for member in &mut cluster.members {
        server_of(member).initializing = true;
    }
}

pub(super) fn server_version(text: &str, extensions: usize) -> Version {
    Version {
        text: text.to_owned(),
        extensions,
    }
}

pub(super) fn server_certificate(name: &str, fingerprint: &str) -> TrustedCertificate {
    TrustedCertificate {
        name: name.to_owned(),
        kind: TrustKind::Server,
        fingerprint: fingerprint.to_owned(),
    }
}

/// Adds an unused join token for `member` to the cluster.
pub(super) fn with_token(observation: Observation, member: &str) -> Observation {
    let token = PendingToken {
        operation: format!("token-of-{member}"),
        member: member.to_owned(),
    };
    changed(observation, |cluster| cluster.tokens.push(token))
}

/// Adds the [`metrics`] certificate to the cluster's trust store.
pub(super) fn trusting(observation: Observation, name: &str, kind: TrustKind) -> Observation {
    let certificate = TrustedCertificate {
        kind,
        ..server_certificate(name, &metrics().fingerprint)
    };
    changed(observation, |cluster| cluster.trusted.push(certificate))
}

/// Returns what the provider observes if the address declared for `b` really belongs to member `a`.
pub(super) fn other_member() -> Candidate {
    open(Server {
        name: "a".to_owned(),
        ..joined()
    })
}
