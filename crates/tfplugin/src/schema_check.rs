//! Checks a schema for mistakes that OpenTofu rejects, or that would fail only when users run the provider. Meant for a
//! provider's tests; it doesn't run in production.

use crate::{Attribute, Diagnostic, Kind, Nesting, Path, Replace, Schema, Type, Value};

/// The meta-arguments of a resource block, which attributes can't use as names.
const RESERVED: [&str; 7] = [
    "connection",
    "count",
    "depends_on",
    "for_each",
    "lifecycle",
    "provider",
    "provisioner",
];

impl Schema {
    /// Returns all problems in the schema, each with the path of its attribute.
    pub fn check(&self) -> Vec<Diagnostic> {
        let mut faults = Vec::new();
        if self.description.is_empty() {
            faults.push(Diagnostic::error("The schema has no description"));
        }
        if self.version < 0 {
            faults.push(Diagnostic::error("The schema's version is negative"));
        }
        for name in RESERVED
            .iter()
            .filter(|name| self.attribute(name).is_some())
        {
            faults.push(Diagnostic::error(format!("The name {name} is reserved")).at(*name));
        }
        check_attributes(
            &self.attributes,
            &Path::root(),
            &ParentConstraints::default(),
            &mut faults,
        );
        faults
    }
}

/// The constraints that an attribute inherits from its parent attributes.
#[derive(Clone, Default)]
struct ParentConstraints {
    in_set: bool,
    /// Whether a parent attribute is computed and not optional.
    computed: bool,
    /// Whether a parent attribute is write-only.
    write_only: bool,
}

fn check_attributes(
    attributes: &[Attribute],
    path: &Path,
    around: &ParentConstraints,
    faults: &mut Vec<Diagnostic>,
) {
    let mut names: Vec<&str> = attributes
        .iter()
        .map(|attribute| attribute.name.as_str())
        .collect();
    names.sort_unstable();
    for pair in names.windows(2).filter(|pair| pair[0] == pair[1]) {
        faults.push(
            Diagnostic::error("Two attributes have the same name").at(path.clone().attr(pair[0])),
        );
    }
    for attribute in attributes {
        let path = path.clone().attr(&attribute.name);
        for fault in faults_of(attribute, around) {
            faults.push(Diagnostic::error(fault).at(path.clone()));
        }
        if let Kind::Nested(nesting, nested) = &attribute.kind {
            let around = ParentConstraints {
                in_set: around.in_set || *nesting == Nesting::Set,
                computed: around.computed || (attribute.computed && !attribute.optional),
                write_only: around.write_only || attribute.write_only,
            };
            check_attributes(nested, &path, &around, faults);
        }
    }
}

/// Returns a message for each rule that the attribute breaks.
fn faults_of(attribute: &Attribute, around: &ParentConstraints) -> Vec<&'static str> {
    let Attribute {
        required,
        optional,
        computed,
        write_only,
        ..
    } = *attribute;
    let replaces = attribute.replace != Replace::Never;
    let nested = matches!(attribute.kind, Kind::Nested(..));
    let rules = [
        (
            !is_name(&attribute.name),
            "The name must consist of a-z, 0-9 and _, and must not begin with a digit",
        ),
        (
            !(required || optional || computed),
            "The attribute must be required, optional or computed",
        ),
        (
            required && optional,
            "The attribute is both required and optional",
        ),
        (
            required && computed,
            "The attribute is both required and computed",
        ),
        (
            around.computed && !computed,
            "A child of a computed-only attribute must be computed",
        ),
        (
            around.computed && (required || optional),
            "A child of a computed-only attribute can't be required or optional",
        ),
        (
            write_only && computed,
            "The attribute is both write-only and computed",
        ),
        (
            around.write_only && !write_only,
            "A child of a write-only attribute must be write-only",
        ),
        (
            write_only && replaces,
            "A write-only attribute can't force replacement, because every update would replace the object",
        ),
        (
            around.in_set && computed && !around.computed,
            "An attribute in a set can't be computed, because set elements have no keys to match prior values by",
        ),
        (
            around.in_set && write_only,
            "An attribute in a set can't be write-only",
        ),
        (
            around.in_set && attribute.same_meaning.is_some(),
            "An attribute in a set can't use `same_meaning`",
        ),
        (
            around.in_set && replaces,
            "An attribute in a set can't force replacement; call `replace` on the set instead",
        ),
        (
            around.in_set && contains_dynamic(&attribute.value_type()),
            "An attribute in a set can't have a dynamic type",
        ),
        (
            attribute.keep_prior && !computed,
            "An attribute with `keep_prior` must be computed",
        ),
        (
            attribute.default.is_some() && !(optional && computed),
            "An attribute with a default must be optional and computed",
        ),
        (
            attribute.default.is_some() && attribute.keep_prior,
            "An attribute with a default can't use `keep_prior`",
        ),
        (
            attribute
                .default
                .as_ref()
                .is_some_and(|default| !fits(default, attribute)),
            "The default must be a known value of the attribute's type",
        ),
        (
            nested && attribute.same_meaning.is_some(),
            "A nested attribute can't use `same_meaning`; set it on the child attributes instead",
        ),
        (
            attribute.description.is_empty(),
            "The attribute has no description",
        ),
    ];
    rules
        .into_iter()
        .filter(|(broken, _)| *broken)
        .map(|(_, fault)| fault)
        .collect()
}

