//! Resource identities: the attributes that permanently identify an object. Every response includes the identity,
//! derived from the state, because OpenTofu forgets the identity as soon as a response omits it. Changing a live
//! object's identity is an error.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::{Diagnostic, Resource, Type, Value, json};

/// The attributes that identify the objects of a resource type.
///
/// ```
/// use tfplugin::{IdentitySchema, Type};
/// let identity = IdentitySchema::new(0)
///     .required("name", Type::String, "The object's name.")
///     .optional("project", Type::String, "The object's project. Defaults to the provider's project.");
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdentitySchema {
    /// The schema version. Increase it when the format of stored identities changes.
    pub version: i64,
    /// The attributes, in documentation order.
    pub attributes: Vec<IdentityAttribute>,
}

/// One attribute of an identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdentityAttribute {
    /// The attribute's name. By default, the identity copies its value from the state attribute of that name.
    pub name: String,
    /// The type. OpenTofu allows only bool, number, string, or a list of one of these.
    pub of: Type,
    /// Whether an import must set this attribute.
    pub required_for_import: bool,
    /// The description, in plain text.
    pub description: String,
}

impl IdentitySchema {
    /// Creates an identity schema without attributes.
    pub fn new(version: i64) -> IdentitySchema {
        IdentitySchema {
            version,
            attributes: Vec::new(),
        }
    }

    /// Adds an attribute that an import must set.
    pub fn required(self, name: &str, of: Type, description: &str) -> IdentitySchema {
        self.attribute(name, of, true, description)
    }

    /// Adds an attribute that an import may omit.
    pub fn optional(self, name: &str, of: Type, description: &str) -> IdentitySchema {
        self.attribute(name, of, false, description)
    }

    fn attribute(
        mut self,
        name: &str,
        of: Type,
        required_for_import: bool,
        description: &str,
    ) -> IdentitySchema {
        self.attributes.push(IdentityAttribute {
            name: name.to_owned(),
            of,
            required_for_import,
            description: description.to_owned(),
        });
        self
    }

    /// Returns the object type of an identity.
    pub fn object_type(&self) -> Type {
        let attributes = self
            .attributes
            .iter()
            .map(|attribute| (attribute.name.clone(), attribute.of.clone()));
        Type::Object(attributes.collect())
    }

    /// Returns all problems in the identity schema.
    pub fn check(&self) -> Vec<Diagnostic> {
        let mut faults = Vec::new();
        if !self
            .attributes
            .iter()
            .any(|attribute| attribute.required_for_import)
        {
            faults.push(Diagnostic::error(
                "The identity schema must have at least one attribute with `required_for_import`",
            ));
        }
        for attribute in &self.attributes {
            let IdentityAttribute { name, of, .. } = attribute;
            let simple = |of: &Type| matches!(of, Type::Bool | Type::Number | Type::String);
            let known = match of {
                Type::List(element) => simple(element),
                of => simple(of),
            };
            if !known {
                let fault = "An identity attribute must be a primitive or a list of primitives";
                faults.push(Diagnostic::error(fault).at(name.as_str()));
            }
            if attribute.description.is_empty() {
                faults
                    .push(Diagnostic::error("The attribute has no description").at(name.as_str()));
            }
        }
        faults
    }
}

/// Copies the identity's attributes from the state by name. This is the default for [`Resource::identity_of`].
pub(crate) fn by_name(schema: Option<IdentitySchema>, state: &Value) -> Value {
    let attributes = schema.map(|schema| schema.attributes).unwrap_or_default();
    let members: BTreeMap<_, _> = attributes
        .into_iter()
        .map(|attribute| {
            let value = state.attr(&attribute.name).clone();
            (attribute.name, value)
        })
        .collect();
    Value::Object(members)
}

/// Derives an object's identity from `state`. Fails if it differs from `before`, the previous identity, in a known
/// attribute. Returns `before` if the new identity is partly unknown or all null. Returns null if `state` is null.
pub(crate) fn of_state(
    resource: &dyn Resource,
    schema: &IdentitySchema,
    state: &Value,
    before: &Value,
) -> Result<Value, Diagnostic> {
    if state.is_null() {
        return Ok(Value::Null);
    }
    let identity = resource.identity_of(state).conform(&schema.object_type());
    let identity = identity.map_err(|error| {
        Diagnostic::error("The provider returned an identity that does not fit its schema")
            .detail(format!("{error}. This is a bug in the provider."))
    })?;
    for attribute in &schema.attributes {
        let (old, new) = (before.attr(&attribute.name), identity.attr(&attribute.name));
        let settled = |value: &Value| !value.is_null() && value.is_wholly_known();
        if settled(old) && new.is_wholly_known() && old != new {
            return Err(changed(&attribute.name));
        }
    }
    let says_something = attributes_of(&identity).any(|value| !value.is_null());
    let complete = identity.is_wholly_known() && says_something;
    Ok(if complete { identity } else { before.clone() })
}

fn attributes_of(identity: &Value) -> impl Iterator<Item = &Value> {
    identity
        .as_map()
        .into_iter()
        .flatten()
        .map(|(_, value)| value)
}

fn changed(name: &str) -> Diagnostic {
    Diagnostic::error(format!("The object's identity attribute {name:?} changed")).detail(
        "An object's identity must never change. Either a different object now has the same name, or the provider has a \
         bug: it planned an update where it must replace the object.",
    )
}

/// Upgrades a stored identity to the current identity schema.
pub(crate) fn upgrade(
    resource: &dyn Resource,
    schema: &IdentitySchema,
    version: i64,
    stored: &[u8],
) -> Result<Value, Diagnostic> {
    let of = schema.object_type();
    let identity = if version == schema.version {
        json::decode(stored, &of)
    } else {
        let raw: Json = serde_json::from_slice(stored).map_err(|_| {
            Diagnostic::error("A stored identity is not JSON")
                .detail("The state file may be damaged.")
        })?;
        Value::from_json(&resource.upgrade_identity(version, raw)?, &of)
    };
    identity.map_err(|error| {
        let summary = format!("A stored identity of version {version} cannot be read");
        let present = schema.version;
        Diagnostic::error(summary).detail(format!("{error}. The current version is {present}."))
    })
}

#[cfg(test)]
#[path = "identity_tests.rs"]
mod tests;
