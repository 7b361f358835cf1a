//! A tree of HCL to be written. Text from the input enters it only as [`Expr::String`], as a key or as a comment, which
//! the writer escapes. `hcl-edit` can't align attributes as `tofu fmt` does.

mod names;
#[cfg(test)]
mod tests;
mod write;

use std::collections::HashMap;

pub(crate) use names::{Names, identifier};
pub(crate) use write::file;
pub use write::quote;

use crate::TfFile;
use crate::report::Location;

#[derive(Debug, Clone)]
pub(crate) enum Expr {
    String(String),
    Number(u64),
    Bool(bool),
    /// An expression such as `var.name`, written as it is. It must be one line without text from the input.
    Code(String),
    /// A quoted string that joins its parts.
    Template(Vec<Expr>),
    Call(&'static str, Vec<Expr>),
    /// `a == null ? b : c`.
    IfNull(Box<[Expr; 3]>),
    List(Vec<Expr>),
    Object(Object),
}

impl Expr {
    pub(crate) fn code(code: impl Into<String>) -> Self {
        Self::Code(code.into())
    }

    pub(crate) fn if_null(value: &Expr, then: Expr, otherwise: Expr) -> Self {
        Self::IfNull(Box::new([value.clone(), then, otherwise]))
    }

    /// Splits a text into its single characters and its interpolations.
    pub(crate) fn pieces(&self) -> Vec<Expr> {
        match self {
            Self::String(text) => text.chars().map(|one| one.to_string().into()).collect(),
            Self::Template(parts) => parts.iter().flat_map(Self::pieces).collect(),
            other => vec![other.clone()],
        }
    }

    pub(crate) fn to_code(&self) -> String {
        write::expression(self, "")
    }

    /// Whether both are written in the same way.
    pub(crate) fn is_same(&self, other: &Expr) -> bool {
        self.to_code() == other.to_code()
    }

    pub(crate) fn list<T: Into<Expr>>(items: impl IntoIterator<Item = T>) -> Self {
        Self::List(items.into_iter().map(Into::into).collect())
    }
}

impl From<&str> for Expr {
    fn from(text: &str) -> Self {
        Self::String(text.to_owned())
    }
}

impl From<String> for Expr {
    fn from(text: String) -> Self {
        Self::String(text)
    }
}

impl From<bool> for Expr {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<Object> for Expr {
    fn from(object: Object) -> Self {
        Self::Object(object)
    }
}

/// An attribute of a block, or an element of an object.
#[derive(Debug, Clone)]
pub(crate) struct Attribute {
    pub(crate) key: Expr,
    pub(crate) value: Expr,
    /// The lines above it.
    comments: Vec<String>,
    /// The setting that it comes from, for errors.
    pub(crate) origin: Option<Location>,
}

impl Attribute {
    pub(crate) fn comment(&mut self, text: impl Into<String>) -> &mut Self {
        self.comments.push(text.into());
        self
    }

    pub(crate) fn origin(&mut self, location: &Location) -> &mut Self {
        self.origin = Some(location.clone());
        self
    }
}

/// Attributes in the order in which they were first set.
#[derive(Debug, Clone, Default)]
pub(crate) struct Object {
    attributes: Vec<Attribute>,
    positions: HashMap<String, usize>,
}

impl Object {
    pub(crate) fn with(mut self, key: &str, value: impl Into<Expr>) -> Self {
        self.set(key, value);
        self
    }

    /// Sets or replaces an attribute.
    pub(crate) fn set(&mut self, key: &str, value: impl Into<Expr>) -> &mut Attribute {
        let attribute = self.entry(key);
        attribute.value = value.into();
        attribute
    }

    /// Appends an element whose key may be an expression.
    pub(crate) fn push(&mut self, key: Expr, value: Expr) -> &mut Attribute {
        self.attributes.push_mut(Attribute {
            key,
            value,
            comments: Vec::new(),
            origin: None,
        })
    }

    /// Returns the object at `key`. Creates it if the key is missing or has another kind of value.
    pub(crate) fn child(&mut self, key: &str) -> &mut Object {
        let value = &mut self.entry(key).value;
        loop {
            match value {
                Expr::Object(object) => return object,
                _ => *value = Object::default().into(),
            }
        }
    }

    pub(crate) fn get(&self, key: &str) -> Option<&Attribute> {
        self.positions
            .get(key)
            .map(|position| &self.attributes[*position])
    }

    /// Returns the value at `key`, if it is an object.
    pub(crate) fn get_object(&self, key: &str) -> Option<&Object> {
        match &self.get(key)?.value {
            Expr::Object(child) => Some(child),
            _ => None,
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Attribute> {
        self.attributes.iter()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.attributes.is_empty()
    }

    /// Returns a copy that has the attributes in the order of `keys`. Other attributes come last.
    pub(crate) fn ordered(&self, keys: &[&str], omitted: &[&str]) -> Self {
        let mut named = Vec::from_iter(&self.positions);
        named.retain(|(key, _)| !omitted.contains(&key.as_str()));
        named.sort_by_key(|(key, position)| {
            (
                keys.iter()
                    .position(|known| known == key)
                    .unwrap_or(keys.len()),
                **position,
            )
        });
        let mut ordered = Self::default();
        for (key, position) in named {
            *ordered.entry(key) = self.attributes[*position].clone();
        }
        ordered
    }

    fn entry(&mut self, key: &str) -> &mut Attribute {
        let end = self.attributes.len();
        let position = *self.positions.entry(key.to_owned()).or_insert(end);
        if position == end {
            self.push(key.into(), Expr::code("null"));
        }
        &mut self.attributes[position]
    }
}

/// A block such as `resource "homelab_app" "web" { … }`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Block {
    /// The lines above it.
    pub(crate) comments: Vec<String>,
    kind: &'static str,
    labels: Vec<String>,
    pub(crate) body: Object,
    pub(crate) blocks: Vec<Block>,
}

impl Block {
    pub(crate) fn new(kind: &'static str, labels: &[&str], body: Object) -> Self {
        Self {
            kind,
            labels: labels.iter().map(|label| (*label).to_owned()).collect(),
            body,
            ..Self::default()
        }
    }
}

/// Returns `versions.tf`. Write-only attributes need OpenTofu 1.11.
pub(crate) fn versions() -> TfFile {
    let provider = Object::default().with("source", "homelab-ops/homelab");
    let mut terraform = Block::new(
        "terraform",
        &[],
        Object::default().with("required_version", ">= 1.11"),
    );
    terraform.blocks.push(Block::new(
        "required_providers",
        &[],
        Object::default().with("homelab", provider),
    ));
    file("versions.tf", &[terraform])
}
