//! The properties that the fuzzer checks. A decoder's memory and time must be proportional to its input. An accepted
//! value must match its type and round-trip through MessagePack and JSON.

use std::time::{Duration, Instant};

use stats_alloc::Region;
use tfplugin::testing::codec;
use tfplugin::{GoDuration, Number, Path, PathStep, Type, Value, parse_duration};

use crate::MEMORY;
use crate::input::{Input, Target};
use crate::stored::{SHAPE, Thing, VERSION};

/// A decoder may allocate `BASE_MEMORY` bytes plus `MEMORY_PER_BYTE` for each input byte. The most expensive input is a
/// 9-byte float, which expands to 1074 decimal places.
const BASE_MEMORY: usize = 8 << 10;
const MEMORY_PER_BYTE: usize = 1 << 10;

/// The time limit for one input of at most 4 KiB, allowing for a busy machine and a debug build.
const LONGEST_TIME: Duration = Duration::from_secs(2);

/// The maximum nesting depth of an accepted value. Comparing, formatting and dropping a value recurse that deep.
const DEEPEST: usize = 100;

/// The result and the cost of one input.
pub(crate) struct Outcome {
    /// The error, or `None` when the bytes were accepted.
    pub(crate) refused: Option<String>,
    /// A fingerprint of the accepted value's structure, used to detect new shapes.
    pub(crate) shape: u64,
    /// The number of bytes that the decoder allocated.
    pub(crate) memory: usize,
    /// The time for decoding and all checks.
    pub(crate) time: Duration,
}

/// Decodes an input and checks all properties. The error describes the violated property.
pub(crate) fn check(input: &Input) -> Result<Outcome, String> {
    let begun = Instant::now();
    let measure = || {
        let memory = Region::new(MEMORY);
        (decode(input), memory.change().bytes_allocated)
    };
    let (decoded, mut memory) = measure();
    let given = input.bytes.len()
        + if input.target.takes_type() {
            size(&input.of)
        } else {
            0
        };
    let limit = BASE_MEMORY + given * MEMORY_PER_BYTE;
    if memory > limit {
        // The counter includes the threads of the test harness. A decoder allocates the same amount each time.
        memory = measure().1;
    }
    if memory > limit {
        return Err(format!("{memory} bytes of memory for {given} bytes"));
    }
    let (refused, shape) = match decoded {
        Ok(Decoded::Value(value, of)) => (None, check_accepted(input, &value, &of)?),
        Ok(Decoded::Type(of)) => {
            let again =
                Type::from_json(&of.to_json()).map_err(|_| "the type does not round-trip")?;
            same("the type", &again, &of)?;
            (None, size(&of) as u64)
        }
        Ok(Decoded::Duration(duration)) => {
            let again = parse_duration(&GoDuration(duration).to_string());
            same("the duration", &again, &Ok(duration))?;
            (None, u64::from(duration.as_nanos().max(1).ilog2()))
        }
        Err(error) => (Some(error), 0),
    };
    let time = begun.elapsed();
    if time > LONGEST_TIME {
        return Err(format!("the input took {time:?}"));
    }
    Ok(Outcome {
        refused,
        shape,
        memory,
        time,
    })
}

enum Decoded {
    Value(Value, Type),
    Type(Type),
    Duration(Duration),
}

fn decode(input: &Input) -> Result<Decoded, String> {
    let (bytes, of) = (&input.bytes, &input.of);
    let text = || std::str::from_utf8(bytes).map_err(|_| "no UTF-8".to_owned());
    let value = match input.target {
        Target::Msgpack => codec::decode_msgpack(bytes, of).map_err(|error| error.to_string())?,
        Target::Json => codec::decode_json(bytes, of).map_err(|error| error.to_string())?,
        Target::Stored => return state(VERSION, bytes),
        Target::Older => return state(VERSION - 1, bytes),
        Target::Type => {
            let json = serde_json::from_slice(bytes).map_err(|_| "no JSON")?;
            let of = Type::from_json(&json).map_err(|error| error.to_string())?;
            return Ok(Decoded::Type(of));
        }
        Target::Number => {
            let number = Number::parse(text()?).map_err(|error| error.to_string())?;
            return Ok(Decoded::Value(number.into(), Type::Number));
        }
        Target::Duration => {
            let duration = parse_duration(text()?).map_err(|error| error.to_string())?;
            return Ok(Decoded::Duration(duration));
        }
    };
    Ok(Decoded::Value(value, of.clone()))
}

