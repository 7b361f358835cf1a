//! Tests which secrets a revision uses, and how output is redacted.

use super::*;
use crate::app::{AppSpec, AppType, Replicas};
use crate::image::{Image, ImageReference};

fn secrets(shared: &[(&str, &str)], machines: &[(&str, &str)]) -> Secrets {
    let secret = |(name, value): &(&str, &str)| ((*name).to_owned(), Secret::new(*value));
    let own = |(machine, value): &(&str, &str)| {
        let named = SecretMap::from([("OWN".to_owned(), Secret::new(*value))]);
        ((*machine).to_owned(), named)
    };
    Secrets {
        shared: shared.iter().map(secret).collect(),
        machines: machines.iter().map(own).collect(),
    }
}

fn spec(version: Option<u64>, of_machines: Option<u64>, revision: Option<u64>) -> AppSpec {
    let image = Image {
        digest: None,
        ..Image::local(ImageReference::Alias("v1".to_owned()))
    };
    AppSpec {
        secrets: version,
        node_secrets: of_machines,
        secrets_revision: revision,
        ..AppSpec::new("app", AppType::GenericStateless, Replicas::PerNode, image)
    }
}

/// In each case, the previous revision is number 7, and has stored the secret `K=old` with `secrets_wo_version = 1`.
#[test]
fn only_a_new_version_replaces_stored_values() {
    let (old, new) = (secrets(&[("K", "old")], &[]), secrets(&[("K", "new")], &[]));
    let none = Secrets::default();
    let was = spec(Some(1), None, Some(7));
    let was_without = spec(None, None, None);
    let before = |spec, secrets| Some(PreviousRevision { spec, secrets });
    for (case, version, given, before, expected) in [
        ("without secrets", None, &none, None, ResolvedSecrets::None),
        (
            "a create",
            Some(1),
            &new,
            None,
            ResolvedSecrets::New(new.clone()),
        ),
        (
            "from none to 1",
            Some(1),
            &new,
            before(&was_without, None),
            ResolvedSecrets::New(new.clone()),
        ),
        (
            "the same version, after a failure too",
            Some(1),
            &new,
            before(&was, Some(&old)),
            ResolvedSecrets::Stored(7, old.clone()),
        ),
        (
            "the same version, but the stored values are lost",
            Some(1),
            &new,
            before(&was, None),
            ResolvedSecrets::New(new.clone()),
        ),
        (
            "from 1 to 2",
            Some(2),
            &new,
            before(&was, Some(&old)),
            ResolvedSecrets::New(new.clone()),
        ),
        (
            "removed",
            None,
            &none,
            before(&was, Some(&old)),
            ResolvedSecrets::None,
        ),
    ] {
        let settled = resolve(&spec(version, None, None), given, before);
        assert_eq!(settled, expected, "{case}");
    }
}

/// Per-machine secrets follow added and removed machines, without a new `node_secrets_wo_version`.
#[test]
fn a_machine_is_added_without_a_new_version() {
    let was = spec(Some(1), Some(1), Some(7));
    let stored = secrets(&[("K", "old")], &[("a", "of a"), ("b", "of b")]);
    let before = || {
        Some(PreviousRevision {
            spec: &was,
            secrets: Some(&stored),
        })
    };
    let given = |machines| secrets(&[("K", "new")], machines);
    for (case, of_machines, machines, expected) in [
        (
            "the same machines",
            1,
            &[("a", "x"), ("b", "y")][..],
            ResolvedSecrets::Stored(7, stored.clone()),
        ),
        (
            "one more",
            1,
            &[("a", "x"), ("b", "y"), ("c", "z")],
            ResolvedSecrets::New(secrets(
                &[("K", "old")],
                &[("a", "of a"), ("b", "of b"), ("c", "z")],
            )),
        ),
        (
            "one less",
            1,
            &[("a", "x")],
            ResolvedSecrets::New(secrets(&[("K", "old")], &[("a", "of a")])),
        ),
        (
            "another version",
            2,
            &[("a", "x")],
            ResolvedSecrets::New(secrets(&[("K", "old")], &[("a", "x")])),
        ),
    ] {
        let spec = spec(Some(1), Some(of_machines), None);
        assert_eq!(
            resolve(&spec, &given(machines), before()),
            expected,
            "{case}"
        );
    }
}

