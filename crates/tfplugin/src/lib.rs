//! A library for writing OpenTofu providers in Rust, using plugin protocol 6.
//!
//! Implement [`Provider`], plus [`Resource`], [`DataSource`], [`EphemeralResource`] or [`Function`] for each type that
//! the provider offers. Then call [`serve`] from `main`. In this crate, "host" means the OpenTofu or Terraform process
//! that starts the provider.
//!
//! # The smallest provider
//!
//! This complete provider stores greetings in files. It needs only this crate and `async-trait`, because [`serve`]
//! starts the runtime.
//!
//! ```no_run
//! use std::io::ErrorKind;
//! use std::sync::Arc;
//!
//! use async_trait::async_trait;
//! use tfplugin::{
//!     Applied, Attribute, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, Provider, ReadRequest, ReadState,
//!     Resource, Schema, UpdateRequest, Value,
//! };
//!
//! struct Hello;
//!
//! #[async_trait]
//! impl Provider for Hello {
//!     fn schema(&self) -> Schema {
//!         Schema::new(0, "Keeps greetings.")
//!     }
//!     async fn configure(&self, _config: Value, _call: &Call) -> Diagnostics {
//!         Diagnostics::new()
//!     }
//!     fn resources(&self) -> Vec<(&'static str, Arc<dyn Resource>)> {
//!         vec![("hello_greeting", Arc::new(Greeting))]
//!     }
//! }
//!
//! struct Greeting;
//!
//! /// Writes the file for a create or update. A failure returns the prior state, which is null for a create.
//! fn write(planned: Value, prior: Value) -> Applied {
//!     let path = planned.attr("path").as_str().unwrap_or_default();
//!     match std::fs::write(path, planned.attr("text").as_str().unwrap_or_default()) {
//!         Ok(()) => Applied::new(planned),
//!         Err(error) => {
//!             let told = Diagnostic::error("The greeting could not be written").detail(error.to_string());
//!             Applied::failed(prior, told.at("path"))
//!         }
//!     }
//! }
//!
//! #[async_trait]
//! impl Resource for Greeting {
//!     fn schema(&self) -> Schema {
//!         Schema::new(0, "A greeting in a file.").attributes([
//!             // The host replaces the object when this changes, so `update` never sees two paths.
//!             Attribute::string("path").required().replace().describe("The file."),
//!             Attribute::string("text").optional_computed().default("Hello!").describe("What it says."),
//!         ])
//!     }
//!     async fn create(&self, request: CreateRequest, _call: &Call) -> Applied {
//!         write(request.planned, Value::Null)
//!     }
//!     async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
//!         let ReadRequest { current: mut state, private } = request;
//!         let mut diagnostics = Diagnostics::new();
//!         match std::fs::read_to_string(state.attr("path").as_str().unwrap_or_default()) {
//!             Ok(text) => state.set_attr("text", text),
//!             // A null state means that the object is gone, so the host plans to create it again.
//!             Err(error) if error.kind() == ErrorKind::NotFound => state = Value::Null,
//!             // An unreadable file still exists. After an error, the host keeps the stored state.
//!             Err(error) => diagnostics.push(Diagnostic::error("The greeting is unreadable").detail(error.to_string())),
//!         }
//!         ReadState { state, private, diagnostics }
//!     }
//!     async fn update(&self, request: UpdateRequest, _call: &Call) -> Applied {
//!         write(request.planned, request.prior)
//!     }
//!     async fn delete(&self, request: DeleteRequest, _call: &Call) -> Applied {
//!         match std::fs::remove_file(request.prior.attr("path").as_str().unwrap_or_default()) {
//!             Err(error) if error.kind() != ErrorKind::NotFound => {
//!                 let told = Diagnostic::error("The greeting could not be removed").detail(error.to_string());
//!                 Applied::failed(request.prior, told)
//!             }
//!             _ => Applied::new(Value::Null),
//!         }
//!     }
//! }
//!
//! fn main() -> std::process::ExitCode {
//!     tfplugin::serve(Hello)
//! }
//! ```
//!
//! The `tfplugin-toy` binary is a larger example that implements every trait.
//!
//! # Trying it
//!
//! Name the program `terraform-provider-hello`. Save the block below in the file that `TF_CLI_CONFIG_FILE` names.
//! OpenTofu then needs no `tofu init`.
//!
//! ```hcl
//! provider_installation {
//!   dev_overrides {
//!     "example/hello" = "/the/folder/of/the/program"
//!   }
//!   direct {}
//! }
//! ```
//!
//! [`serve_with`] lets the provider run under a debugger. The `testing` feature starts and calls a provider without
//! OpenTofu. Its `testing::Conformance` runs generated cases against every registered type and reports each protocol
//! rule that the provider breaks.
//!
//! # Concepts
//!
//! - **Schemas.** [`Schema`] and [`Attribute`] describe a configuration. The wire schema, validation, plan rules and
//!   documentation are derived from them. Call `Schema::check` on every schema in a test.
//! - **Values.** A [`Value`] is null, unknown or known. A [`Number`] is exact, as in OpenTofu. Values aren't mapped to
//!   structs, because a provider must distinguish null, unknown and known, and a struct hides that.
//! - **Plans.** The schema's rules run first. They apply defaults, keep the prior spelling of equivalent values, mark
//!   computed values unknown, and detect replacements. Then [`Resource::plan`] may change the [`Plan`].
//! - **Cancellation.** `create`, `read`, `update` and `delete` get a [`Call`], which signals cancellation. They run in
//!   their own tasks and are never dropped, so they choose where it is safe to stop.
//! - **Identities.** [`Resource::identity`] gives an object a permanent identity by which it can be imported.
//!   [`Resource::move_state`] converts the state of another resource type.
//! - **Secrets.** A write-only attribute appears in the configuration, but never in a plan or a state. To trigger an
//!   update when it changes, add an ordinary attribute such as `key_version`.
//! - **Diagnostics.** [`Diagnostics`] reports errors and warnings, each with the [`Path`] of the affected attribute.
//! - **Logs.** [`log`] writes lines that OpenTofu shows under `TF_LOG`. A provider must never print.
//!
//! # Rules for providers
//!
//! OpenTofu reports a provider that breaks its rules as buggy. This crate enforces most rules, but these are the
//! author's job:
//!
//! - Known planned values must not change. `create` and `update` return the planned state with the unknown values
//!   filled in. If [`Resource::plan`] changes a value, it must mark the dependent values as unknown.
//! - Keep the user's spelling. If the remote API normalises a value, use [`Attribute::same_meaning`].
//! - `plan` runs twice and must return the same result, so it may depend only on its argument.
//! - Any value may be unknown in `validate`, in `plan` and in the provider's configuration.
//! - If a create fails halfway, return the partial state with the error. OpenTofu forgets an object whose state is null
//!   and never deletes it.
//!
//! # The modules that handle a call
//!
//! 1. `serve` starts the process, with `handshake`, `tls`, `socket` and `host`.
//! 2. `server` decodes, runs and encodes each call, with `wire`, `kinds`, `calls` and `panics`.
//! 3. `validate`, `planning`, `apply` and `upgrade` enforce OpenTofu's rules on the result.
//! 4. `provider`, `resource`, `data_source`, `ephemeral` and `function` define the traits that authors implement.
//!
//! Only `server` and `wire` use the protobuf messages. Nested blocks are deliberately unsupported. Lists, actions and
//! state stores are not implemented yet.

