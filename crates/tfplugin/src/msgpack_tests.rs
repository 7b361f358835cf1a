//! Tests the MessagePack codec with fixed bytes, against `rmpv`, and with random input.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

fn object_type() -> Type {
    Type::object([("a", Type::String), ("n", Type::Number)])
}

/// Encodes with `rmpv`, an independent implementation.
fn by_another_encoder(value: &rmpv::Value) -> Vec<u8> {
    let mut bytes = Vec::new();
    rmpv::encode::write_value(&mut bytes, value).expect("memory is writable");
    bytes
}

#[test]
fn decodes_the_output_of_rmpv() {
    let long = "x".repeat(70_000);
    let rows = [
        (rmpv::Value::from(7), Type::Number, Value::from(7i64)),
        (rmpv::Value::from(-7), Type::Number, Value::from(-7i64)),
        (
            rmpv::Value::from(u64::MAX),
            Type::Number,
            Value::from(u64::MAX),
        ),
        (
            rmpv::Value::from(i64::MIN),
            Type::Number,
            Value::from(i64::MIN),
        ),
        (
            rmpv::Value::from(0.5),
            Type::Number,
            Value::Number(Number::parse("0.5").expect("a number")),
        ),
        (
            rmpv::Value::from("0.1"),
            Type::Number,
            Value::Number(Number::parse("0.1").expect("a number")),
        ),
        (
            rmpv::Value::from(long.as_str()),
            Type::String,
            Value::from(long.as_str()),
        ),
        (
            rmpv::Value::from("e\u{301}"),
            Type::String,
            Value::from("\u{e9}"),
        ),
        (rmpv::Value::Nil, object_type(), Value::Null),
        // Any extension type means unknown: plain (0), refined (12), or a future one.
        (rmpv::Value::Ext(0, vec![0]), Type::Bool, Value::Unknown),
        (
            rmpv::Value::Ext(12, vec![0x81, 1, 0xc2]),
            Type::String,
            Value::Unknown,
        ),
        (
            rmpv::Value::Ext(13, vec![0; 300]),
            Type::String,
            Value::Unknown,
        ),
        (
            rmpv::Value::Ext(99, vec![0; 70_000]),
            Type::String,
            Value::Unknown,
        ),
    ];
    for (sent, of, expected) in rows {
        assert_eq!(
            decode(&by_another_encoder(&sent), &of),
            Ok(expected),
            "{sent}"
        );
    }
}

