//! Converts a hand-built value to the exact schema type that OpenTofu requires. Missing attributes become null, maps
//! become objects and lists become sets as needed, and any other mismatch is an error with a path.

use std::collections::BTreeMap;

use crate::{Path, PathStep, Type, Value};

/// An error for a value that doesn't match its type.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("fitting the value of `{path}` to the schema: {problem}")]
pub struct ConformError {
    /// The path of the mismatch.
    pub path: Path,
    /// The expected and the actual type. Never contains the value.
    pub problem: String,
}

impl ConformError {
    /// Prepends `step` to the error's path. The path is built as the error propagates, so success allocates none.
    fn prepend_step(mut self, step: PathStep) -> ConformError {
        self.path.steps.insert(0, step);
        self
    }
}

impl Value {
    /// Converts the value to exactly this type. Missing attributes become null.
    pub fn conform(self, of: &Type) -> Result<Value, ConformError> {
        match (of, self) {
            (_, Value::Null) => Ok(Value::Null),
            (_, Value::Unknown) => Ok(Value::Unknown),
            (Type::Dynamic, Value::Dynamic(own, value)) => {
                let value = value.conform(&own)?;
                Ok(Value::Dynamic(own, Box::new(value)))
            }
            // A primitive's type is inferred, so the caller needn't wrap it in `Value::Dynamic`.
            (Type::Dynamic, value @ Value::Bool(_)) => {
                Ok(Value::Dynamic(Box::new(Type::Bool), Box::new(value)))
            }
            (Type::Dynamic, value @ Value::Number(_)) => {
                Ok(Value::Dynamic(Box::new(Type::Number), Box::new(value)))
            }
            (Type::Dynamic, value @ Value::String(_)) => {
                Ok(Value::Dynamic(Box::new(Type::String), Box::new(value)))
            }
            (Type::Bool, value @ Value::Bool(_))
            | (Type::Number, value @ Value::Number(_))
            | (Type::String, value @ Value::String(_)) => Ok(value),
            (Type::List(element), Value::List(elements) | Value::Set(elements)) => Ok(Value::List(
                conform_elements(elements, std::iter::repeat(&**element))?,
            )),
            (Type::Set(element), Value::List(elements) | Value::Set(elements)) => Ok(Value::Set(
                conform_elements(elements, std::iter::repeat(&**element))?,
            )),
            (Type::Tuple(types), Value::List(elements)) if types.len() == elements.len() => {
                Ok(Value::List(conform_elements(elements, types.iter())?))
            }
            (Type::Map(element), Value::Map(members) | Value::Object(members)) => {
                let conformed =
                    members
                        .into_iter()
                        .map(|(key, member)| match member.conform(element) {
                            Ok(member) => Ok((key, member)),
                            Err(error) => Err(error.prepend_step(PathStep::Key(key))),
                        });
                Ok(Value::Map(conformed.collect::<Result<_, _>>()?))
            }
            (Type::Object(types), Value::Map(members) | Value::Object(members)) => {
                Ok(Value::Object(conform_members(members, types)?))
            }
            (_, value) => {
                let problem = format!("expected {}, found {}", of.noun(), value.noun());
                Err(ConformError {
                    path: Path::root(),
                    problem,
                })
            }
        }
    }

    /// Returns the name of the value's type, for error messages.
    pub(crate) fn noun(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Unknown => "an unknown value",
            Value::Bool(_) => "a bool",
            Value::Number(_) => "a number",
            Value::String(_) => "a string",
            Value::List(_) => "a list",
            Value::Set(_) => "a set",
            Value::Map(_) => "a map",
            Value::Object(_) => "an object",
            Value::Dynamic(..) => "a dynamically typed value",
        }
    }
}

fn conform_elements<'a>(
    elements: Vec<Value>,
    types: impl Iterator<Item = &'a Type>,
) -> Result<Vec<Value>, ConformError> {
    let conformed = elements
        .into_iter()
        .zip(types)
        .enumerate()
        .map(|(index, (element, of))| {
            // A list index always fits in an i64.
            element
                .conform(of)
                .map_err(|error| error.prepend_step(PathStep::Index(index as i64)))
        });
    conformed.collect()
}

fn conform_members(
    mut members: BTreeMap<String, Value>,
    types: &BTreeMap<String, Type>,
) -> Result<BTreeMap<String, Value>, ConformError> {
    let mut conformed = BTreeMap::new();
    for (name, of) in types {
        let member = members.remove(name).unwrap_or(Value::Null).conform(of);
        let member =
            member.map_err(|error| error.prepend_step(PathStep::Attribute(name.clone())))?;
        conformed.insert(name.clone(), member);
    }
    match members.into_keys().next() {
        Some(extra) => Err(ConformError {
            path: Path::new(extra),
            problem: "there is no such attribute".to_owned(),
        }),
        None => Ok(conformed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fills_in_nulls_and_converts_collections() {
        let of = Type::object([
            ("a", Type::String),
            ("b", Type::set(Type::Bool)),
            ("c", Type::map(Type::Number)),
        ]);
        let value = Value::object([
            ("b", vec![Value::from(true)].into()),
            ("c", Value::object([("x", 1i64.into())])),
        ]);
        let conformed = value.conform(&of).expect("a valid value");
        assert!(matches!(conformed.attr("a"), Value::Null));
        assert!(matches!(conformed.attr("b"), Value::Set(_)));
        assert!(matches!(conformed.attr("c"), Value::Map(_)));
    }

    #[test]
    fn errors_show_the_path_but_not_the_value() {
        let of = Type::object([("a", Type::map(Type::list(Type::Number)))]);
        let value = Value::object([(
            "a",
            Value::object([("k", vec![1i64.into(), "secret".into()].into())]),
        )]);
        let error = value.conform(&of).expect_err("a type mismatch");
        assert_eq!(
            error.to_string(),
            r#"fitting the value of `a["k"][1]` to the schema: expected a number, found a string"#
        );
        let error = Value::object([("z", Value::Null)])
            .conform(&of)
            .expect_err("a type mismatch");
        assert_eq!(error.path, Path::new("z"));
    }
}