fn fits(default: &Value, attribute: &Attribute) -> bool {
    !default.is_null()
        && default.is_wholly_known()
        && default.clone().conform(&attribute.value_type()).is_ok()
}

pub(crate) fn is_name(name: &str) -> bool {
    let part_of_name =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    !name.is_empty()
        && name.bytes().all(part_of_name)
        && !name.starts_with(|first: char| first.is_ascii_digit())
}

fn contains_dynamic(of: &Type) -> bool {
    match of {
        Type::Dynamic => true,
        Type::Bool | Type::Number | Type::String => false,
        Type::List(element) | Type::Set(element) | Type::Map(element) => contains_dynamic(element),
        Type::Object(attributes) => attributes.values().any(contains_dynamic),
        Type::Tuple(elements) => elements.iter().any(contains_dynamic),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a schema with only this attribute, and ignores missing descriptions.
    fn faults(attribute: Attribute) -> Vec<String> {
        let schema = Schema::new(0, "A schema.").attributes([attribute]);
        let said =
            |fault: Diagnostic| format!("{}: {}", fault.path.unwrap_or_default(), fault.summary);
        schema
            .check()
            .into_iter()
            .map(said)
            .filter(|fault| !fault.ends_with("no description"))
            .collect()
    }

    #[test]
    fn valid_attributes_pass() {
        let nested = [
            Attribute::string("alias").optional(),
            Attribute::string("digest").computed().keep_prior(),
        ];
        assert_eq!(
            faults(Attribute::single("image", nested).required()),
            Vec::<String>::new()
        );
        assert_eq!(
            faults(Attribute::string("kind").optional_computed().default("lan")),
            Vec::<String>::new()
        );
    }

    #[test]
    fn a_computed_only_set_may_have_computed_children() {
        let set = Attribute::nested_set("seals", [Attribute::string("maker").computed()]);
        assert_eq!(faults(set.clone().computed()), Vec::<String>::new());
        assert!(!faults(set.optional()).is_empty());
    }

    #[test]
    fn each_problem_is_reported_at_its_attribute() {
        for (attribute, fault) in [
            (Attribute::string("Name").required(), "Name: The name must"),
            (Attribute::string("9a").required(), "9a: The name must"),
            (
                Attribute::string("count").required(),
                "count: The name count is reserved",
            ),
            (Attribute::string("a"), "a: The attribute must be required"),
            (
                Attribute::string("a").required().optional(),
                "a: The attribute is both required and optional",
            ),
            (
                Attribute::string("a").required().computed(),
                "a: The attribute is both required and computed",
            ),
            (
                Attribute::string("a").optional().write_only().replace(),
                "a: A write-only attribute can't force replacement",
            ),
            (
                Attribute::string("a").optional().keep_prior(),
                "a: An attribute with `keep_prior`",
            ),
            (
                Attribute::string("a").optional().default("x"),
                "a: An attribute with a default",
            ),
            (
                Attribute::string("a").optional_computed().default(1i64),
                "a: The default must be",
            ),
            (
                Attribute::single("a", [Attribute::string("b").optional()]).computed(),
                "a.b: A child of a computed-only attribute",
            ),
            (
                Attribute::nested_set("a", [Attribute::string("b").computed()]).optional(),
                "a.b: An attribute in a set",
            ),
            (
                Attribute::single("a", [Attribute::string("B").optional()]).optional(),
                "a.B: The name must",
            ),
        ] {
            let faults = faults(attribute);
            assert!(
                faults.first().is_some_and(|first| first.starts_with(fault)),
                "{fault}: {faults:?}"
            );
        }
        let twice = [
            Attribute::string("a").required(),
            Attribute::bool("a").required(),
        ];
        assert!(
            !Schema::new(0, "A schema.")
                .attributes(twice)
                .check()
                .is_empty()
        );
    }
}
