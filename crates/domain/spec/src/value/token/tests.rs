//! Tests the decoding of valid and invalid join tokens.

use proptest::prelude::*;
use serde_json::json;

use super::*;

const SECRET: &str = "7f0c5a9e-the-secret-of-the-token";

fn good() -> Value {
    json!({
        "server_name": "m2",
        "fingerprint": "AB".repeat(32),
        "addresses": ["10.0.0.10:8443", "[fd00::1]:8443"],
        "secret": SECRET,
        "expires_at": "2026-08-01T12:00:00.123456789Z",
    })
}

fn encoded(value: &Value) -> String {
    STANDARD.encode(value.to_string())
}

fn with(field: &str, value: Value) -> String {
    let mut token = good();
    token[field] = value;
    encoded(&token)
}

fn without(field: &str) -> String {
    let mut token = good();
    if let Value::Object(fields) = &mut token {
        fields.remove(field);
    }
    encoded(&token)
}

/// Returns the error message for an invalid token, and asserts that it leaks neither the secret nor the token.
fn refusal(text: &str) -> String {
    let error = JoinToken::decode(text).expect_err("the token must be refused");
    let told = error.to_string();
    for shown in [told.clone(), format!("{error:?}")] {
        assert!(
            !shown.contains(SECRET) && !shown.contains(&STANDARD.encode(SECRET)),
            "{shown}"
        );
        assert!(
            text.len() < 20 || !shown.contains(text),
            "the token is echoed: {shown}"
        );
    }
    told
}

#[test]
fn decodes_all_fields_except_the_secret() {
    let text = encoded(&good());
    let token = JoinToken::decode(&text).expect("a token");
    let expected = JoinToken {
        server_name: "m2".to_owned(),
        fingerprint: "ab".repeat(32),
        addresses: vec!["10.0.0.10:8443".to_owned(), "[fd00::1]:8443".to_owned()],
        expires_at: "2026-08-01T12:00:00.123456789Z".to_owned(),
    };
    assert_eq!(token, expected);
    assert!(!format!("{token:?}").contains(SECRET));

    let (start, end) = text.split_at(60);
    for pasted in [format!("  {text}\n"), format!("{start}\r\n{end}")] {
        assert_eq!(JoinToken::decode(&pasted), Ok(expected.clone()));
    }
    // A later Incus version may add fields.
    assert_eq!(JoinToken::decode(&with("more", json!([1]))), Ok(expected));
}

#[test]
fn invalid_tokens_report_the_reason() {
    let token = encoded(&good());
    let cut_off = token.trim_end_matches('=');
    let cut_off = &cut_off[..cut_off.len() - (cut_off.len() % 4) + 1 - 4];
    let trust = json!({ "client_name": "laptop", "secret": SECRET, "addresses": [] });
    for (text, expected) in [
        (String::new(), "is empty"),
        (" \n ".to_owned(), "is empty"),
        ("A".repeat(MAX_LENGTH + 1), "has 65537 characters"),
        (
            "Member m2 join token: x".to_owned(),
            "character 7 of 23 is invalid",
        ),
        (token.replacen('J', "é", 1), "is not base64"),
        (cut_off.to_owned(), "is incomplete"),
        (format!("={token}"), "is incomplete"),
        (
            STANDARD.encode(format!("{{{SECRET}")),
            "bytes that are not JSON",
        ),
        (
            STANDARD.encode(good().to_string().replace('}', "")),
            "bytes that are not JSON",
        ),
        (
            STANDARD.encode([0xff, 0xfe, 0x00]),
            "3 bytes that are not JSON",
        ),
        (
            STANDARD.encode("[".repeat(40_000)),
            "40000 bytes that are not JSON",
        ),
        (encoded(&json!(SECRET)), "is a string instead of an object"),
        (encoded(&json!([SECRET])), "is a list instead of an object"),
        (encoded(&Value::Null), "is null instead of an object"),
        (encoded(&trust), "adds a client to the trust store"),
        (without("server_name"), "has no field server_name"),
        (without("fingerprint"), "has no field fingerprint"),
        (without("addresses"), "has no field addresses"),
        (without("secret"), "has no field secret"),
        (without("expires_at"), "has no field expires_at"),
        (
            with("server_name", json!("")),
            "server_name of the token is empty",
        ),
        (with("secret", json!("")), "secret of the token is empty"),
        (
            with("secret", json!({ "a": SECRET })),
            "secret of the token is an object instead of a string",
        ),
        (
            with("expires_at", json!(5)),
            "expires_at of the token is a number instead of a string",
        ),
        (
            with("fingerprint", json!(SECRET)),
            "is not 64 hexadecimal digits",
        ),
        (
            with("fingerprint", json!("é".repeat(32))),
            "is not 64 hexadecimal digits",
        ),
        (
            with("addresses", json!([])),
            "addresses of the token is empty",
        ),
        (
            with("addresses", json!(SECRET)),
            "is a string instead of a list of strings",
        ),
        (
            with("addresses", json!(["a", [SECRET]])),
            "other values instead of a list of strings",
        ),
    ] {
        let told = refusal(&text);
        assert!(told.contains(expected), "{expected:?}: {told}");
    }
}

proptest! {
    #[test]
    fn decoding_never_panics(text in any::<String>(), bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
        for text in [text, STANDARD.encode(&bytes)] {
            let _ = JoinToken::decode(&text);
        }
    }

    /// Corrupts one byte of a token. If decoding then fails, the error must not show the secret.
    #[test]
    fn errors_for_corrupt_tokens_leak_no_secret(position in any::<prop::sample::Index>(), byte in any::<u8>()) {
        let mut damaged = good().to_string().into_bytes();
        let position = position.index(damaged.len());
        damaged[position] = byte;
        let text = STANDARD.encode(damaged);
        if JoinToken::decode(&text).is_err() {
            refusal(&text);
        }
    }

    #[test]
    fn tokens_round_trip(name in "[a-z0-9-]{1,48}", addresses in proptest::collection::vec(".{1,30}", 1..5)) {
        let mut token = good();
        token["server_name"] = json!(name);
        token["addresses"] = json!(addresses);
        let read = JoinToken::decode(&encoded(&token)).expect("a token");
        prop_assert_eq!((read.server_name, read.addresses), (name, addresses));
    }
}