fn state(version: i64, bytes: &[u8]) -> Result<Decoded, String> {
    let (schema, of) = &*SHAPE;
    let state = codec::upgrade(&Thing, schema, version, bytes).map_err(diagnostic_detail)?;
    Ok(Decoded::Value(state, of.clone()))
}

/// Returns a diagnostic's detail. Asserts that encoding and decoding leave its attribute path unchanged.
fn diagnostic_detail(diagnostic: tfplugin::Diagnostic) -> String {
    let path = diagnostic.path.unwrap_or_default();
    assert_eq!(codec::path_over_the_wire(&path), path);
    diagnostic.detail
}

/// Checks the properties of an accepted value, and returns its shape fingerprint.
fn check_accepted(input: &Input, value: &Value, of: &Type) -> Result<u64, String> {
    let conformed = value
        .clone()
        .conform(of)
        .map_err(|error| error.to_string())?;
    same("the conformed value", &conformed, value)?;

    let bytes = codec::encode_msgpack(value, of);
    let again = codec::decode_msgpack(&bytes, of).map_err(|error| error.to_string())?;
    same("the decoded value", &again, value)?;
    same(
        "the re-encoded value",
        &codec::encode_msgpack(&again, of),
        &bytes,
    )?;
    let mut rest = &bytes[..];
    rmpv::decode::read_value(&mut rest).map_err(|error| format!("malformed bytes: {error}"))?;
    same("the number of trailing bytes", &rest.len(), &0)?;

    let json = value.to_json();
    same(
        "whether the value converts to JSON",
        &json.is_some(),
        &value.is_wholly_known(),
    )?;
    if let Some(json) = json {
        let again = Value::from_json(&json, of).map_err(|error| error.to_string())?;
        same(
            "the value's shape after JSON",
            &shape(&again),
            &shape(value),
        )?;
        if whole_numbers(value) {
            same("the value in JSON", &again, value)?;
        }
    } else if input.target != Target::Msgpack {
        return Err("JSON has unknown values".to_owned());
    }
    if matches!(input.target, Target::Stored | Target::Older) && !value.attr("secret").is_null() {
        return Err("a write-only value was stored".to_owned());
    }
    if depth(value) > DEEPEST {
        return Err(format!("the value is nested {} levels deep", depth(value)));
    }
    if let Value::Number(number) = value {
        check_number(number)?;
    }
    Ok(outline(value, 0))
}

/// Checks that formatting and parsing leave a number unchanged, and that comparing it agrees with comparing `f64`s.
fn check_number(number: &Number) -> Result<(), String> {
    let again = Number::parse(&number.to_string()).map_err(|error| error.to_string())?;
    same(
        "the number's digits",
        &again.to_string(),
        &number.to_string(),
    )?;
    for other in ["0", "-1", "1e300", "0.1", "18446744073709551616"] {
        let other = Number::parse(other).map_err(|error| error.to_string())?;
        let (left, right) = (number.as_f64(), other.as_f64());
        if left != right {
            same(
                "the order",
                &Some(number.cmp(&other)),
                &left.partial_cmp(&right),
            )?;
        }
        same(
            "the reversed comparison",
            &other.cmp(number),
            &number.cmp(&other).reverse(),
        )?;
    }
    if let Some(whole) = number.as_i64() {
        same("the whole number", &Number::from(whole), number)?;
    }
    if let Some(whole) = number.as_u64() {
        same("the whole number", &Number::from(whole), number)?;
    }
    Ok(())
}

