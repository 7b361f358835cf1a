//! Tests the clean-up and preparation steps that run before a join.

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
    check_joins(vec![
        (
            "its certificate",
            spec(),
            trusts("b", OWN),
            "joining: stop trusting certificate b2",
        ),
        (
            "the certificate of an earlier installation",
            spec(),
            trusts("b", "old"),
            "joining: stop trusting certificate old",
        ),
        (
            "its certificate under another name",
            spec(),
            trusts("x", OWN),
            "joining: stop trusting certificate b2",
        ),
        (
            "an unrelated certificate",
            spec(),
            trusts("x", "other"),
            "joining: join b",
        ),
        (
            "a client of that name",
            spec(),
            cluster(|cluster| {
                cluster.trusted.push(TrustedCertificate {
                    kind: TrustKind::Client,
                    ..server_certificate("b", "other")
                });
            }),
            "joining: join b",
        ),
        (
            "its network",
            spec(),
            tried(|server| server.networks = set(&["incusbr0"])),
            "joining: delete network incusbr0 on the joining machine",
        ),
        (
            "its pool",
            spec(),
            tried(|server| server.pools = set(&["local"])),
            "joining: delete pool local on the joining machine",
        ),
        (
            "an address that is not declared any more",
            spec(),
            machine(|server| server.cluster_address = Some("10.0.0.9:8443".to_owned())),
            "joining: set cluster.https_address to 10.0.0.2:8443",
        ),
        (
            "the declared address",
            spec(),
            tried(|_| {}),
            "joining: join b",
        ),
        (
            "its token",
            spec(),
            cluster(|cluster| cluster.tokens.push(token("b"))),
            "joining: revoke a join token",
        ),
        (
            "the token of another",
            spec(),
            cluster(|cluster| cluster.tokens.push(token("x"))),
            "joining: join b",
        ),
    ]);
}

/// Another machine could use the token during the wait.
#[test]
fn an_unused_token_is_revoked_before_any_wait() {
    let with_token = |observation| changed(observation, |cluster| cluster.tokens.push(token("b")));
    let version = |server: &mut Server| server.version = server_version("7.0.0", 514);
    let revoke = "joining: revoke a join token";
    check_joins(vec![
        (
            "silent",
            spec(),
            with_token(with_candidate(silent())),
            revoke,
        ),
        (
            "untrusted",
            spec(),
            with_token(with_candidate(untrusting(OWN))),
            revoke,
        ),
        ("older", spec(), with_token(machine(version)), revoke),
        (
            "in another cluster",
            spec(),
            with_token(machine(|server| server.clustered = true)),
            revoke,
        ),
        (
            "it uses the token now",
            spec(),
            with_token(machine(|server| server.busy = true)),
            "joining: the machine is joining",
        ),
    ]);
}

/// 6.0.4 refuses a joiner that listens on every address.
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
        let same = Version {
            text: version.to_owned(),
            extensions: 450,
        };
        let observation = machine(|server| {
            server.version = same.clone();
            server.https_address = Some(address.to_owned());
        });
        let observation = changed(observation, |cluster| {
            if let Some(server) = &mut cluster.members[0].server {
                server.version = same;
            }
        });
        let said = decision_text(&spec(), &observation);
        assert!(said.starts_with(expected), "{version} at {address}: {said}");
    }
}
