//! The registry of a provider's resource, data source and ephemeral resource types. Schemas are built lazily, because
//! OpenTofu starts several processes per command and may skip the schema call.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use crate::wire::dynamic;
use crate::wire::tfplugin6::DynamicValue;
use crate::{DataSource, Diagnostic, EphemeralResource, Provider, Resource, Schema, Type, Value};

/// A handler that has a schema.
pub(crate) trait HasSchema: Send + Sync + 'static {
    fn describe(&self) -> Schema;
}

impl HasSchema for dyn Provider {
    fn describe(&self) -> Schema {
        self.schema()
    }
}

impl HasSchema for dyn Resource {
    fn describe(&self) -> Schema {
        self.schema()
    }
}

impl HasSchema for dyn EphemeralResource {
    fn describe(&self) -> Schema {
        self.schema()
    }
}

impl HasSchema for dyn DataSource {
    fn describe(&self) -> Schema {
        self.schema()
    }
}

/// A registered type: its name, its handler and its cached schema.
pub(crate) struct Kind<T: HasSchema + ?Sized> {
    pub(crate) name: String,
    pub(crate) handler: Arc<T>,
    described: OnceLock<(Schema, Type)>,
}

impl<T: HasSchema + ?Sized> Kind<T> {
    pub(crate) fn new(name: impl Into<String>, handler: Arc<T>) -> Kind<T> {
        Kind {
            name: name.into(),
            handler,
            described: OnceLock::new(),
        }
    }

    pub(crate) fn schema(&self) -> &Schema {
        &self.described().0
    }

    /// Decodes a value with this type's schema. `what` names the value in errors, such as "a prior state".
    pub(crate) fn decode(
        &self,
        value: Option<&DynamicValue>,
        what: &str,
    ) -> Result<Value, Diagnostic> {
        dynamic::from_wire(value, &self.described().1).map_err(|error| {
            let summary = format!("OpenTofu sent {what} for the type {}, but the value cannot be read", self.name);
            let detail = format!("{error}. This is a protocol error between OpenTofu and the provider. Please report it.");
            Diagnostic::error(summary).detail(detail).at(error.path)
        })
    }

    /// Encodes a value that conforms to this type's schema.
    pub(crate) fn encode(&self, value: &Value) -> DynamicValue {
        dynamic::to_wire(value, &self.described().1)
    }

    fn described(&self) -> &(Schema, Type) {
        self.described.get_or_init(|| {
            let schema = self.handler.describe();
            let of = schema.object_type();
            (schema, of)
        })
    }
}

/// The registered types of one category, by name.
pub(crate) struct Kinds<T: HasSchema + ?Sized> {
    by_name: BTreeMap<&'static str, Arc<Kind<T>>>,
    /// The category's name in messages, such as "data source".
    noun: &'static str,
}

impl<T: HasSchema + ?Sized> Kinds<T> {
    pub(crate) fn new(noun: &'static str, registered: Vec<(&'static str, Arc<T>)>) -> Kinds<T> {
        let kinds = registered
            .into_iter()
            .map(|(name, handler)| (name, Arc::new(Kind::new(name, handler))));
        Kinds {
            by_name: kinds.collect(),
            noun,
        }
    }

    pub(crate) fn find(&self, name: &str) -> Result<Arc<Kind<T>>, Diagnostic> {
        self.by_name.get(name).cloned().ok_or_else(|| {
            Diagnostic::error(format!("The provider has no {} named {name}", self.noun))
                .detail("The configuration may need a newer version of the provider.")
        })
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<Kind<T>>> {
        self.by_name.values()
    }
}