/// If `secrets_wo_version` is unchanged, the stored secrets are reused, so an added secret would be silently ignored.
#[test]
fn a_new_name_needs_a_new_version() {
    let was = spec(Some(1), Some(1), Some(7));
    let stored = secrets(&[("K", "old")], &[("a", "of a")]);
    let before = PreviousRevision {
        spec: &was,
        secrets: Some(&stored),
    };
    let mut more_of_a = secrets(&[], &[("a", "x")]);
    if let Some(of_a) = more_of_a.machines.get_mut("a") {
        of_a.insert("MORE".to_owned(), Secret::new("y"));
    }
    let (one, two) = (secrets(&[("K", "x")], &[]), [("K", "x"), ("NEW", "hidden")]);
    for (case, versions, given, expected) in [
        ("another value", (1, 1), one, &[][..]),
        ("no values given", (1, 1), secrets(&[], &[]), &[]),
        (
            "one more",
            (1, 1),
            secrets(&two, &[]),
            &["secrets_wo_version: `secrets_wo` has NEW"],
        ),
        (
            "a new secret and a new version",
            (2, 1),
            secrets(&two, &[]),
            &[],
        ),
        ("a new machine", (1, 1), secrets(&[], &[("b", "z")]), &[]),
        (
            "a new secret for one machine",
            (1, 1),
            more_of_a,
            &["node_secrets_wo_version: `node_secrets_wo` has MORE"],
        ),
    ] {
        let spec = spec(Some(versions.0), Some(versions.1), None);
        let issues = check_new_names(&spec, &given, Some(before));
        let told = issues.iter().map(ToString::to_string);
        let told: Vec<_> = told
            .map(|told| told.replace("A new secret needs a new version. ", ""))
            .collect();
        assert_eq!(told.len(), expected.len(), "{case}: {told:?}");
        for (told, expected) in told.iter().zip(expected) {
            assert!(told.starts_with(expected), "{case}: {told}");
        }
    }
}

/// Pruning keeps the secrets of current revisions, and of a revision that is about to be published.
#[test]
fn prunes_unreferenced_secrets() {
    for (case, stored, revision, referred, expected) in [
        ("first revision", &[1][..], 1, [Some(1), None], &[][..]),
        ("still referenced", &[1, 4], 4, [Some(4), Some(1)], &[]),
        ("replaced", &[4, 1, 6], 6, [Some(6), Some(4)], &[1]),
        ("removed", &[4], 7, [None, None], &[4]),
        (
            "left by an interrupted create",
            &[1, 2],
            1,
            [Some(2), None],
            &[1],
        ),
        ("of the next revision", &[4, 8], 7, [Some(4), Some(4)], &[]),
    ] {
        let pruned = to_prune(stored.iter().copied(), revision, referred);
        assert_eq!(pruned, expected, "{case}");
    }
}

#[test]
fn secrets_round_trip_through_storage() {
    let all = secrets(&[("K", "a \"quoted\"\nvalue")], &[("a", "of a")]);
    assert_eq!(Secrets::from_stored(&all.to_stored()), Some(all));
    for damaged in ["", "{", "[]", "{\"shared\":{\"K\":1},\"machines\":{}}"] {
        assert_eq!(Secrets::from_stored(damaged), None, "{damaged}");
    }
}

/// No message may contain a secret, even if the workload itself has printed it.
#[test]
fn printed_secrets_are_hidden() {
    let pem = "-----BEGIN PRIVATE KEY-----\nMIGHAgEAMBMGByqGSM49\n-----END PRIVATE KEY-----\n";
    let all = secrets(
        &[
            ("A", "hunter2"),
            ("B", "hunter2-long"),
            ("C", "abc"),
            ("D", "secret"),
        ],
        &[("a", pem)],
    );
    for (printed, told) in [
        ("token hunter2 is refused", "token (secret) is refused"),
        ("hunter2hunter2", "(secret)(secret)"),
        ("hunter2-long", "(secret)"),
        ("half of a hunter is told", "half of a hunter is told"),
        ("secret is no secret", "(secret) is no (secret)"),
        ("abc is too short to hide", "abc is too short to hide"),
        ("line MIGHAgEAMBMGByqGSM49 of it", "line (secret) of it"),
        ("-----BEGIN PRIVATE KEY-----", "-----BEGIN PRIVATE KEY-----"),
    ] {
        assert_eq!(redact(printed, &all), told);
    }
    assert_eq!(redact("hunter2", &Secrets::default()), "hunter2");
    assert!(!format!("{all:?}").contains("hunter2"));
}
