//! The trait that a provider implements.

use std::sync::Arc;

use async_trait::async_trait;

use crate::{Call, DataSource, Diagnostics, EphemeralResource, Function, Resource, Schema, Value};

/// A provider: its configuration and the types that it offers.
///
/// This crate passes no data from the provider to its resources. Share settings with them through an `Arc`.
#[async_trait]
pub trait Provider: Send + Sync + 'static {
    /// Returns the schema of the provider block.
    fn schema(&self) -> Schema;

    /// Validates the provider block beyond its types. Values may be unknown.
    fn validate(&self, _config: &Value, _diagnostics: &mut Diagnostics) {}

    /// Checks the configuration of a resource of any type, after the resource's own validation.
    fn validate_resource(&self, _type_name: &str, _config: &Value, _diagnostics: &mut Diagnostics) {
    }

    /// Configures the provider. Values may be unknown during a plan, and `tofu validate` never calls this method. An
    /// error here aborts the whole command, so report an unreachable server at first use instead.
    async fn configure(&self, config: Value, call: &Call) -> Diagnostics;

    /// Returns the resource types, by full name such as `toy_box`.
    fn resources(&self) -> Vec<(&'static str, Arc<dyn Resource>)>;

    /// Returns the data source types, by full name.
    fn data_sources(&self) -> Vec<(&'static str, Arc<dyn DataSource>)> {
        Vec::new()
    }

    /// Returns the ephemeral resource types, by full name.
    fn ephemeral_resources(&self) -> Vec<(&'static str, Arc<dyn EphemeralResource>)> {
        Vec::new()
    }

    /// Returns the functions, by name without the provider prefix.
    fn functions(&self) -> Vec<(&'static str, Arc<dyn Function>)> {
        Vec::new()
    }
}
