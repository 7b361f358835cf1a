//! Tests that keys never appear in issues or debug output.

use std::marker::PhantomData;

use domain::install::seed::{Declared, DeclaredTailscale, Keys};
use proptest::prelude::*;

use crate::fixtures::*;
use crate::golden;

proptest! {
    // Few cases suffice, because each one tries every golden seed with three ways to paste the key.
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    /// No issue quotes a key, whichever attribute it is pasted into.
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

/// Detects whether `T` implements `Debug`. If it does, the inherent `PRINTS` shadows the trait's constant.
struct Probe<T>(PhantomData<T>);

trait Fallback {
    const PRINTS: bool = false;
}

impl<T> Fallback for Probe<T> {}

impl<T: std::fmt::Debug> Probe<T> {
    const PRINTS: bool = true;
}

/// No log line can print a key by accident.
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
