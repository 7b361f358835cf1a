//! Exposes the encoders and decoders to the fuzzer and to tests of single messages. Providers don't need them.

use crate::decode::DecodeError;
use crate::wire::diagnostic;
use crate::{Diagnostic, Path, Resource, Schema, Type, Value, json, msgpack, upgrade};

/// Decodes a MessagePack value of this type.
pub fn decode_msgpack(bytes: &[u8], of: &Type) -> Result<Value, DecodeError> {
    msgpack::decode(bytes, of)
}

/// Encodes a value as MessagePack. The value must conform to the type.
pub fn encode_msgpack(value: &Value, of: &Type) -> Vec<u8> {
    msgpack::encode(value, of)
}

/// Decodes a JSON value of this type.
pub fn decode_json(text: &[u8], of: &Type) -> Result<Value, DecodeError> {
    json::decode(text, of)
}

/// Decodes a stored state, and upgrades it if it has an older schema version.
pub fn upgrade(
    resource: &dyn Resource,
    schema: &Schema,
    version: i64,
    stored: &[u8],
) -> Result<Value, Diagnostic> {
    upgrade::upgrade(resource, schema, version, stored)
}

/// Encodes a path and decodes it again, as OpenTofu would receive it.
pub fn path_over_the_wire(path: &Path) -> Path {
    super::from_wire::path(diagnostic::path_to_wire(path))
}