fn same<T: PartialEq + std::fmt::Debug>(what: &str, found: &T, expected: &T) -> Result<(), String> {
    if found == expected {
        return Ok(());
    }
    Err(format!("{what} is {found:?} and should be {expected:?}"))
}

/// Returns the size of a type: its nodes plus the length of its attribute names.
fn size(of: &Type) -> usize {
    match of {
        Type::Bool | Type::Number | Type::String | Type::Dynamic => 1,
        Type::List(element) | Type::Set(element) | Type::Map(element) => 1 + size(element),
        Type::Object(types) => {
            let members = types.iter().map(|(name, of)| 1 + name.len() + size(of));
            1 + members.sum::<usize>()
        }
        Type::Tuple(types) => 1 + types.iter().map(size).sum::<usize>(),
    }
}

/// Hashes a value's variants, lengths and nesting, but not the content of strings and numbers.
fn shape(value: &Value) -> u64 {
    let mix = |hash: u64, part: u64| (hash ^ part).wrapping_mul(0x100_0000_01b3).rotate_left(23);
    match value {
        Value::Null => 1,
        Value::Unknown => 2,
        Value::Bool(_) => 3,
        Value::Number(_) => 4,
        Value::String(_) => 5,
        // Combine the elements with addition, so that their order doesn't matter.
        Value::Set(elements) => {
            let parts = elements.iter().map(|element| mix(6, shape(element)));
            mix(6, parts.fold(0, u64::wrapping_add))
        }
        Value::List(elements) => elements.iter().map(shape).fold(7, mix),
        Value::Map(members) | Value::Object(members) => members.values().map(shape).fold(8, mix),
        Value::Dynamic(_, value) => mix(9, shape(value)),
    }
}

fn children(value: &Value) -> Vec<&Value> {
    match value {
        Value::Dynamic(_, value) => vec![value],
        _ => {
            let elements = value.as_list().unwrap_or_default().iter();
            let members = value.as_map().into_iter();
            elements
                .chain(members.flat_map(|members| members.values()))
                .collect()
        }
    }
}

fn depth(value: &Value) -> usize {
    1 + children(value)
        .into_iter()
        .map(depth)
        .max()
        .unwrap_or_default()
}

/// Returns a bit set of the `Value` variants that occur at each depth. It ignores lengths, because with them almost
/// every value would look new to the fuzzer.
fn outline(value: &Value, depth: u32) -> u64 {
    let kind = match value {
        Value::Null => 0,
        Value::Unknown => 1,
        Value::Bool(_) => 2,
        Value::Number(_) => 3,
        Value::String(_) => 4,
        Value::List(_) => 5,
        Value::Set(_) => 6,
        Value::Map(_) | Value::Object(_) => 7,
        Value::Dynamic(..) => 8,
    };
    let inner = children(value)
        .into_iter()
        .map(|value| outline(value, (depth + 1).min(5)));
    inner.fold(1 << (kind + depth * 9), |all, one| all | one)
}

/// Whether all numbers are 64-bit integers. The JSON writer may round other numbers.
fn whole_numbers(value: &Value) -> bool {
    match value {
        Value::Number(number) => number.as_i64().is_some() || number.as_u64().is_some(),
        _ => children(value).into_iter().all(whole_numbers),
    }
}

/// Tests unusual attribute paths, such as index `i64::MIN`, which the fuzzer never generates.
#[test]
fn a_path_survives_the_wire() {
    let steps = vec![
        PathStep::Attribute("a".to_owned()),
        PathStep::Key("\u{0}\u{1f600}".to_owned()),
        PathStep::Index(i64::MIN),
    ];
    let path = Path { steps };
    assert_eq!(codec::path_over_the_wire(&path), path);
}