mod apply;
mod call;
mod calls;
mod conform;
mod data_source;
mod debug;
mod decode;
mod diagnostic;
mod ephemeral;
mod function;
mod handshake;
mod host;
mod identity;
mod json;
mod kinds;
pub mod log;
mod msgpack;
mod number;
mod order;
mod panics;
mod path;
mod plan;
mod plan_rules;
mod planning;
mod provider;
mod reattach;
mod redact;
mod resource;
mod schema;
mod schema_check;
mod serve;
mod server;
mod socket;
#[cfg(feature = "testing")]
pub mod testing;
mod timeouts;
mod tls;
mod types;
mod upgrade;
mod validate;
mod value;
mod wire;

pub use call::Call;
pub use conform::ConformError;
pub use data_source::DataSource;
pub use decode::DecodeError;
pub use diagnostic::{Diagnostic, Diagnostics, Severity};
pub use ephemeral::{EphemeralResource, Opened, Renewed};
pub use function::{Function, FunctionError, Parameter, Signature};
pub use identity::{IdentityAttribute, IdentitySchema};
pub use number::{Number, ParseNumberError};
pub use path::{Path, PathStep};
pub use plan::Plan;
pub use provider::Provider;
pub use resource::{
    Applied, CreateRequest, DeleteRequest, ImportRequest, Imported, MoveRequest, Moved,
    ReadRequest, ReadState, Resource, UpdateRequest,
};
pub use schema::{Attribute, Kind, Nesting, Replace, SameMeaning, Schema, Validator};
pub use serve::{ServeOptions, serve, serve_with};
pub use timeouts::{
    GoDuration, ParseDurationError, Timeouts, parse_duration, same_duration, timeouts_attribute,
    validate_duration,
};
pub use types::{ParseTypeError, Type};
pub use value::Value;
