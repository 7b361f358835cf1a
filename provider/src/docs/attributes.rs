//! Renders the attributes of a schema as Markdown, in schema order, with the headings and anchors that are usual in
//! provider registries.

use std::fmt::Write as _;

use tfplugin::{Attribute, IdentityAttribute, IdentitySchema, Nesting, Replace, Type, Value};

/// Renders the "Schema" section.
pub(super) fn section(attributes: &[Attribute]) -> String {
    let mut text = format!("## Schema\n\n{}", spelling(attributes));
    groups(&mut text, attributes, "", |title| {
        format!("### {title}\n\n")
    });
    nested(&mut text, attributes, "");
    text
}

/// Renders a note that OpenTofu ignores misspelled names inside nested attributes.
fn spelling(attributes: &[Attribute]) -> String {
    let given = |attribute: &&Attribute| attribute.required || attribute.optional;
    let nested: Vec<String> = attributes
        .iter()
        .filter(|attribute| has_section(attribute))
        .filter(given)
        .map(|attribute| format!("`{}`", attribute.name))
        .collect();
    let Some((last, others)) = nested.split_last() else {
        return String::new();
    };
    let names = match others {
        [] => last.clone(),
        others => format!("{} and {last}", others.join(", ")),
    };
    let example = if nested.iter().any(|name| name == "`timeouts`") {
        ", as in `timeouts = { creat = \"1h\" }`"
    } else {
        ""
    };
    format!(
        "**Mind the spelling** inside of {names}: OpenTofu ignores unknown names there{example}. The provider reports those \
         that it finds in your `.tf` files and local modules, and the apply refuses them.\n\n"
    )
}

/// Renders the "Identity" section of a resource's import documentation.
pub(super) fn identity(schema: &IdentitySchema) -> String {
    let mut text = "### Identity\n\n".to_owned();
    for (title, required) in [("Required", true), ("Optional", false)] {
        let of_group = |attribute: &&IdentityAttribute| attribute.required_for_import == required;
        let lines: String = schema
            .attributes
            .iter()
            .filter(of_group)
            .map(|attribute| {
                let IdentityAttribute {
                    name,
                    of,
                    description,
                    ..
                } = attribute;
                format!("- `{name}` ({}) {description}\n", type_label(of))
            })
            .collect();
        if !lines.is_empty() {
            let _ = write!(text, "#### {title}\n\n{lines}\n");
        }
    }
    text
}

/// Appends the lists of required, optional and read-only attributes.
fn groups(
    text: &mut String,
    attributes: &[Attribute],
    under: &str,
    heading: impl Fn(&str) -> String,
) {
    type Belongs = fn(&Attribute) -> bool;
    let groups: [(&str, Belongs); 3] = [
        ("Required", |attribute| attribute.required),
        ("Optional", |attribute| attribute.optional),
        ("Read-Only", |attribute| {
            !attribute.required && !attribute.optional
        }),
    ];
    for (title, belongs) in groups {
        let lines: String = attributes
            .iter()
            .filter(|attribute| belongs(attribute))
            .map(|attribute| line(attribute, under))
            .collect();
        if !lines.is_empty() {
            let _ = writeln!(text, "{}{lines}", heading(title));
        }
    }
}

/// Renders the list item for one attribute.
fn line(attribute: &Attribute, under: &str) -> String {
    let mut words = vec![attribute_type_label(attribute)];
    let marks = [
        (attribute.sensitive, "Sensitive"),
        (attribute.write_only, "Write-only"),
        (attribute.deprecation.is_some(), "Deprecated"),
        (attribute.replace != Replace::Never, "Forces replacement"),
    ];
    words.extend(
        marks
            .iter()
            .filter(|(has, _)| *has)
            .map(|(_, mark)| (*mark).to_owned()),
    );
    let mut line = format!(
        "- `{}` ({}) {}",
        attribute.name,
        words.join(", "),
        attribute.description
    );
    if let Some(default) = &attribute.default {
        let _ = write!(line, " Defaults to `{}`.", literal(default));
    }
    if let Some(instead) = &attribute.deprecation {
        let _ = write!(line, " **Deprecated:** {instead}");
    }
    if has_section(attribute) {
        let anchor = anchor(&path(under, &attribute.name));
        let _ = write!(line, " (see [below for nested schema](#{anchor}))");
    }
    // Indent further paragraphs of the description, so that they stay in the list item.
    line.replace('\n', "\n  ").replace("\n  \n", "\n\n") + "\n"
}