#[test]
fn dynamic_values_are_pairs() {
    let pair = vec![
        rmpv::Value::Binary(br#"["list","number"]"#.to_vec()),
        rmpv::Value::Array(vec![1.into()]),
    ];
    let bytes = by_another_encoder(&rmpv::Value::Array(pair));
    let value = decode(&bytes, &Type::Dynamic).expect("a value");
    let expected = Value::Dynamic(
        Box::new(Type::list(Type::Number)),
        Box::new(vec![Value::from(1i64)].into()),
    );
    assert_eq!(value, expected);
    assert_eq!(
        decode(&encode(&value, &Type::Dynamic), &Type::Dynamic),
        Ok(expected)
    );
}

#[test]
fn invalid_input_gives_a_specific_error() {
    let missing = by_another_encoder(&rmpv::Value::Map(vec![("a".into(), "x".into())]));
    let foreign = by_another_encoder(&rmpv::Value::Map(vec![("z".into(), "x".into())]));
    let wrong = by_another_encoder(&rmpv::Value::Map(vec![("n".into(), true.into())]));
    for (bytes, of, expected) in [
        (
            missing,
            object_type(),
            "expected an object with 2 attributes, found 1",
        ),
        (foreign, object_type(), "`z`: there is no such attribute"),
        (wrong, object_type(), "`n`: expected a number, found a bool"),
        (vec![0xc1], Type::Bool, "invalid MessagePack marker"),
        (vec![], Type::Bool, "end of input"),
        (vec![0xc3, 0xc3], Type::Bool, "after the value"),
        (vec![0xa1, 0xff], Type::String, "not valid UTF-8"),
        (
            vec![0xcb, 0x7f, 0xf0, 0, 0, 0, 0, 0, 0],
            Type::Number,
            "infinite",
        ),
        // These headers declare a length of four billion, but no data follows.
        (
            vec![0xdd, 0xff, 0xff, 0xff, 0xff],
            Type::list(Type::Bool),
            "end of input",
        ),
        (
            vec![0xdf, 0xff, 0xff, 0xff, 0xff],
            Type::map(Type::Bool),
            "end of input",
        ),
        (
            vec![0xc9, 0xff, 0xff, 0xff, 0xff, 0],
            Type::Bool,
            "end of input",
        ),
    ] {
        let error = decode(&bytes, &of).expect_err("an error").to_string();
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

#[test]
fn rejects_too_deep_nesting() {
    // A dynamic value can contain another dynamic value, so the input controls the depth.
    let level = [&[0x92, 0xc4, 18][..], br#"["list","dynamic"]"#, &[0x91]].concat();
    let bytes = level.repeat(10_000);
    assert!(
        decode(&bytes, &Type::Dynamic).is_err_and(|error| error.problem.contains("deeper than"))
    );
}

#[test]
fn rejects_too_many_values() {
    let mut bytes = vec![0xdd, 0xff, 0xff, 0xff, 0xff];
    bytes.resize(2 << 20, 0xc0);
    let error = decode(&bytes, &Type::list(Type::Bool)).expect_err("an error");
    assert_eq!(error.problem, "the value holds more than 1048576 values");
}

/// Generates a type and a matching value.
fn typed_value() -> impl Strategy<Value = (Type, Value)> {
    let leaf = prop_oneof![
        any::<bool>().prop_map(|truth| (Type::Bool, Value::Bool(truth))),
        any::<i64>().prop_map(|number| (Type::Number, Value::from(number))),
        any::<u64>().prop_map(|number| (Type::Number, Value::from(number))),
        "-?[0-9]{1,30}(\\.[0-9]{1,30})?(e-?[0-9]{1,3})?".prop_map(|text| (
            Type::Number,
            Value::Number(Number::parse(&text).expect("a number"))
        )),
        ".{0,40}".prop_map(|text| (Type::String, Value::from(text))),
        Just((Type::String, Value::Null)),
        Just((Type::Number, Value::Unknown)),
    ];
    leaf.prop_recursive(4, 64, 20, |inner| {
        let members = prop::collection::btree_map("[a-z]{1,3}", inner.clone(), 0..20);
        prop_oneof![
            (inner.clone(), 0usize..20)
                .prop_map(|((of, value), count)| (Type::list(of), vec![value; count].into())),
            (inner.clone(), 0usize..3)
                .prop_map(|((of, value), count)| (Type::set(of), Value::Set(vec![value; count]))),
            (inner.clone(), prop::collection::btree_set(".{0,5}", 0..20)).prop_map(
                |((of, value), keys)| {
                    let members = keys
                        .into_iter()
                        .map(|key| (normalise(key), value.clone()))
                        .collect();
                    (Type::map(of), Value::Map(members))
                }
            ),
            members.prop_map(|members| {
                let types = members
                    .iter()
                    .map(|(name, (of, _))| (name.clone(), of.clone()))
                    .collect();
                let values: BTreeMap<_, _> = members
                    .into_iter()
                    .map(|(name, (_, value))| (name, value))
                    .collect();
                (Type::Object(types), Value::Object(values))
            }),
            inner.prop_map(|(of, value)| (
                Type::Dynamic,
                Value::Dynamic(Box::new(of), Box::new(value))
            )),
        ]
    })
}

proptest! {
    #[test]
    fn values_round_trip((of, value) in typed_value()) {
        let bytes = encode(&value, &of);
        prop_assert_eq!(decode(&bytes, &of), Ok(value));
        // `rmpv` must accept the encoding and consume all of it.
        let mut rest = &bytes[..];
        rmpv::decode::read_value(&mut rest).expect("well-formed");
        prop_assert!(rest.is_empty());
    }

    #[test]
    fn known_values_read_back_from_json((of, value) in typed_value()) {
        if let Some(json) = value.to_json() {
            prop_assert_eq!(Value::from_json(&json, &of), Ok(value));
        }
    }

    #[test]
    fn truncated_values_are_errors((of, value) in typed_value(), cut in any::<prop::sample::Index>()) {
        let bytes = encode(&value, &of);
        prop_assert!(decode(&bytes[..cut.index(bytes.len())], &of).is_err());
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200), (of, value) in typed_value(), at in any::<prop::sample::Index>()) {
        let _ = decode(&bytes, &of);
        let _ = crate::json::decode(&bytes, &of);
        // Corrupting one byte of a valid value reaches more of the decoder than random bytes do.
        let mut damaged = encode(&value, &of);
        let position = at.index(damaged.len());
        damaged[position] = bytes.first().copied().unwrap_or(0xc1);
        let _ = decode(&damaged, &of);
    }
}
