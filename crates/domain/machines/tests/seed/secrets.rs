//! Tests that keys never appear in issues or debug output.

use std::marker::PhantomData;

use domain_machines::install::seed::{Declared, DeclaredTailscale, Keys};
use proptest::prelude::*;

use crate::fixtures::*;
use crate::golden;

proptest! {
    // 100 cases suffice, because each case pastes the key into every golden seed in three ways.
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    /// A validation issue never quotes a secret key, even if the user pastes the key into the wrong attribute.
    #[test]
    fn no_issue_repeats_a_key(
        path in prop::sample::select(&TEXTS[..]),
        secret in prop::sample::select(&[PRIVATE_KEY, AUTH_KEY, "-----BEGIN PRIVATE KEY-----\nsecretsecret\n-----END PRIVATE KEY-----\n"][..]),
        around in "[ a-z{}\":,]{0,8}",
    ) {
        for seed in golden::cases().into_values() {
            for value in [secret.to_owned(), format!("{around}{secret}"), format!("{{\"{around}\": {secret:?}}}")] {
                for issue in set(seed.clone(), path, &value).check() {
                    let told = format!("{issue:?}");
                    for part in [&PRIVATE_KEY[..20], &AUTH_KEY[..16], "secretsecret"] {
                        prop_assert!(!told.contains(part), "{path}: {told}");
                    }
                }
            }
        }
    }
}

/// `Probe::<T>::PRINTS` is true if `T` implements `Debug`. Otherwise it resolves to `Fallback::PRINTS`, which is false.
struct Probe<T>(PhantomData<T>);

trait Fallback {
    const PRINTS: bool = false;
}

impl<T> Fallback for Probe<T> {}

impl<T: std::fmt::Debug> Probe<T> {
    const PRINTS: bool = true;
}

/// Without `Debug`, a log line can't print a secret key by accident.
#[test]
fn types_with_keys_do_not_implement_debug() {
    let probes = [
        Probe::<String>::PRINTS,
        Probe::<Keys>::PRINTS,
        Probe::<Declared>::PRINTS,
        Probe::<DeclaredTailscale>::PRINTS,
    ];
    assert_eq!(probes, [true, false, false, false]);
}
