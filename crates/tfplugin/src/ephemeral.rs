//! The trait for ephemeral resources: secrets and connections that are never stored in a plan or a state.

use async_trait::async_trait;
use jiff::Timestamp;

use crate::debug::debug_without_private;
use crate::{Call, Diagnostics, Schema, Value};

/// An ephemeral resource type.
///
/// OpenTofu opens it during plan and again during apply, renews it on request, and closes it after its last use.
/// OpenTofu keeps the private data only in memory.
#[async_trait]
pub trait EphemeralResource: Send + Sync + 'static {
    /// Returns the schema: the arguments and the computed results.
    fn schema(&self) -> Schema;

    /// Validates a configuration beyond its types. Values may be unknown, and the provider may not be configured yet.
    fn validate(&self, _config: &Value, _diagnostics: &mut Diagnostics) {}

    /// Opens the resource for a fully known configuration. Called during both plan and apply.
    async fn open(&self, config: Value, call: &Call) -> Opened;

    /// Extends the resource's lifetime. Called at the time given in [`Opened::renew_at`].
    async fn renew(&self, private: Vec<u8>, _call: &Call) -> Renewed {
        Renewed {
            private,
            renew_at: None,
            diagnostics: Diagnostics::new(),
        }
    }

    /// Closes the resource. Must succeed if the resource is already closed.
    async fn close(&self, _private: Vec<u8>, _call: &Call) -> Diagnostics {
        Diagnostics::new()
    }
}

/// The result of [`EphemeralResource::open`].
#[derive(Clone)]
pub struct Opened {
    /// The configuration with the computed attributes filled in. Must be fully known.
    pub result: Value,
    /// Private data that OpenTofu passes to `renew` and `close`.
    pub private: Vec<u8>,
    /// The time at which OpenTofu should call `renew`, if the resource expires.
    pub renew_at: Option<Timestamp>,
    /// Errors and warnings for the user.
    pub diagnostics: Diagnostics,
}

impl Opened {
    /// Creates a successful result without private data or renewal.
    pub fn new(result: Value) -> Opened {
        Opened {
            result,
            private: Vec::new(),
            renew_at: None,
            diagnostics: Diagnostics::new(),
        }
    }

    /// Creates a failed result. OpenTofu won't call `close`.
    pub fn failed(diagnostics: impl Into<Diagnostics>) -> Opened {
        Opened {
            diagnostics: diagnostics.into(),
            ..Opened::new(Value::Null)
        }
    }
}

/// The result of [`EphemeralResource::renew`].
#[derive(Clone)]
pub struct Renewed {
    /// Private data for the next `renew` and for `close`.
    pub private: Vec<u8>,
    /// The time at which OpenTofu should call `renew` again.
    pub renew_at: Option<Timestamp>,
    /// Errors and warnings for the user.
    pub diagnostics: Diagnostics,
}

debug_without_private! {
    Renewed { renew_at, diagnostics }
    // The `Debug` output omits `result`, which usually holds a secret.
    Opened { renew_at, diagnostics }
}
