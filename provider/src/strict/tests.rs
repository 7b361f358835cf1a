//! Tests when strict mode is on, and the lines that its errors print.

use super::*;
use crate::provider::Homelab;

#[test]
fn only_false_turns_strict_mode_off() {
    let folder = tempfile::tempdir().expect("a folder");
    let spelling = Arc::new(Spelling::read(folder.path().into(), &Homelab::default()));
    let is_on = [Value::Null, Value::Unknown, true.into(), false.into()].map(|value| {
        let strict = Strict::default();
        strict.configure(&value, &spelling);
        strict.is_on()
    });
    assert_eq!(is_on, [true, true, true, false]);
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
            Diagnostic::warning("a").detail(format!("cure\n\n{WAITS}"))
        ]
    );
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
