//! Tests the bootstrap of the first member, and the identity check of members that the cluster lists.

use crate::member::fixtures::*;
use crate::member::observation::*;

#[test]
fn the_seed_bootstraps_on_incusos_and_the_provider_on_linux() {
    let linux = |change: fn(&mut Server)| {
        alone(|server| {
            server.system = System::Other;
            change(server);
        })
    };
    let expect = |observation, expected| expect_for(&bootstrap(), observation, expected);
    let no_cluster = |candidate| Observation {
        cluster: None,
        candidate,
    };
    expect(no_cluster(silent()), "waiting-for-host");
    expect(no_cluster(untrusting(OWN)), "initializing");
    expect(
        alone(|server| server.system = System::IncusOs { initialized: false }),
        "initializing: the machine is still applying its seed",
    );
    // The bootstrap is refused if the machine's seed created no cluster, as with a seed for the role `join`.
    expect(
        alone(|_| {}),
        "refused: the machine has applied its seed, but has not created a cluster",
    );

    // The machine has created the cluster, which doesn't answer yet. Wait, even if `server_fingerprint` differs.
    let clustered = alone(|server| server.clustered = true);
    expect(clustered.clone(), "waiting-for-cluster");
    let mut pinned = bootstrap();
    pinned.server_fingerprint = Some("ff".to_owned());
    expect_for(&pinned, clustered, "waiting-for-cluster");

    let set_address = "joining: set cluster.https_address to 10.0.0.2:8443";
    expect(linux(|_| {}), set_address);
    let other_address = linux(|server| server.cluster_address = Some("10.0.0.9:8443".to_owned()));
    expect(other_address, "joining: set cluster.https_address");
    let in_use = linux(|server| {
        server.cluster_address = Some("10.0.0.2:8443".to_owned());
        server.has_token_expiry = true;
        server.instances = set(&["web"]);
        server.pools = set(&["default"]);
    });
    expect(in_use, "joining: create a cluster on b");
    let joining = "joining: the machine is joining";
    expect(linux(|server| server.busy = true), joining);

    expect(machine(|server| server.busy = true), joining);
    // The machine was removed by force, and still runs.
    expect(
        with_candidate(open(joined())),
        "refused: the machine behaves like a member of this cluster",
    );
    expect(complete(), "joined");
}

#[test]
fn a_new_cluster_gets_short_lived_join_tokens() {
    let ready = alone(|server| {
        server.system = System::Other;
        server.cluster_address = Some("10.0.0.2:8443".to_owned());
    });
    expect_for(
        &bootstrap(),
        ready,
        "joining: set cluster.join_token_expiry to 10M",
    );
}

#[test]
fn an_empty_machine_that_replaces_the_first_one_joins() {
    let expect = |observation, expected| expect_for(&bootstrap(), observation, expected);
    expect(before(), "joining: join b");
    expect(with_candidate(silent()), "waiting-for-host");
    expect(
        machine(|server| server.instances = set(&["web"])),
        "refused: the machine is not empty",
    );
    expect(
        machine(|server| server.clustered = true),
        "refused: there is a cluster already",
    );
}

#[test]
fn a_listed_member_must_be_the_machine_at_the_declared_address() {
    let meets = |candidate| Observation {
        candidate,
        ..complete()
    };

    expect(complete(), "joined");
    expect(meets(silent()), "joined");
    expect(meets(untrusting(CLUSTER)), "joined");
    expect(meets(stranded(CLUSTER)), "joined");
    let pinned_before_the_join = with(|spec| spec.server_fingerprint = Some(OWN.to_owned()));
    expect_for(&pinned_before_the_join, complete(), "joined");

    // Another machine answers at the member's address.
    let same_name = "suspect: the cluster has a member of this name";
    expect(meets(stranded("c2")), same_name);
    expect(meets(open(fresh())), same_name);
    expect(meets(untrusting("ff")), "suspect:");
    let joining = Server {
        busy: true,
        ..fresh()
    };
    expect(meets(open(joining)), "joining:");
    let is_a = "refused: the machine at the declared address is already the member \"a\"";
    expect(meets(other_member()), is_a);

    // The declared address differs from the address that the cluster lists.
    let at = |text: &str| with(|spec| spec.address = address(text));
    let listed_elsewhere = "refused: the cluster reaches this member at 10.0.0.2:8443";
    expect_for(&at("node-b.lan"), complete(), "joined");
    expect_for(&at("node-b.lan:9443"), complete(), listed_elsewhere);
    let moved = at("10.0.0.7");
    expect_for(&moved, complete(), listed_elsewhere);
    expect_for(&moved, meets(silent()), listed_elsewhere);
    let taken = "suspect: the name is taken: the cluster has a member of this name at 10.0.0.2:8443, and the machine at \
                 10.0.0.7:8443 is another one";
    expect_for(&moved, meets(open(fresh())), taken);
    expect_for(
        &moved,
        meets(untrusting("ff")),
        "suspect: the name is taken",
    );
    expect_for(&moved, meets(other_member()), is_a);

    expect(with_token(complete(), "b"), "joining: revoke a join token");
    let unreachable = as_member(|member| member.server = None);
    expect(unreachable, "waiting-for-host: member b does not answer");
    for (status, expected) in [
        (Status::Offline, "waiting-for-host: member b is offline"),
        (Status::Blocked, "version-mismatch:"),
        (Status::Restoring, "fixing-up:"),
    ] {
        expect(as_member(|member| member.status = status), expected);
    }
}