/// Appends a section for each nested attribute, depth first.
fn nested(text: &mut String, attributes: &[Attribute], under: &str) {
    for attribute in attributes.iter().filter(|attribute| has_section(attribute)) {
        let path = path(under, &attribute.name);
        let inner = attribute
            .nested_attributes()
            .map_or(&[][..], |(_, inner)| inner);
        let _ = write!(
            text,
            "<a id=\"{}\"></a>\n### Nested Schema for `{path}`\n\n",
            anchor(&path)
        );
        groups(text, inner, &path, |title| format!("{title}:\n\n"));
        nested(text, inner, &path);
    }
}

/// Whether the attribute has nested attributes to list.
fn has_section(attribute: &Attribute) -> bool {
    attribute
        .nested_attributes()
        .is_some_and(|(_, inner)| !inner.is_empty())
}

fn path(under: &str, name: &str) -> String {
    if under.is_empty() {
        name.to_owned()
    } else {
        format!("{under}.{name}")
    }
}

fn anchor(path: &str) -> String {
    format!("nestedatt--{}", path.replace('.', "--"))
}

fn attribute_type_label(attribute: &Attribute) -> String {
    match attribute.nested_attributes() {
        None => type_label(&attribute.value_type()),
        Some((Nesting::Single, _)) => "Attributes".to_owned(),
        Some((Nesting::List, _)) => "Attributes List".to_owned(),
        Some((Nesting::Set, _)) => "Attributes Set".to_owned(),
        Some((Nesting::Map, _)) => "Attributes Map".to_owned(),
    }
}

/// Formats a type in registry style, such as "List of String".
pub(super) fn type_label(of: &Type) -> String {
    match of {
        Type::Bool => "Boolean".to_owned(),
        Type::Number => "Number".to_owned(),
        Type::String => "String".to_owned(),
        Type::Dynamic => "Dynamic".to_owned(),
        Type::List(element) => format!("List of {}", type_label(element)),
        Type::Set(element) => format!("Set of {}", type_label(element)),
        Type::Map(element) => format!("Map of {}", type_label(element)),
        Type::Object(_) | Type::Tuple(_) => format!("`{}`", constraint(of)),
    }
}

/// Formats a type as an HCL type constraint, such as `list(string)`.
pub(super) fn constraint(of: &Type) -> String {
    match of {
        Type::Bool => "bool".to_owned(),
        Type::Number => "number".to_owned(),
        Type::String => "string".to_owned(),
        Type::Dynamic => "any".to_owned(),
        Type::List(element) => format!("list({})", constraint(element)),
        Type::Set(element) => format!("set({})", constraint(element)),
        Type::Map(element) => format!("map({})", constraint(element)),
        Type::Object(attributes) => {
            let attribute = |(name, of): (&String, &Type)| format!("{name} = {}", constraint(of));
            let attributes: Vec<String> = attributes.iter().map(attribute).collect();
            format!("object({{ {} }})", attributes.join(", "))
        }
        Type::Tuple(elements) => {
            let elements: Vec<String> = elements.iter().map(constraint).collect();
            format!("tuple([{}])", elements.join(", "))
        }
    }
}

/// Formats a value as an HCL literal.
fn literal(value: &Value) -> String {
    match value {
        Value::String(text) => format!("\"{text}\""),
        Value::Bool(truth) => truth.to_string(),
        Value::Number(number) => number.to_string(),
        Value::List(elements) | Value::Set(elements) => {
            let elements: Vec<String> = elements.iter().map(literal).collect();
            format!("[{}]", elements.join(", "))
        }
        Value::Map(entries) | Value::Object(entries) => {
            let entry = |(name, value): (&String, &Value)| format!("{name} = {}", literal(value));
            let entries: Vec<String> = entries.iter().map(entry).collect();
            format!("{{ {} }}", entries.join(", "))
        }
        Value::Dynamic(_, value) => literal(value),
        Value::Null | Value::Unknown => "null".to_owned(),
    }
}
