//! Tests the clean-up and preparation steps that run before a join.

use domain_fleet::store::trust::TrustKind;

use crate::member::fixtures::*;
use crate::member::observation::*;

#[test]
fn leftovers_of_a_failed_join_are_cleaned_up_first() {
    let tried = |change: fn(&mut Server)| {
        machine(|server| {
            server.cluster_address = Some("10.0.0.2:8443".to_owned());
            change(server);
        })
    };
    let trusts = |name: &str, fingerprint: &str| {
        cluster(|cluster| cluster.trusted.push(server_certificate(name, fingerprint)))
    };
    let untrust = |fingerprint: &str| format!("joining: stop trusting certificate {fingerprint}");
    expect(trusts("b", OWN), &untrust("b2"));
    expect(trusts("b", "old"), &untrust("old"));
    expect(trusts("x", OWN), &untrust("b2"));
    expect(trusts("x", "other"), "joining: join b");
    let client = TrustedCertificate {
        kind: TrustKind::Client,
        ..server_certificate("b", "other")
    };
    let client_of_that_name = cluster(|cluster| cluster.trusted.push(client));
    expect(client_of_that_name, "joining: join b");

    expect(
        tried(|server| server.networks = set(&["incusbr0"])),
        "joining: delete network incusbr0 on the joining machine",
    );
    expect(
        tried(|server| server.pools = set(&["local"])),
        "joining: delete pool local on the joining machine",
    );
    expect(
        machine(|server| server.cluster_address = Some("10.0.0.9:8443".to_owned())),
        "joining: set cluster.https_address to 10.0.0.2:8443",
    );
    expect(tried(|_| {}), "joining: join b");

    expect(with_token(before(), "b"), "joining: revoke a join token");
    expect(with_token(before(), "x"), "joining: join b");
}

/// The provider revokes an unused join token before it waits. Otherwise another machine could join with that token.
#[test]
fn an_unused_token_is_revoked_before_any_wait() {
    for waiting in [
        with_candidate(silent()),
        with_candidate(untrusting(OWN)),
        machine(|server| server.version = server_version("7.0.0", 514)),
        machine(|server| server.clustered = true),
    ] {
        expect(with_token(waiting, "b"), "joining: revoke a join token");
    }
    // The token is not revoked while the machine is busy, because the machine is using it to join.
    let busy = machine(|server| server.busy = true);
    expect(with_token(busy, "b"), "joining: the machine is joining");
}

/// Incus 6.0.4 refuses a joining machine that listens on every address.
#[test]
fn an_old_joiner_gets_a_specific_listen_address_first() {
    for (version, address, expected) in [
        (
            "6.0.4",
            ":8443",
            "joining: set core.https_address to 10.0.0.2:8443",
        ),
        ("6.0.5", "[::]:8443", "joining: set core.https_address"),
        ("6.0.4", "0.0.0.0:8443", "joining: set core.https_address"),
        ("6.0.4", "10.0.0.2:8443", "joining: join b"),
        ("6.0.4", "", "joining: join b"),
        ("6.0.6", ":8443", "joining: join b"),
        ("6.23", ":8443", "joining: join b"),
        ("6.0", ":8443", "joining: set core.https_address"),
    ] {
        let same = server_version(version, 450);
        let observation = machine(|server| {
            server.version = same.clone();
            server.https_address = Some(address.to_owned());
        });
        let observation = changed(observation, |cluster| {
            server_of(&mut cluster.members[0]).version = same;
        });
        let said = decision_text(&spec(), &observation);
        assert!(said.starts_with(expected), "{version} at {address}: {said}");
    }
}
