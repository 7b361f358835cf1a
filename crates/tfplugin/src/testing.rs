//! Tests a provider without OpenTofu. Requires the `testing` feature. Use [`plan`] to unit-test one resource in
//! process. Use [`Host::start`] to start the provider's binary as OpenTofu does and call it over its socket.

mod client;
pub mod codec;
mod conformance;
mod from_wire;
mod identity;
mod modern;
mod process;
mod proposed;
mod raw;

pub use client::{Client, ClientError};
pub use conformance::{Conformance, Failure, Finding, Report, Rule, Tally, Walk};
pub use identity::HostIdentity;
pub use process::{Ended, Host, HostError, Launch};
pub use proposed::proposed_new_state;
pub use raw::{RawBytes, field};

pub use crate::apply::ApplyRequest;
pub use crate::planning::{PlanRequest, Planned};

use crate::{Diagnostic, Diagnostics, Provider, Resource, Value, planning, validate};

/// Plans a change without starting a provider process. Computes the proposed new state as OpenTofu does, then applies
/// the schema's rules and [`Resource::plan`].
///
/// `prior` is null for a create, and `config` is null for a destroy. Omitted attributes become null. Fails if `prior`
/// or `config` doesn't match the schema.
pub fn plan(
    resource: &dyn Resource,
    config: Value,
    prior: Value,
    private: Vec<u8>,
) -> Result<Planned, crate::ConformError> {
    let schema = resource.schema();
    let of = schema.object_type();
    let (config, prior) = (config.conform(&of)?, prior.conform(&of)?);
    let proposed = proposed_new_state(&schema, &prior, &config);
    Ok(planning::plan(
        resource,
        &schema,
        PlanRequest {
            config,
            prior,
            proposed,
            private,
        },
    ))
}

/// Runs the schema's validators and then the resource's `validate`. Fails if `config` doesn't match the schema.
pub fn validate(
    resource: &dyn Resource,
    config: Value,
) -> Result<Diagnostics, crate::ConformError> {
    let schema = resource.schema();
    let config = config.conform(&schema.object_type())?;
    let mut diagnostics = validate::validate(&schema, &config);
    resource.validate(&config, &mut diagnostics);
    Ok(diagnostics)
}

/// Checks every schema that a provider registers. Returns each problem with the name of the affected type.
pub fn check(provider: &dyn Provider) -> Vec<(String, Diagnostic)> {
    let own = ("the provider".to_owned(), provider.schema());
    let resources = provider
        .resources()
        .into_iter()
        .map(|(name, kind)| (name.to_owned(), kind.schema()));
    let data_sources = provider
        .data_sources()
        .into_iter()
        .map(|(name, kind)| (name.to_owned(), kind.schema()));
    let ephemeral = provider
        .ephemeral_resources()
        .into_iter()
        .map(|(name, kind)| (name.to_owned(), kind.schema()));
    // Only managed resources may have write-only attributes.
    let others = std::iter::once(own).chain(data_sources).chain(ephemeral);
    let others = others.map(|(name, schema)| {
        let mut faults = schema.check();
        if holds_write_only(&schema.attributes) {
            faults.push(Diagnostic::error(
                "Only resources may have write-only attributes",
            ));
        }
        (name, faults)
    });
    let identities = provider.resources().into_iter().filter_map(|(name, kind)| {
        let identity = kind.identity()?;
        Some((format!("the identity of {name}"), identity.check()))
    });
    let functions = provider.functions().into_iter();
    let functions =
        functions.map(|(name, function)| (name.to_owned(), function.signature().check()));
    resources
        .map(|(name, schema)| (name, schema.check()))
        .chain(others)
        .chain(identities)
        .chain(functions)
        .flat_map(|(name, faults)| faults.into_iter().map(move |fault| (name.clone(), fault)))
        .collect()
}

fn holds_write_only(attributes: &[crate::Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        let nested = attribute.nested_attributes();
        attribute.write_only || nested.is_some_and(|(_, nested)| holds_write_only(nested))
    })
}
