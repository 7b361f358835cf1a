//! Tests the roles of requests, and the command lines of actions.

use domain_spec::value::moment::Moment;
use serde_json::json;

use super::*;

fn action(document: serde_json::Value) -> Action {
    serde_json::from_value(document).expect("an action")
}

fn line(action: &Action, typed: Option<&str>) -> Result<String, String> {
    action.arguments(typed).map(|words| words.join("|"))
}

#[test]
fn a_dangerous_action_is_a_dry_run_until_its_name_is_typed() {
    let fence = Action::Fence("m2".to_owned());
    assert_eq!(
        line(&fence, None).as_deref(),
        Ok("fence-confirm|m2|--dry-run")
    );
    assert_eq!(
        line(&fence, Some("m2")).as_deref(),
        Ok("fence-confirm|m2|--yes")
    );
    assert!(line(&fence, Some("m1")).is_err());
    assert_eq!(
        [false, true].map(|one| fence.effect(one)),
        [Effect::Report, Effect::Change]
    );
}

#[test]
fn no_text_of_a_request_becomes_an_option() {
    for name in ["--new", "-y", "web db", "web --all", ""] {
        for document in [
            json!({ "stop": { "app": name } }),
            json!({ "move": { "unit": { "stack": "wiki" }, "member": name } }),
            json!({ "exec": { "target": name, "line": "id", "timeout_seconds": 1 } }),
        ] {
            assert!(line(&action(document.clone()), None).is_err(), "{document}");
        }
    }
    let exec = |text: &str, seconds: u64| {
        let command = json!({ "target": "web", "line": text, "timeout_seconds": seconds });
        line(&action(json!({ "exec": command })), None)
    };
    assert_eq!(
        exec("--user 0 'a b' && c", 30).as_deref(),
        Ok("exec|web|--|--user|0|a b|&&|c")
    );
    for (text, seconds) in [
        ("", 30),
        ("echo 'a", 30),
        ("echo “a”", 30),
        ("id", 0),
        ("id", 601),
    ] {
        assert!(exec(text, seconds).is_err(), "{text} {seconds}");
    }
}

#[test]
fn only_a_complete_advice_becomes_a_button() {
    for advice in [
        "restart web",
        "start --stack wiki",
        "run dump",
        "fence-confirm m2",
        "move --home",
    ] {
        let action = Action::of_advice(&format!("homelabctl {advice}"));
        assert_eq!(action.map(|one| one.describe()).as_deref(), Some(advice));
    }
    for advice in [
        "homelabctl backup db --start-again",
        "homelabctl restore db",
        "homelabctl start APP",
        "incus start web",
    ] {
        assert_eq!(Action::of_advice(advice), None, "{advice}");
    }
}

#[test]
fn a_command_needs_its_role_and_the_setting() {
    for (role, exec, is_allowed) in [
        (Role::Exec, true, true),
        (Role::Exec, false, false),
        (Role::Operate, true, false),
    ] {
        let access = Access {
            hash: String::new(),
            roles: [role].into(),
            by: String::new(),
            expires: Moment(1),
        };
        let settings = ConsoleSettings {
            exec,
            ..ConsoleSettings::default()
        };
        assert_eq!(
            refusal(&access, Role::Exec, &settings).is_none(),
            is_allowed
        );
        assert_eq!(refusal(&access, Role::View, &settings), None);
    }
}
