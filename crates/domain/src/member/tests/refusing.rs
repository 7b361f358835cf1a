//! Tests that a join is refused if the machine would lose data or is the wrong machine.

use core::time::Duration;

use crate::member::fixtures::*;
use crate::member::history::History;
use crate::member::observation::*;

#[test]
fn a_non_empty_or_wrong_machine_is_refused() {
    let pinned = |pin: &str| with(|spec| spec.server_fingerprint = Some(pin.to_owned()));
    check_joins(vec![
        ("empty", spec(), before(), "joining: join b"),
        ("the pinned one", pinned(OWN), before(), "joining: join b"),
        (
            "not the pinned one",
            pinned("ff"),
            before(),
            "refused: the machine shows certificate b2, but server_fingerprint is ff",
        ),
        (
            "not the pinned one, and untrusted",
            pinned("ff"),
            with_candidate(untrusting(OWN)),
            "refused: the machine shows",
        ),
        (
            "instances",
            spec(),
            machine(|server| server.instances = set(&["web"])),
            "refused: the machine is not empty, and a join would delete instance web:",
        ),
        (
            "volumes in a pool of an earlier attempt",
            spec(),
            machine(|server| {
                server.cluster_address = Some("10.0.0.2:8443".to_owned());
                server.pools = set(&["local"]);
                server.volumes = set(&["local/data"]);
            }),
            "refused: the machine is not empty, and a join would delete custom volume local/data:",
        ),
        (
            "a pool although nothing was ever tried",
            spec(),
            machine(|server| server.pools = set(&["local"])),
            "refused: the machine is not empty, and a join would delete storage pool local:",
        ),
        (
            "a pool that the cluster has not, after an attempt",
            spec(),
            machine(|server| {
                server.cluster_address = Some("10.0.0.2:8443".to_owned());
                server.pools = set(&["local", "tank"]);
            }),
            "refused: the machine is not empty, and a join would delete storage pool tank:",
        ),
        (
            "a network of its own",
            spec(),
            machine(|server| server.networks = set(&["mybr0"])),
            "refused: the machine is not empty, and a join would delete network mybr0:",
        ),
        (
            "another major version",
            spec(),
            machine(|server| server.version = server_version("6.0.6", 529)),
            "refused: the machine has Incus 6.0.6, and member a has 7.0.1: a machine can only join members of its own major version",
        ),
        (
            "another major version while it applies its seed",
            spec(),
            machine(|server| {
                server.system = System::IncusOs { initialized: false };
                server.version = server_version("6.0.6", 529);
            }),
            "refused: the machine has Incus 6.0.6",
        ),
        (
            "another seed",
            spec(),
            machine(|server| server.name = "x".to_owned()),
            "refused: the machine calls itself \"x\"",
        ),
        (
            "another hostname on plain Linux",
            spec(),
            machine(|server| {
                server.name = "x".to_owned();
                server.system = System::Other;
            }),
            "joining: join b",
        ),
        (
            "in a cluster of its own",
            spec(),
            machine(|server| server.clustered = true),
            "refused: the machine is already a member of another cluster, where it is called \"b\"",
        ),
        (
            "removed by force, and alive",
            spec(),
            with_candidate(open(joined())),
            "refused: the machine behaves like a member of this cluster, but the cluster does not list it",
        ),
        (
            "about to join, or removed by force a moment ago",
            spec(),
            with_candidate(stranded(CLUSTER)),
            "joining: the machine is joining or creating a cluster",
        ),
        (
            "in a cluster of its own that has no majority",
            pinned("ff"),
            with_candidate(stranded("c2")),
            "waiting-for-host: the machine does not answer: no database",
        ),
        (
            "the other member",
            spec(),
            with_candidate(open(Server {
                name: "a".to_owned(),
                ..joined()
            })),
            "refused: the machine at the declared address is already the member \"a\"",
        ),
        (
            "the other member, installed anew",
            spec(),
            machine(|server| server.fingerprint = "server-a".to_owned()),
            "refused: the machine at the declared address is already the member \"a\"",
        ),
        (
            "just joined",
            spec(),
            with_candidate(open(Server {
                busy: true,
                ..joined()
            })),
            "joining:",
        ),
    ]);
}

/// A member that was removed by force while unreachable has no database access, but keeps the cluster's certificate.
#[test]
fn an_unlisted_machine_with_the_cluster_certificate_is_refused() {
    let after = |seconds| History {
        unlisted_for: Duration::from_secs(seconds),
        ..History::default()
    };
    let asked = History {
        asked_to_join: true,
        ..after(30)
    };
    let said = decision_text_with(&spec(), &with_candidate(stranded(CLUSTER)), &asked);
    assert!(
        said.starts_with("refused: the join stopped half-way")
            && said.contains("remove-raft-node 10.0.0.2:8443"),
        "{said}"
    );
    for spec in [spec(), bootstrap()] {
        for (seconds, expected) in [
            (0, "joining: the machine is joining"),
            (29, "joining: the machine is joining"),
            (
                30,
                "refused: the machine behaves like a member of this cluster",
            ),
        ] {
            let said =
                decision_text_with(&spec, &with_candidate(stranded(CLUSTER)), &after(seconds));
            assert!(said.starts_with(expected), "{seconds} s: {said}");
        }
    }
}

/// This happened on a real cluster when the database leader died during a join.
#[test]
fn a_machine_that_got_stuck_in_its_join_is_not_waited_for() {
    let after = |asked_to_join, seconds| History {
        asked_to_join,
        unlisted_for: Duration::from_secs(seconds),
        ..History::default()
    };
    for (history, expected) in [
        (
            after(true, 29),
            "waiting-for-host: the machine does not answer",
        ),
        (after(true, 30), "refused: the machine is stuck in its join"),
        // Without a join request, the machine may just be booting for the first time.
        (
            after(false, 600),
            "waiting-for-host: the machine does not answer",
        ),
    ] {
        let said = decision_text_with(&spec(), &with_candidate(stranded(OWN)), &history);
        assert!(said.starts_with(expected), "{history:?}: {said}");
    }
}
