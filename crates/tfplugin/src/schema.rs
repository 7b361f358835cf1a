//! Schemas and their attributes. All fields are public, because the protobuf schema, plan rules, validation and
//! documentation are derived from them. A schema can have nested attributes (`a = { … }`), but deliberately no nested
//! blocks (`a { … }`).

use std::collections::BTreeMap;

use crate::{Diagnostic, Type, Value};

/// The attributes of a provider, a resource or a data source.
#[derive(Clone, Debug)]
pub struct Schema {
    /// The schema version. Increase it when the format of stored states changes.
    pub version: i64,
    /// The description, in Markdown.
    pub description: String,
    /// The deprecation message. If set, the whole type is deprecated.
    pub deprecation: Option<String>,
    /// The attributes, in documentation order.
    pub attributes: Vec<Attribute>,
}

impl Schema {
    /// Creates a schema without attributes.
    pub fn new(version: i64, description: impl Into<String>) -> Schema {
        Schema {
            version,
            description: description.into(),
            deprecation: None,
            attributes: Vec::new(),
        }
    }

    /// Returns `object` with null for each write-only attribute, at any depth.
    pub fn without_write_only(&self, object: &Value) -> Value {
        let mut object = object.clone();
        crate::plan_rules::null_write_only(&self.attributes, &mut object);
        object
    }

    /// Marks the whole type as deprecated. The message should name the replacement.
    pub fn deprecated(mut self, instead: impl Into<String>) -> Schema {
        self.deprecation = Some(instead.into());
        self
    }

    /// Adds attributes.
    pub fn attributes(mut self, attributes: impl IntoIterator<Item = Attribute>) -> Schema {
        self.attributes.extend(attributes);
        self
    }

    /// Returns the object type of a configuration or state.
    pub fn object_type(&self) -> Type {
        object_type(&self.attributes)
    }

    /// Returns the top-level attribute with this name.
    pub fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes
            .iter()
            .find(|attribute| attribute.name == name)
    }
}

/// The collection type of a nested attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nesting {
    /// One object.
    Single,
    /// A list of objects. The position identifies an element.
    List,
    /// A set of objects. Their attributes can't be computed or write-only, because set elements have no keys.
    Set,
    /// A map of objects.
    Map,
}

/// The content of an attribute: a plain type or nested attributes.
#[derive(Clone, Debug)]
pub enum Kind {
    /// A value of this type.
    Plain(Type),
    /// One or more objects with these attributes.
    Nested(Nesting, Vec<Attribute>),
}

/// Whether a change of the attribute replaces the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replace {
    /// A change updates the object in place.
    Never,
    /// A change replaces the object.
    Always,
    /// A change replaces the object, unless the prior value was null.
    FromKnown,
}

/// A function that checks whether two known values are equivalent, such as `10GiB` and `10 GiB`.
pub type SameMeaning = fn(&Value, &Value) -> bool;

/// A function that validates a known value. The attribute's path is added to the diagnostic automatically.
pub type Validator = fn(&Value) -> Result<(), Diagnostic>;

/// An attribute of a schema. Start with a constructor for its type, then chain the options:
///
/// ```
/// use tfplugin::{Attribute, Type};
/// let name = Attribute::string("name").required().replace().describe("The object's name.");
/// let labels = Attribute::map("labels", Type::String).optional();
/// ```
#[derive(Clone, Debug)]
pub struct Attribute {
    /// The name in the configuration.
    pub name: String,
    /// The type or the nested attributes.
    pub kind: Kind,
    /// The description, in Markdown.
    pub description: String,
    /// The deprecation message. If set, the attribute is deprecated.
    pub deprecation: Option<String>,
    /// Whether the configuration must set the attribute.
    pub required: bool,
    /// Whether the configuration may set the attribute.
    pub optional: bool,
    /// Whether the provider sets the attribute when the configuration doesn't.
    pub computed: bool,
    /// Whether OpenTofu hides the value in its output.
    pub sensitive: bool,
    /// Whether the value appears only in the configuration, and never in a plan or a state.
    pub write_only: bool,
    /// Whether a change replaces the object.
    pub replace: Replace,
    /// Whether a computed attribute keeps its prior value in an update plan, instead of becoming unknown.
    pub keep_prior: bool,
    /// Whether a computed list of the resource describes one apply, and is empty in later runs.
    pub transient: bool,
    /// The planned value when the configuration omits the attribute.
    pub default: Option<Value>,
    /// Compares the configured value with the prior value. If they are equivalent, the plan keeps the prior value.
    pub same_meaning: Option<SameMeaning>,
    /// The validator for configured values.
    pub validator: Option<Validator>,
}

/// Constructors and accessors.
impl Attribute {
    /// Creates an attribute of the given type.
    pub fn of(name: impl Into<String>, of: Type) -> Attribute {
        Attribute::new(name.into(), Kind::Plain(of))
    }

    /// Creates a string attribute.
    pub fn string(name: impl Into<String>) -> Attribute {
        Attribute::of(name, Type::String)
    }

    /// Creates a bool attribute.
    pub fn bool(name: impl Into<String>) -> Attribute {
        Attribute::of(name, Type::Bool)
    }

    /// Creates a number attribute.
    pub fn number(name: impl Into<String>) -> Attribute {
        Attribute::of(name, Type::Number)
    }

    /// Creates a list attribute with this element type.
    pub fn list(name: impl Into<String>, element: Type) -> Attribute {
        Attribute::of(name, Type::list(element))
    }

    /// Creates a set attribute with this element type.
    pub fn set(name: impl Into<String>, element: Type) -> Attribute {
        Attribute::of(name, Type::set(element))
    }

