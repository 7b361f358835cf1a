//! The generated protobuf messages, and conversions between them and this crate's types. Only the server and the test
//! client use them.

pub(crate) mod diagnostic;
pub(crate) mod dynamic;
pub(crate) mod ephemeral;
pub(crate) mod function;
pub(crate) mod resource;
pub(crate) mod schema;

#[allow(
    dead_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    clippy::allow_attributes_without_reason,
    reason = "generated code, and the part of the protocol that is not served yet"
)]
pub(crate) mod tfplugin6 {
    tonic::include_proto!("tfplugin6");
}

#[allow(
    dead_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    clippy::allow_attributes_without_reason,
    reason = "generated code"
)]
pub(crate) mod go_plugin {
    tonic::include_proto!("plugin");
}
