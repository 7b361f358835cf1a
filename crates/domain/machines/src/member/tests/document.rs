//! Tests the stored form of a member's declaration.

use domain_fleet::member::{MemberSpec, Role, State, Storage};
use domain_fleet::store::member::MemberDocument;
use domain_spec::testing::PEM;

use super::super::fixtures::{metrics, spec, with};

fn text(spec: &MemberSpec) -> String {
    serde_json::to_string(&MemberDocument::from(spec)).expect("JSON")
}

/// Other versions read this JSON, so it must not change by accident.
#[test]
fn the_stored_json_is_stable() {
    let bare = r#"{"address":"10.0.0.2:8443","role":"join"}"#;
    assert_eq!(text(&spec()), bare);
    let full = with(|spec| {
        spec.role = Role::Bootstrap;
        spec.server_fingerprint = Some("ab".repeat(32));
        spec.groups = Some(["ssd".to_owned(), "default".to_owned()].into());
        spec.config = [("user.x".to_owned(), String::new())].into();
        spec.failure_domain = Some("rack-1".to_owned());
        spec.state = Some(State::Evacuated);
        spec.storage = Some(Storage::incusos());
        spec.metrics_certificate = Some(metrics());
    });
    let expected = serde_json::json!({
        "address": "10.0.0.2:8443",
        "role": "bootstrap",
        "groups": ["default", "ssd"],
        "config": {"user.x": ""},
        "failure_domain": "rack-1",
        "state": "evacuated",
        "storage": {"pool": "local", "driver": "zfs", "source": "local/incus"},
        "metrics_certificate": PEM.trim_start(),
    });
    let written: serde_json::Value = serde_json::from_str(&text(&full)).expect("JSON");
    assert_eq!(written, expected);
}

/// A process without the configuration must get the same spec as the provider.
#[test]
fn a_spec_round_trips_through_its_document() {
    let full = with(|spec| {
        spec.groups = Some(["ssd".to_owned()].into());
        spec.state = Some(State::Evacuated);
        spec.storage = Some(Storage::incusos());
        spec.metrics_certificate = Some(metrics());
    });
    for spec in [spec(), full] {
        assert_eq!(MemberDocument::from(&spec).spec("b"), Some(spec));
    }
}

#[test]
fn documents_round_trip_and_unknown_content_is_refused() {
    for spec in [spec(), with(|spec| spec.storage = Some(Storage::incusos()))] {
        let read: MemberDocument = serde_json::from_str(&text(&spec)).expect("a document");
        assert_eq!(read, MemberDocument::from(&spec));
    }
    for other in [
        r#"{"address":"10.0.0.2:8443","role":"join","later":1}"#,
        r#"{"address":"10.0.0.2:8443","role":"witness"}"#,
        r#"{"role":"join"}"#,
    ] {
        let read: Result<MemberDocument, _> = serde_json::from_str(other);
        assert!(read.is_err(), "{other}");
    }
}
