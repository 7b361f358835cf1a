//! Tests when a joining machine waits or gives up, and what its join request contains.

use core::time::Duration;

use domain_fleet::member::{MemberSpec, Storage};

use crate::member::decide::decide;
use crate::member::decision::Decision;
use crate::member::fixtures::*;
use crate::member::history::History;
use crate::member::observation::*;
use crate::member::step::{MemberSetting, Step};

#[test]
fn a_joiner_waits_for_temporary_conditions() {
    expect(
        with_candidate(silent()),
        "waiting-for-host: the machine does not answer: no route to host",
    );
    expect(
        with_candidate(untrusting(OWN)),
        "initializing: the machine answers, but does not trust",
    );
    expect(
        machine(|server| server.system = System::IncusOs { initialized: false }),
        "initializing: the machine is still applying its seed",
    );
    let busy = machine(|server| server.busy = true);
    expect(busy, "joining: the machine is joining");

    expect(
        machine(|server| server.version = server_version("7.0.0", 514)),
        "version-mismatch: the machine has Incus 7.0.0 with 514 API extensions, and member a has 7.0.1 with 529",
    );
    let more_extensions = machine(|server| server.version.extensions = 530);
    expect(more_extensions, "version-mismatch:");
    expect(
        cluster(|cluster| cluster.members[0].status = Status::Blocked),
        "version-mismatch: member a runs an older version of Incus than another member: update it",
    );

    expect(alone(|_| {}), "waiting-for-cluster:");
    let ready = machine(|server| server.cluster_address = Some("10.0.0.2:8443".to_owned()));
    let cluster_without_pool_yet = changed(ready, |cluster| {
        cluster.pools.clear();
        mark_initializing(cluster);
    });
    expect(cluster_without_pool_yet, "waiting-for-cluster:");
    // An unreachable member does not block the join.
    let unreachable = cluster(|cluster| cluster.members[0].server = None);
    expect(unreachable, "joining: join b at 10.0.0.2:8443");
}

/// A new machine trusts the provider's certificate within seconds. If it still doesn't after 120 s, the join fails.
#[test]
fn lasting_distrust_is_an_error() {
    let after = |seconds| History {
        distrusted_for: Duration::from_secs(seconds),
        ..History::default()
    };
    for cluster in [before().cluster, None] {
        let candidate = untrusting(OWN);
        let observation = Observation { cluster, candidate };
        let said = decision_text_with(&spec(), &observation, &after(119));
        assert!(said.starts_with("initializing:"), "{said}");
        let said = decision_text_with(&spec(), &observation, &after(120));
        assert!(
            said.starts_with("refused: the machine at 10.0.0.2:8443 answers"),
            "{said}"
        );
        assert!(
            said.contains("incus config trust add-certificate"),
            "{said}"
        );
    }
}

#[test]
fn a_join_sends_only_the_member_config_that_the_cluster_asks_for() {
    let join_of = |spec: &MemberSpec, observation: &Observation| match decide(
        spec,
        observation,
        &History::default(),
    ) {
        Decision::Do(Step::Join(join)) => *join,
        other => panic!("{other:?}"),
    };
    let source = |value: &str| MemberSetting {
        entity: "storage-pool".to_owned(),
        name: "local".to_owned(),
        key: "source".to_owned(),
        value: value.to_owned(),
    };
    let join = join_of(&spec(), &before());
    assert_eq!(join.address, address("10.0.0.2:8443"));
    assert_eq!(join.through, Some(address("10.0.0.1")));
    assert_eq!(
        (&*join.cluster_fingerprint, &*join.server_fingerprint),
        (CLUSTER, OWN)
    );
    assert_eq!(join.member_config, [source("local/incus")]);

    let asks_more = cluster(|cluster| {
        let asked = |entity: &str, name: &str, key: &str| MemberKey {
            entity: entity.to_owned(),
            name: name.to_owned(),
            key: key.to_owned(),
        };
        cluster.member_keys.extend([
            asked("storage-pool", "local", "zfs.pool_name"),
            asked("storage-pool", "tank", "source"),
            asked("network", "local", "source"),
        ]);
    });
    assert_eq!(
        join_of(&spec(), &asks_more).member_config,
        [source("local/incus")]
    );

    let asks_nothing = cluster(|cluster| cluster.member_keys.clear());
    assert_eq!(join_of(&spec(), &asks_nothing).member_config, []);

    let declared = with(|spec| {
        spec.storage = Some(Storage {
            source: Some("/dev/sdb".to_owned()),
            ..storage("zfs")
        });
    });
    assert_eq!(
        join_of(&declared, &before()).member_config,
        [source("/dev/sdb")]
    );
    let linux = machine(|server| server.system = System::Other);
    assert_eq!(join_of(&spec(), &linux).member_config, []);

    let offline = cluster(|cluster| cluster.members[0].status = Status::Offline);
    assert_eq!(join_of(&spec(), &offline).through, None);
}

#[test]
fn gives_up_after_three_failed_joins_but_cleans_up_first() {
    let failed = |failed_joins| History {
        failed_joins,
        last_failed_fingerprint: Some(OWN.to_owned()),
        last_failure: "dataset is not empty".to_owned(),
        ..History::default()
    };
    for (times, expected) in [
        (0, "joining: join b"),
        (2, "joining: join b"),
        (
            3,
            "refused: joining has failed 3 times. The last error was: dataset is not empty",
        ),
    ] {
        assert!(
            decision_text_with(&spec(), &before(), &failed(times)).starts_with(expected),
            "{times}"
        );
    }
    let left = cluster(|cluster| cluster.trusted.push(server_certificate("b", OWN)));
    assert!(decision_text_with(&spec(), &left, &failed(3)).contains("stop trusting"));
    // The provider deletes a pool that its own failed join left on the machine.
    let pool = machine(|server| server.pools = set(&["local"]));
    assert!(decision_text_with(&spec(), &pool, &failed(1)).contains("delete pool local"));
    // The machine at the address is not the one whose join failed, so the provider must not delete its pool.
    let other = machine(|server| {
        server.fingerprint = "other".to_owned();
        server.pools = set(&["local"]);
    });
    let said = decision_text_with(&spec(), &other, &failed(1));
    assert!(
        said.starts_with("refused: the machine is not empty"),
        "{said}"
    );
}

/// Our version check sees only the API extensions that all members share, so Incus may still refuse the join.
#[test]
fn a_refused_version_causes_a_clean_up_and_then_a_wait() {
    let refused = History {
        version_error: Some("expected 6.0.4".to_owned()),
        ..History::default()
    };
    let said = decision_text_with(&spec(), &before(), &refused);
    assert!(said.starts_with("version-mismatch: "), "{said}");
    assert!(said.ends_with("expected 6.0.4"), "{said}");
    let left = cluster(|cluster| cluster.trusted.push(server_certificate("b", OWN)));
    assert!(decision_text_with(&spec(), &left, &refused).contains("stop trusting"));
}
