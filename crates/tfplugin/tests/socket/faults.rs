//! Sends malformed requests. The provider must return an error, and must never panic, hang or write to standard output.

use tfplugin::testing::{Host, codec, field};
use tfplugin::{Type, Value};

use super::{Toy, a_box, apply, launch, nothing, propose};

/// A request's resource type name: its protobuf field number and its value, such as `(1, "toy_box")`.
type Name = Option<(u8, &'static str)>;

/// Every RPC that carries values, with its type name and the field numbers of its values.
const VALUES: &[(&str, Name, &[u8])] = &[
    ("ValidateProviderConfig", None, &[1]),
    ("ConfigureProvider", None, &[2]),
    ("ValidateResourceConfig", Some((1, "toy_box")), &[2]),
    ("ReadResource", Some((1, "toy_box")), &[2]),
    ("PlanResourceChange", Some((1, "toy_box")), &[2, 3, 4]),
    ("ApplyResourceChange", Some((1, "toy_box")), &[2, 3, 4]),
    ("ValidateDataResourceConfig", Some((1, "toy_count")), &[2]),
    ("ReadDataSource", Some((1, "toy_count")), &[2]),
    (
        "ValidateEphemeralResourceConfig",
        Some((1, "toy_key")),
        &[2],
    ),
    ("OpenEphemeralResource", Some((1, "toy_key")), &[2]),
    // The next three RPCs take a `RawState`. Its `json` is field 1 like `DynamicValue.msgpack`, so the same bytes work.
    ("UpgradeResourceState", Some((1, "toy_box")), &[3]),
    ("UpgradeResourceIdentity", Some((1, "toy_box")), &[3]),
    ("MoveResourceState", Some((5, "toy_box")), &[4]),
    ("CallFunction", Some((1, "label")), &[2]),
];

/// RPCs that are tested only with malformed messages, not with malformed values.
const OTHERS: &[&str] = &[
    "ImportResourceState",
    "RenewEphemeralResource",
    "CloseEphemeralResource",
];

async fn assert_still_works(toy: &Toy) {
    let made = apply(&toy.client(), a_box("after"), &nothing()).await;
    assert!(!made.diagnostics.has_errors(), "{:?}", made.diagnostics);
}

/// Checks that the provider still works and then shuts down cleanly.
async fn assert_works_and_exits(toy: Toy) {
    assert_still_works(&toy).await;
    let ended = toy.host.shutdown().await.expect("the process exits");
    assert_eq!(ended.status.code(), Some(0));
    assert!(!ended.errors.contains("panicked"), "{}", ended.errors);
    assert_eq!(ended.output, "");
}

/// Sends `bytes` as the value in field `place`, and asserts that the response reports a decoding error. `encoding` is 1
/// for MessagePack and 2 for JSON.
async fn assert_decode_error(
    toy: &Toy,
    call: &str,
    kind: Name,
    place: u8,
    encoding: u8,
    bytes: &[u8],
) {
    let mut request = kind
        .map(|(at, name)| field(at, name.as_bytes()))
        .unwrap_or_default();
    if call == "MoveResourceState" {
        // The toy provider decodes the state only if the resource is moved from the type `toy_crate`.
        request.extend(field(1, b"example/toy"));
        request.extend(field(2, b"toy_crate"));
    }
    request.extend(field(place, &field(encoding, bytes)));
    let answer = toy.client().call_raw(call, request).await;
    let answer = String::from_utf8_lossy(&answer.expect("a response")).into_owned();
    let told = [
        "cannot be read",
        "is not JSON",
        "decoding",
        "takes",
        "understood",
    ];
    assert!(
        told.iter().any(|text| answer.contains(text)),
        "{call} {place} {bytes:?}: {answer}"
    );
}

/// Returns the process's peak resident memory in MiB.
fn peak_memory_mib(host: &Host) -> usize {
    let status = std::fs::read_to_string(format!("/proc/{}/status", host.id()));
    let status = status.expect("a running process");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let digits = peak.expect("a peak").trim_end_matches(" kB").trim();
    digits.parse::<usize>().expect("a number") >> 10
}

#[tokio::test]
async fn a_damaged_message_fails_its_call_only() {
    let toy = Toy::start().await;
    let names = VALUES.iter().map(|(name, _, _)| name).chain(OTHERS);
    for name in names {
        for damaged in [vec![0xff; 5], vec![0x0a, 0x7f, b'x'], vec![0x0b]] {
            let answer = toy.client().call_raw(name, damaged.clone()).await;
            assert!(answer.is_err(), "{name} {damaged:?}");
        }
    }
    assert_works_and_exits(toy).await;
}

#[tokio::test]
async fn a_damaged_value_is_an_error_in_the_answer() {
    let toy = Toy::start().await;
    let damaged: [&[u8]; 6] = [
        &[0x81],
        &[0xde, 0xff, 0xff],
        &[0xdf, 0xff, 0xff, 0xff, 0xff],
        &[0xdb, 0xff, 0xff, 0xff, 0xff, b'x'],
        &[0xc1],
        &[0x81, 0xa4, b'n', b'a'],
    ];
    for (call, kind, places) in VALUES {
        for place in *places {
            for bytes in damaged {
                assert_decode_error(&toy, call, *kind, *place, 1, bytes).await;
            }
        }
    }
    assert_works_and_exits(toy).await;
}

#[tokio::test]
async fn a_value_of_another_type_is_an_error_in_the_answer() {
    let toy = Toy::start().await;
    let foreign = encode_untyped(&Value::object([("z", Value::Null)]));
    let others = [
        encode_untyped(&true.into()),
        encode_untyped(&vec![].into()),
        foreign,
    ];
    for (call, kind, places) in VALUES {
        for place in *places {
            // These calls take a JSON state and ignore extra attributes. Send JSON that is not an object.
            if call.starts_with("Upgrade") || call.starts_with("Move") {
                assert_decode_error(&toy, call, *kind, *place, 1, b"true").await;
                assert_decode_error(&toy, call, *kind, *place, 1, b"[]").await;
                continue;
            }
            for bytes in &others {
                assert_decode_error(&toy, call, *kind, *place, 1, bytes).await;
            }
            assert_decode_error(&toy, call, *kind, *place, 2, b"[7]").await;
        }
    }
    // Send an otherwise valid box in which one nested attribute has the wrong type.
    let of = toy
        .client()
        .resource_type("toy_box")
        .expect("a type")
        .clone();
    let mut wrong = a_box("a").conform(&of).expect("a box");
    wrong.set_attr(
        "size",
        Value::object([("width", "wide".into()), ("height", Value::Null)]),
    );
    let bytes = codec::encode_msgpack(&wrong, &of);
    for place in [2, 3, 4] {
        let kind = Some((1, "toy_box"));
        assert_decode_error(&toy, "PlanResourceChange", kind, place, 1, &bytes).await;
    }
    assert_works_and_exits(toy).await;
}

/// Encodes a value without checking it against a schema.
fn encode_untyped(value: &Value) -> Vec<u8> {
    codec::encode_msgpack(value, &Type::Dynamic)
}

#[tokio::test]
async fn a_value_truncated_at_any_byte_is_an_error() {
    let toy = Toy::start().await;
    let of = toy
        .client()
        .resource_type("toy_box")
        .expect("a type")
        .clone();
    let mut whole = a_box("a");
    whole.set_attr("weight", 300i64);
    whole.set_attr("stickers", vec!["x".into(), Value::Unknown]);
    let bytes = codec::encode_msgpack(&whole.conform(&of).expect("a box"), &of);
    for end in 1..bytes.len() {
        for call in ["ValidateResourceConfig", "PlanResourceChange"] {
            assert_decode_error(&toy, call, Some((1, "toy_box")), 2, 1, &bytes[..end]).await;
        }
    }
    assert_works_and_exits(toy).await;
}

#[tokio::test]
async fn unsupported_rpcs_return_unimplemented() {
    let toy = Toy::start().await;
    for call in [
        "PlanAction",
        "GenerateResourceConfig",
        "LockState",
        "ValidateListResourceConfig",
    ] {
        let error = toy.client().call_raw(call, Vec::new()).await;
        let error = format!("{:?}", error.expect_err("an unimplemented RPC"));
        assert!(error.contains("Unimplemented"), "{call}: {error}");
    }
}

#[tokio::test]
async fn accepts_a_200_mib_value_and_rejects_a_257_mib_message() {
    let toy = Toy::start().await;
    let mut large = a_box("large");
    large.set_attr("note", "x".repeat(200 << 20));
    let said = toy.client().validate("toy_box", large).await;
    assert!(said.expect("a response").is_empty());
    let request = field(2, &vec![b'x'; 257 << 20]);
    let refused = toy
        .client()
        .call_raw("ValidateResourceConfig", request)
        .await;
    assert!(refused.is_err());
    // The provider holds the 200 MiB value about three times: as HTTP/2 frames, as a message, and decoded.
    assert!(
        peak_memory_mib(&toy.host) < 900,
        "{} MiB",
        peak_memory_mib(&toy.host)
    );
    assert_works_and_exits(toy).await;
}

/// A null takes one byte in the request but 32 in memory, so decoding this list would need over 6 GiB.
#[tokio::test]
async fn a_value_of_200_million_values_is_refused() {
    let toy = Toy::start().await;
    let description = br#"["list","bool"]"#;
    let mut content = vec![0x92, 0xc4, description.len() as u8];
    content.extend(description);
    content.extend([0xdd, 0x0c, 0x80, 0, 0]);
    content.resize(content.len() + (200 << 20), 0xc0);
    let mut bytes = vec![0x81, 0xa7];
    bytes.extend(b"content");
    bytes.append(&mut content);
    let kind = Some((1, "toy_box"));
    assert_decode_error(&toy, "ValidateResourceConfig", kind, 2, 1, &bytes).await;
    assert!(
        peak_memory_mib(&toy.host) < 900,
        "{} MiB",
        peak_memory_mib(&toy.host)
    );
    assert_works_and_exits(toy).await;
}

#[tokio::test]
async fn an_unconfigured_provider_can_only_validate_and_plan() {
    let host = launch().start().await.expect("a running provider");
    let (client, folder) = (host.client(), tempfile::tempdir().expect("a folder"));
    let toy = Toy { host, folder };
    assert!(
        client
            .validate("toy_box", a_box("a"))
            .await
            .expect("a response")
            .is_empty()
    );
    let made = apply(&client, a_box("a"), &nothing()).await;
    assert!(made.diagnostics.has_errors() && made.state.is_null());
    let state = propose(&a_box("a"), &Value::Null);
    let read = client
        .read("toy_box", state.clone(), Vec::new())
        .await
        .expect("a response");
    assert!(
        read.diagnostics.has_errors() && !read.state.is_null(),
        "a failed read must keep the state"
    );
    let (_, said) = client
        .read_data("toy_count", Value::object([]))
        .await
        .expect("a response");
    assert!(said.has_errors());
    let opened = client
        .open("toy_key", Value::object([]))
        .await
        .expect("a response");
    assert!(opened.3.has_errors());
    drop(toy);
}

#[tokio::test]
async fn a_second_configuration_replaces_the_first() {
    let toy = Toy::start().await;
    let other = tempfile::tempdir().expect("a folder");
    let config = Value::object([("folder", other.path().to_str().into())]);
    assert!(
        toy.client()
            .configure(config)
            .await
            .expect("a response")
            .is_empty()
    );
    assert_still_works(&toy).await;
    assert!(other.path().join("after").exists() && !toy.has_box("after"));
}