    /// Creates a map attribute with this element type.
    pub fn map(name: impl Into<String>, element: Type) -> Attribute {
        Attribute::of(name, Type::map(element))
    }

    /// Creates a nested attribute that holds one object.
    pub fn single(
        name: impl Into<String>,
        attributes: impl IntoIterator<Item = Attribute>,
    ) -> Attribute {
        Attribute::nested(name.into(), Nesting::Single, attributes)
    }

    /// Creates a nested attribute that holds a map of objects.
    pub fn nested_map(
        name: impl Into<String>,
        attributes: impl IntoIterator<Item = Attribute>,
    ) -> Attribute {
        Attribute::nested(name.into(), Nesting::Map, attributes)
    }

    /// Creates a nested attribute that holds a list of objects.
    pub fn nested_list(
        name: impl Into<String>,
        attributes: impl IntoIterator<Item = Attribute>,
    ) -> Attribute {
        Attribute::nested(name.into(), Nesting::List, attributes)
    }

    /// Creates a nested attribute that holds a set of objects.
    pub fn nested_set(
        name: impl Into<String>,
        attributes: impl IntoIterator<Item = Attribute>,
    ) -> Attribute {
        Attribute::nested(name.into(), Nesting::Set, attributes)
    }

    fn nested(
        name: String,
        nesting: Nesting,
        attributes: impl IntoIterator<Item = Attribute>,
    ) -> Attribute {
        Attribute::new(
            name,
            Kind::Nested(nesting, attributes.into_iter().collect()),
        )
    }

    fn new(name: String, kind: Kind) -> Attribute {
        Attribute {
            name,
            kind,
            description: String::new(),
            deprecation: None,
            required: false,
            optional: false,
            computed: false,
            sensitive: false,
            write_only: false,
            replace: Replace::Never,
            keep_prior: false,
            transient: false,
            default: None,
            same_meaning: None,
            validator: None,
        }
    }

    /// Returns the type of the attribute's value.
    pub fn value_type(&self) -> Type {
        match &self.kind {
            Kind::Plain(of) => of.clone(),
            Kind::Nested(nesting, attributes) => {
                let object = object_type(attributes);
                match nesting {
                    Nesting::Single => object,
                    Nesting::List => Type::list(object),
                    Nesting::Set => Type::set(object),
                    Nesting::Map => Type::map(object),
                }
            }
        }
    }

    /// Returns the nesting mode and the child attributes, if this is a nested attribute.
    pub fn nested_attributes(&self) -> Option<(Nesting, &[Attribute])> {
        match &self.kind {
            Kind::Plain(_) => None,
            Kind::Nested(nesting, attributes) => Some((*nesting, attributes)),
        }
    }
}

/// Builder methods.
impl Attribute {
    /// Requires the configuration to set the attribute.
    pub fn required(mut self) -> Attribute {
        self.required = true;
        self
    }

    /// Allows the configuration to set the attribute.
    pub fn optional(mut self) -> Attribute {
        self.optional = true;
        self
    }

    /// Lets the provider set the attribute.
    pub fn computed(mut self) -> Attribute {
        self.computed = true;
        self
    }

    /// Allows the configuration to set the attribute, and lets the provider set it otherwise.
    pub fn optional_computed(self) -> Attribute {
        self.optional().computed()
    }

    /// Hides the value in OpenTofu's output.
    pub fn sensitive(mut self) -> Attribute {
        self.sensitive = true;
        self
    }

    /// Keeps the value out of plans and states. `create` and `update` read it from `config`.
    pub fn write_only(mut self) -> Attribute {
        self.write_only = true;
        self
    }

    /// Replaces the object when the value changes.
    pub fn replace(mut self) -> Attribute {
        self.replace = Replace::Always;
        self
    }

    /// Replaces the object when the value changes, unless the prior value was null.
    pub fn replace_from_known(mut self) -> Attribute {
        self.replace = Replace::FromKnown;
        self
    }

    /// Keeps a computed attribute's non-null prior value in an update plan, instead of marking it unknown.
    pub fn keep_prior(mut self) -> Attribute {
        self.keep_prior = true;
        self
    }

    /// Empties a computed list of the resource when OpenTofu loads the state, so that no refresh reports that as drift.
    pub fn transient(mut self) -> Attribute {
        self.transient = true;
        self
    }

    /// Sets the value to plan if the configuration omits the attribute. The attribute must be optional and computed.
    pub fn default(mut self, value: impl Into<Value>) -> Attribute {
        self.default = Some(value.into());
        self
    }

    /// Makes the plan keep the prior value if `same_meaning` says that the configured value is equivalent to it.
    pub fn same_meaning(mut self, same_meaning: SameMeaning) -> Attribute {
        self.same_meaning = Some(same_meaning);
        self
    }

    /// Sets a validator, which runs on each known, non-null configured value.
    pub fn validate(mut self, validator: Validator) -> Attribute {
        self.validator = Some(validator);
        self
    }

    /// Sets the description, in Markdown.
    pub fn describe(mut self, description: impl Into<String>) -> Attribute {
        self.description = description.into();
        self
    }

    /// Marks the attribute as deprecated. The message should name the replacement.
    pub fn deprecated(mut self, instead: impl Into<String>) -> Attribute {
        self.deprecation = Some(instead.into());
        self
    }
}

fn object_type(attributes: &[Attribute]) -> Type {
    let attributes: BTreeMap<_, _> = attributes
        .iter()
        .map(|attribute| (attribute.name.clone(), attribute.value_type()))
        .collect();
    Type::Object(attributes)
}
