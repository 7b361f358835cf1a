//! Tests the list of rules, and the lines that their errors print.

use tfplugin::Provider as _;

use super::*;
use crate::provider::Homelab;

/// Users rely on this list. Don't extend it: give a new rule a setting of its own.
#[test]
fn true_refuses_these_six_things_and_no_more() {
    use Rule::{
        Lockout, LostVolume, RenamedVolume, UndeclaredRootDisk, UndeclaredVolume, UnknownSetting,
    };
    for rule in [
        UndeclaredVolume,
        LostVolume,
        RenamedVolume,
        UndeclaredRootDisk,
        Lockout,
        UnknownSetting,
    ] {
        // A seventh rule doesn't compile here.
        let subject = match rule {
            UndeclaredVolume => "a VOLUME that the app doesn't keep",
            LostVolume => "to create a lost volume empty",
            RenamedVolume => "to exchange a volume for another one",
            UndeclaredRootDisk => "a machine without `root_disk`",
            Lockout => "to remove a member that runs IncusOS",
            UnknownSetting => "an unknown setting",
        };
        let error = rule.refuse(Diagnostic::warning("Loss"), "Cure.");
        assert!(
            error.is_error() && error.detail.ends_with(&format!("refuses {subject}. Cure.")),
            "{error:?}"
        );
    }
}

#[test]
fn a_plan_announces_a_refusal_once_and_keeps_its_own_errors() {
    let found = [
        Diagnostic::warning("a"),
        Diagnostic::warning("b"),
        Diagnostic::error("a"),
    ];
    let all = announce(
        found.iter().cloned().collect(),
        Diagnostic::error("a").detail("cure").into(),
    );
    assert_eq!(
        Vec::from_iter(all),
        [
            found[1].clone(),
            found[2].clone(),
            Diagnostic::warning("a").detail("cure")
        ]
    );
}

#[test]
fn each_marker_is_a_computed_attribute() {
    let resources = Homelab::default().resources();
    for (type_name, marker) in settings::MARKERS {
        let (_, resource) = resources
            .iter()
            .find(|(name, _)| *name == type_name)
            .expect("a resource");
        let attributes = resource.schema().attributes;
        assert!(
            attributes
                .iter()
                .any(|one| one.name == marker && one.computed && !one.optional),
            "{type_name}"
        );
    }
}

#[test]
fn a_consent_covers_only_its_own_data_and_its_line_stays_text() {
    let config = Value::object([(
        "start_without",
        Value::List(vec!["/cache/".into(), "db-data".into()]),
    )]);
    let given = ["/cache", "db-data", "/cache/a", "/db-data", "db"]
        .map(|data| consent::is_given(&config, data));
    assert_eq!(given, [true, true, false, false, false]);
    assert_eq!(
        consent::line(&config, &["/${a}\"".to_owned()]),
        r#"start_without = ["/cache/", "db-data", "/$${a}\""]"#
    );
    let warning = consent::leftover_warning(&config).expect("a warning");
    assert_eq!(
        warning.summary,
        "`start_without` no longer needs \"db-data\""
    );
}
