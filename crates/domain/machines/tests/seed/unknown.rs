//! Tests that unknown values cause no issues, and that files which depend on them stay unknown.

use domain_machines::install::seed::Declared;
use domain_spec::value::given::Given;

use crate::fixtures::*;
use crate::golden;

/// If a file's content is known at plan time, it must stay the same once the unknown attributes get their values.
#[test]
fn a_file_is_unknown_while_one_of_its_inputs_is() {
    for (case, seed) in golden::cases() {
        for path in TEXTS {
            let later = changed(seed.clone(), |seed| *text(seed, path) = Given::Unknown);
            for issue in later.check() {
                let place = format!("{path}: ");
                assert!(!issue.to_string().starts_with(&place), "{case}: {issue}");
            }
            let early = later.render(Some(&keys()));
            let was_there = text(&mut seed.clone(), path).is_set();
            let outcomes = [
                was_there.then(|| seed.clone()),
                Some(without(later.clone(), path)),
                Some(set(later.clone(), path, "another-value")),
            ];
            for outcome in outcomes.into_iter().flatten() {
                let finally = outcome.render(Some(&keys()));
                for (name, early) in &early {
                    let same = early.is_unknown() || finally.get(name) == Some(early);
                    assert!(
                        same,
                        "{case}: {name} was known, but depends on the unknown {path}"
                    );
                }
                let stays = later.file_names_are_known() && !path.starts_with("extra_files");
                assert!(!stays || early.keys().eq(finally.keys()), "{case}: {path}");
            }
        }
    }
}

/// Files that contain no key are known before the keys are generated.
#[test]
fn files_with_keys_are_unknown_until_the_keys_exist() {
    for (case, seed) in golden::cases() {
        let early = seed.render(None);
        for (name, text) in seed.render(Some(&keys())) {
            let has_key = name == "incus.json" || name == "network.json" && seed.wireguard.is_set();
            let expected = if has_key { Given::Unknown } else { text };
            assert_eq!(early.get(&name), Some(&expected), "{case}: {name}");
        }
    }
}

#[test]
fn the_set_of_file_names_can_be_unknown() {
    let cases: [fn(&mut Declared); 6] = [
        |seed| seed.applications = Given::Unknown,
        |seed| seed.applications = Given::Known(vec![Given::Unknown]),
        |seed| seed.update = Given::Unknown,
        |seed| seed.tailscale = Given::Unknown,
        |seed| seed.extra_files = Given::Unknown,
        |seed| *text(seed, "extra_files[\"kernel\"]") = Given::Unknown,
    ];
    for change in cases {
        let seed = changed(bootstrap(), change);
        assert_eq!((seed.check(), seed.file_names_are_known()), (vec![], false));
    }
    assert!(bootstrap().file_names_are_known());
    let later = changed(bootstrap(), |seed| seed.wireguard = Given::Unknown);
    assert!(later.file_names_are_known());
    let files = later.render(Some(&keys()));
    assert_eq!(files.get("network.json"), Some(&Given::Unknown));
    assert_eq!(files.get("incus.json"), Some(&Given::Unknown));
    assert!(files["install.json"].known().is_some());
}

#[test]
fn the_hub_peer_has_one_address_and_no_endpoint() {
    let overlay = with_overlay(join());
    let expected = format!("[Peer]\n# node2\nPublicKey = {HUB_KEY}\nAllowedIPs = 10.100.0.2/32\n");
    for (seed, expected) in [
        (overlay.clone(), Given::Known(expected)),
        (join(), Given::Absent),
        (
            changed(join(), |seed| seed.wireguard = Given::Unknown),
            Given::Unknown,
        ),
        (
            changed(overlay, |seed| {
                *text(seed, "wireguard.address") = Given::Unknown
            }),
            Given::Unknown,
        ),
    ] {
        assert_eq!(seed.hub_peer(HUB_KEY), expected);
    }
}
