//! The trait that data sources implement.

use async_trait::async_trait;

use crate::{Call, Diagnostics, Schema, Value};

/// A data source type.
#[async_trait]
pub trait DataSource: Send + Sync + 'static {
    /// Returns the schema: the arguments and the computed results.
    fn schema(&self) -> Schema;

    /// Validates a configuration beyond its types. Values may be unknown, and the provider may not be configured yet.
    fn validate(&self, _config: &Value, _diagnostics: &mut Diagnostics) {}

    /// Reads the data for a fully known configuration. May run during a plan, so it must have no side effects.
    async fn read(&self, config: Value, call: &Call) -> (Value, Diagnostics);
}
