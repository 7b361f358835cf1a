//! Tests the bootstrap of the first member, and the identity check of members that the cluster lists.

use crate::member::fixtures::*;
use crate::member::observation::*;
use crate::member::spec::Role;

#[test]
fn the_seed_bootstraps_on_incusos_and_the_provider_on_linux() {
    let linux = |change: fn(&mut Server)| {
        alone(|server| {
            server.system = System::Other;
            change(server);
        })
    };
    check_joins(vec![
        (
            "silent",
            bootstrap(),
            Observation {
                cluster: None,
                candidate: silent(),
            },
            "waiting-for-host",
        ),
        (
            "untrusted",
            bootstrap(),
            Observation {
                cluster: None,
                candidate: untrusting(OWN),
            },
            "initializing",
        ),
        (
            "still applying its seed",
            bootstrap(),
            alone(|server| server.system = System::IncusOs { initialized: false }),
            "initializing: the machine is still applying its seed",
        ),
        (
            "seeded to join",
            bootstrap(),
            alone(|_| {}),
            "refused: the machine has applied its seed, but has not created a cluster",
        ),
        (
            "its cluster does not answer yet",
            bootstrap(),
            alone(|server| server.clustered = true),
            "waiting-for-cluster",
        ),
        (
            "the same, with a fingerprint pinned before clustering",
            with(|spec| {
                spec.role = Role::Bootstrap;
                spec.server_fingerprint = Some("ff".to_owned());
            }),
            alone(|server| server.clustered = true),
            "waiting-for-cluster",
        ),
        (
            "Linux",
            bootstrap(),
            linux(|_| {}),
            "joining: set cluster.https_address to 10.0.0.2:8443",
        ),
        (
            "Linux with another address",
            bootstrap(),
            linux(|server| server.cluster_address = Some("10.0.0.9:8443".to_owned())),
            "joining: set cluster.https_address",
        ),
        (
            "Linux with its address, and something on it",
            bootstrap(),
            linux(|server| {
                server.cluster_address = Some("10.0.0.2:8443".to_owned());
                server.instances = set(&["web"]);
                server.pools = set(&["default"]);
            }),
            "joining: create a cluster on b",
        ),
        (
            "Linux, bootstrap in progress",
            bootstrap(),
            linux(|server| server.busy = true),
            "joining: the machine is joining",
        ),
        (
            "there is a cluster",
            bootstrap(),
            before(),
            "refused: there is a cluster already",
        ),
        (
            "there is a cluster, and it is silent",
            bootstrap(),
            with_candidate(silent()),
            "refused: there is a cluster already",
        ),
        (
            "there is a cluster, and it is about to be in it",
            bootstrap(),
            machine(|server| server.busy = true),
            "joining: the machine is joining",
        ),
        (
            "it was removed by force",
            bootstrap(),
            with_candidate(open(joined())),
            "refused: the machine behaves like a member of this cluster",
        ),
        ("it is there", bootstrap(), complete(), "joined"),
    ]);
}

#[test]
fn a_listed_member_must_be_the_machine_at_the_declared_address() {
    let meets = |candidate| Observation {
        candidate,
        ..complete()
    };
    let moved = || with(|spec| spec.address = address("10.0.0.7"));
    check_joins(vec![
        ("same machine", spec(), complete(), "joined"),
        ("nobody answers there", spec(), meets(silent()), "joined"),
        (
            "it does not know us",
            spec(),
            meets(untrusting(CLUSTER)),
            "joined",
        ),
        (
            "the fingerprint was pinned before the join",
            with(|spec| spec.server_fingerprint = Some(OWN.to_owned())),
            complete(),
            "joined",
        ),
        (
            "it cannot reach the database at the moment",
            spec(),
            meets(stranded(CLUSTER)),
            "joined",
        ),
        (
            "it is in another cluster",
            spec(),
            meets(stranded("c2")),
            "suspect: the cluster has a member of this name",
        ),
        (
            "an unjoined machine",
            spec(),
            meets(open(fresh())),
            "suspect: the cluster has a member of this name",
        ),
        ("a stranger", spec(), meets(untrusting("ff")), "suspect:"),
        (
            "it is joining",
            spec(),
            meets(open(Server {
                busy: true,
                ..fresh()
            })),
            "joining:",
        ),
        (
            "another member",
            spec(),
            meets(open(Server {
                name: "a".to_owned(),
                ..joined()
            })),
            "refused: the machine at the declared address is already the member \"a\"",
        ),
        (
            "declared by name",
            with(|spec| spec.address = address("node-b.lan")),
            complete(),
            "joined",
        ),
        (
            "declared by name, with another port",
            with(|spec| spec.address = address("node-b.lan:9443")),
            complete(),
            "refused: the cluster reaches this member at 10.0.0.2:8443",
        ),
        (
            "listed elsewhere",
            moved(),
            complete(),
            "refused: the cluster reaches this member at 10.0.0.2:8443",
        ),
        (
            "listed elsewhere, and nobody answers here",
            moved(),
            meets(silent()),
            "refused: the cluster reaches this member at 10.0.0.2:8443",
        ),
        (
            "listed elsewhere, and another machine is here",
            moved(),
            meets(open(fresh())),
            "suspect: the name is taken: the cluster has a member of this name at 10.0.0.2:8443, and the machine at \
             10.0.0.7:8443 is another one",
        ),
        (
            "listed elsewhere, and a stranger is here",
            moved(),
            meets(untrusting("ff")),
            "suspect: the name is taken",
        ),
        (
            "listed elsewhere, and another member is here",
            moved(),
            meets(open(Server {
                name: "a".to_owned(),
                ..joined()
            })),
            "refused: the machine at the declared address is already the member \"a\"",
        ),
        (
            "its token is still good",
            spec(),
            changed(complete(), |cluster| cluster.tokens.push(token("b"))),
            "joining: revoke a join token",
        ),
        (
            "offline",
            spec(),
            as_member(|member| member.status = Status::Offline),
            "waiting-for-host: member b is offline",
        ),
        (
            "cut off",
            spec(),
            as_member(|member| member.server = None),
            "waiting-for-host: member b does not answer",
        ),
        (
            "of a newer version",
            spec(),
            as_member(|member| member.status = Status::Blocked),
            "version-mismatch:",
        ),
        (
            "being restored",
            spec(),
            as_member(|member| member.status = Status::Restoring),
            "fixing-up:",
        ),
    ]);
}
