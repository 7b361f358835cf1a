//! Tests that a join is refused if the machine would lose data or is the wrong machine.

use core::time::Duration;

use crate::member::fixtures::*;
use crate::member::history::History;
use crate::member::observation::*;

#[test]
fn a_non_empty_or_wrong_machine_is_refused() {
    let pinned = |pin: &str| with(|spec| spec.server_fingerprint = Some(pin.to_owned()));
    expect(before(), "joining: join b");
    expect_for(&pinned(OWN), before(), "joining: join b");
    let wrong_pin = "refused: the machine shows certificate b2, but server_fingerprint is ff";
    expect_for(&pinned("ff"), before(), wrong_pin);
    let untrusted = with_candidate(untrusting(OWN));
    expect_for(&pinned("ff"), untrusted, "refused: the machine shows");

    let would_delete =
        |what: &str| format!("refused: the machine is not empty, and a join would delete {what}:");
    let instance = machine(|server| server.instances = set(&["web"]));
    expect(instance, &would_delete("instance web"));
    let pool = machine(|server| server.pools = set(&["local"]));
    expect(pool, &would_delete("storage pool local"));
    let network = machine(|server| server.networks = set(&["mybr0"]));
    expect(network, &would_delete("network mybr0"));
    let after_attempt = |pools: &[&str], volumes: &[&str]| {
        machine(|server| {
            server.cluster_address = Some("10.0.0.2:8443".to_owned());
            (server.pools, server.volumes) = (set(pools), set(volumes));
        })
    };
    let volume = after_attempt(&["local"], &["local/data"]);
    expect(volume, &would_delete("custom volume local/data"));
    let extra_pool = after_attempt(&["local", "tank"], &[]);
    expect(extra_pool, &would_delete("storage pool tank"));

    let incus_6 = |initialized| {
        machine(|server| {
            server.system = System::IncusOs { initialized };
            server.version = server_version("6.0.6", 529);
        })
    };
    expect(
        incus_6(true),
        "refused: the machine has Incus 6.0.6, and member a has 7.0.1: a machine can only join members of its own major version",
    );
    expect(incus_6(false), "refused: the machine has Incus 6.0.6");

    let other_seed = machine(|server| server.name = "x".to_owned());
    expect(other_seed, "refused: the machine calls itself \"x\"");
    let other_hostname_on_linux = machine(|server| {
        server.name = "x".to_owned();
        server.system = System::Other;
    });
    expect(other_hostname_on_linux, "joining: join b");

    expect(
        machine(|server| server.clustered = true),
        "refused: the machine is already a member of another cluster, where it is called \"b\"",
    );
    // The machine was removed by force, and still runs.
    expect(
        with_candidate(open(joined())),
        "refused: the machine behaves like a member of this cluster, but the cluster does not list it",
    );
    // The machine is about to join, or was removed by force a moment ago.
    expect(
        with_candidate(stranded(CLUSTER)),
        "joining: the machine is joining or creating a cluster",
    );
    // The machine is in another cluster, which has lost its quorum.
    let no_database = "waiting-for-host: the machine does not answer: no database";
    expect_for(&pinned("ff"), with_candidate(stranded("c2")), no_database);

    let is_a = "refused: the machine at the declared address is already the member \"a\"";
    expect(with_candidate(other_member()), is_a);
    let reinstalled_a = machine(|server| server.fingerprint = "server-a".to_owned());
    expect(reinstalled_a, is_a);
    let just_joined = Server {
        busy: true,
        ..joined()
    };
    expect(with_candidate(open(just_joined)), "joining:");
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

/// A join can hang if the database leader dies during it. The provider must then fail instead of waiting.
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
        // If the provider hasn't asked the machine to join, keep waiting: the machine may be on its first boot.
        (
            after(false, 600),
            "waiting-for-host: the machine does not answer",
        ),
    ] {
        let said = decision_text_with(&spec(), &with_candidate(stranded(OWN)), &history);
        assert!(said.starts_with(expected), "{history:?}: {said}");
    }
}
