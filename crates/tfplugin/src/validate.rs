//! Runs the schema's validators on a configuration, before the resource's own validation. OpenTofu has already checked
//! the types, and that required attributes are written. Unknown values are skipped, because OpenTofu validates again once they are known.

use crate::{Attribute, Diagnostic, Diagnostics, Kind, Path, Schema, Value};

pub(crate) fn validate(schema: &Schema, config: &Value) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    validate_attributes(&schema.attributes, config, &Path::root(), &mut diagnostics);
    diagnostics
}

/// Adds an error for each write-only value. Call this if the client is too old to keep such values out of the state.
pub(crate) fn refuse_write_only(schema: &Schema, config: &Value, diagnostics: &mut Diagnostics) {
    for path in write_only_paths(&schema.attributes, config) {
        let error = Diagnostic::error(format!("The write-only attribute {path} is not supported"));
        let detail = "This version of OpenTofu or Terraform would store the value in the state. Use version 1.11 or later, or remove the attribute.";
        diagnostics.push(error.detail(detail).at(path));
    }
}

/// Returns the paths of the write-only attributes that have a value. Skips sets, which can't contain any.
pub(crate) fn write_only_paths(attributes: &[Attribute], config: &Value) -> Vec<Path> {
    let mut found = Vec::new();
    visit_objects(
        attributes,
        config,
        &Path::root(),
        &mut |attribute, value, path| {
            if attribute.write_only && !value.is_null() {
                found.push(path.clone());
            }
        },
    );
    found
}

/// Calls `visit` recursively for every attribute, except inside sets.
fn visit_objects(
    attributes: &[Attribute],
    object: &Value,
    path: &Path,
    visit: &mut impl FnMut(&Attribute, &Value, &Path),
) {
    for attribute in attributes {
        let (value, path) = (
            object.attr(&attribute.name),
            path.clone().attr(&attribute.name),
        );
        visit(attribute, value, &path);
        let Kind::Nested(_, nested) = &attribute.kind else {
            continue;
        };
        match value {
            Value::Object(_) => visit_objects(nested, value, &path, visit),
            Value::Map(elements) => elements.iter().for_each(|(key, element)| {
                visit_objects(nested, element, &path.clone().key(key), visit);
            }),
            Value::List(elements) => elements.iter().enumerate().for_each(|(index, element)| {
                visit_objects(nested, element, &path.clone().index(index as i64), visit);
            }),
            _ => {}
        }
    }
}

fn validate_attributes(
    attributes: &[Attribute],
    config: &Value,
    path: &Path,
    diagnostics: &mut Diagnostics,
) {
    for attribute in attributes {
        let value = config.attr(&attribute.name);
        let path = path.clone().attr(&attribute.name);
        if attribute.required && value.is_null() && !config.is_null() {
            let error = Diagnostic::error(format!("The argument \"{path}\" is required"));
            diagnostics.push(error.detail("Its value is null. Give it one.").at(path));
            continue;
        }
        if value.is_null() || value.is_unknown() {
            continue;
        }
        if let Some(Err(diagnostic)) = attribute.validator.map(|judge| judge(value)) {
            diagnostics.push(diagnostic.at(path.clone()));
        }
        if let Kind::Nested(_, nested) = &attribute.kind {
            validate_nested(nested, value, &path, diagnostics);
        }
    }
}

fn validate_nested(
    nested: &[Attribute],
    value: &Value,
    path: &Path,
    diagnostics: &mut Diagnostics,
) {
    match value {
        Value::Object(_) => validate_attributes(nested, value, path, diagnostics),
        Value::Map(elements) => {
            for (key, element) in elements {
                validate_attributes(nested, element, &path.clone().key(key), diagnostics);
            }
        }
        Value::List(elements) => {
            for (index, element) in elements.iter().enumerate() {
                validate_attributes(
                    nested,
                    element,
                    &path.clone().index(index as i64),
                    diagnostics,
                );
            }
        }
        Value::Set(elements) => {
            // Set elements have no paths, so report their diagnostics on the set.
            let mut found = Diagnostics::new();
            for element in elements {
                validate_attributes(nested, element, &Path::root(), &mut found);
            }
            diagnostics.extend(
                found
                    .into_iter()
                    .map(|diagnostic| diagnostic.at(path.clone())),
            );
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Type, timeouts_attribute, validate_duration};

    #[test]
    fn null_for_a_required_attribute_is_refused_at_every_depth() {
        let required = |name: &str| Attribute::string(name).required();
        let schema = Schema::new(0, "A schema.").attributes([
            required("name"),
            required("later"),
            Attribute::nested_map("volumes", [required("path")]).optional(),
            Attribute::single("unset", [required("port")]).optional(),
        ]);
        let volumes = [
            ("data".to_owned(), Value::object([("path", Value::Null)])),
            ("unset".to_owned(), Value::Null),
        ];
        let config = Value::object([
            ("later", Value::Unknown),
            ("volumes", Value::Map(volumes.into())),
        ]);
        let said = validate(&schema, &config);
        let places = said.iter().filter_map(|one| one.path.as_ref());
        assert_eq!(
            Vec::from_iter(places.map(Path::to_string)),
            ["name", r#"volumes["data"].path"#]
        );
    }

    #[test]
    fn validates_every_known_value_and_reports_its_path() {
        let check = |name: &str| {
            Attribute::string(name)
                .optional()
                .validate(validate_duration)
        };
        let schema = Schema::new(0, "A schema.").attributes([
            timeouts_attribute(&["create", "delete"]),
            Attribute::nested_map("checks", [check("every")]).optional(),
            Attribute::nested_list("steps", [check("after")]).optional(),
            Attribute::nested_set("rules", [check("for")]).optional(),
            Attribute::map("labels", Type::String).optional(),
        ]);
        let config = Value::object([
            (
                "timeouts",
                Value::object([("create", "soon".into()), ("delete", "5m".into())]),
            ),
            (
                "checks",
                Value::Map([("a b".to_owned(), Value::object([("every", "1w".into())]))].into()),
            ),
            (
                "steps",
                vec![Value::Null, Value::object([("after", "x".into())])].into(),
            ),
            (
                "rules",
                Value::Set(vec![Value::object([("for", "y".into())]), Value::Unknown]),
            ),
            ("labels", Value::Unknown),
        ]);
        let said = validate(&schema, &config);
        let places: Vec<String> = said
            .iter()
            .filter_map(|one| one.path.as_ref().map(Path::to_string))
            .collect();
        assert_eq!(
            places,
            [
                "timeouts.create",
                r#"checks["a b"].every"#,
                "steps[1].after",
                "rules"
            ]
        );
        assert!(said.has_errors());
    }
}
