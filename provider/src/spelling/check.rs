//! Compares the keys of object literals with the schema of the attributes that they are assigned to.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use hcl_edit::Span as _;
use hcl_edit::expr::Expression;
use tfplugin::Type;

use super::closest;
use super::files::File;
use super::follow::{LocatedExpr, References, key_name};

/// An unknown key, which OpenTofu ignores.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Typo {
    pub(super) file: String,
    pub(super) line: usize,
    pub(super) name: String,
    /// The top-level attribute that contains the key.
    pub(super) attribute: String,
    /// The path of the object that contains the key, such as `health.check`.
    pub(super) parent: String,
    pub(super) advice: String,
}

/// The typos of every resource block, by its type and its literal `name`.
pub(super) type Typos = BTreeMap<(String, Option<String>), BTreeSet<Typo>>;

/// A plain value in the place of an object. OpenTofu refuses it, but doesn't say what the object needs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NoObject {
    pub(super) file: String,
    pub(super) line: usize,
    pub(super) path: String,
    pub(super) settings: Vec<String>,
}

/// Checks all resources whose type is in `types`.
pub(super) fn all(files: &[File], types: &BTreeMap<&str, Type>) -> (Typos, BTreeSet<NoObject>) {
    let check = Check {
        files,
        references: References::of(files),
        read_names: OnceCell::new(),
        no_objects: RefCell::default(),
    };
    let mut typos = Typos::new();
    for file in files {
        for block in file.blocks("resource") {
            let type_name = block.labels.first().map_or("", |label| label.as_str());
            let Some(Type::Object(known)) = types.get(type_name) else {
                continue;
            };
            let name = block
                .body
                .get_attribute("name")
                .and_then(|name| name.value.as_str());
            let found = typos
                .entry((type_name.to_owned(), name.map(str::to_owned)))
                .or_default();
            // OpenTofu itself reports unknown names at the top level.
            for attribute in block.body.attributes() {
                if let Some((name, of)) = known.get_key_value(attribute.key.as_str()) {
                    check.value(LocatedExpr::new(attribute, block, file), of, name, found);
                }
            }
        }
    }
    (typos, check.no_objects.into_inner())
}

struct Check<'a> {
    files: &'a [File],
    references: References<'a>,
    read_names: OnceCell<BTreeSet<&'a str>>,
    no_objects: RefCell<BTreeSet<NoObject>>,
}

impl<'a> Check<'a> {
    fn value(&self, written: LocatedExpr<'a>, of: &Type, path: &str, found: &mut BTreeSet<Typo>) {
        let literals = || self.references.literals(written).into_iter();
        let is_plain = matches!(
            written.expression,
            Expression::Bool(_) | Expression::Number(_) | Expression::String(_)
        );
        match of {
            Type::Object(known) if is_plain && !written.is_shared => {
                self.no_objects.borrow_mut().insert(NoObject {
                    file: written.file.name.clone(),
                    line: written
                        .file
                        .line(written.expression.span().map_or(0, |span| span.start)),
                    path: path.to_owned(),
                    settings: known.keys().cloned().collect(),
                });
            }
            Type::Object(known) => {
                literals().for_each(|object| self.object(object, known, path, found))
            }
            Type::List(of) | Type::Set(of) | Type::Map(of) => {
                for element in literals().flat_map(LocatedExpr::elements) {
                    self.value(element, of, &format!("{path}.*"), found);
                }
            }
            _ => {}
        }
    }

    fn object(
        &self,
        object: LocatedExpr<'a>,
        known: &BTreeMap<String, Type>,
        path: &str,
        found: &mut BTreeSet<Typo>,
    ) {
        for (key, value) in object.expression.as_object().into_iter().flatten() {
            let Some(name) = key_name(key) else {
                continue;
            };
            if let Some(of) = known.get(name) {
                self.value(
                    object.part(value.expr()),
                    of,
                    &format!("{path}.{name}"),
                    found,
                );
                continue;
            }
            let names = || known.keys().map(String::as_str);
            let meant = closest(name, names()).filter(|meant| object.attribute(meant).is_none());
            // An object in a local or variable may have extra keys on purpose. Report an extra key only if the key
            // resembles a name in the schema and no expression reads the key.
            if object.is_shared && (meant.is_none() || self.is_read(name)) {
                continue;
            }
            // The keys of a YAML or JSON file have no span, so take the first line with that key.
            let offset = key.span().map(|span| span.start).or_else(|| {
                let mut forms = [format!("{name}:"), format!("{name}\"")].into_iter();
                forms.find_map(|form| object.file.text.find(&form))
            });
            found.insert(Typo {
                file: object.file.name.clone(),
                line: object.file.line(offset.unwrap_or(0)),
                name: name.to_owned(),
                attribute: path.split('.').next().unwrap_or(path).to_owned(),
                parent: path.to_owned(),
                advice: match meant {
                    Some(meant) => format!("Did you mean `{meant}`?"),
                    None if known.is_empty() => "Remove it.".to_owned(),
                    None => format!(
                        "Remove it, or use one of: {}.",
                        Vec::from_iter(names()).join(", ")
                    ),
                },
            });
        }
    }

    /// Whether any file may read an attribute with this name, as `.name` or `"name"`.
    fn is_read(&self, name: &str) -> bool {
        let collect = || {
            let pieces = self
                .files
                .iter()
                .flat_map(|file| file.text.split(['.', '"']));
            let ends = |letter: char| !letter.is_alphanumeric() && !"_-".contains(letter);
            pieces
                .filter_map(|piece| piece.split(ends).next())
                .collect()
        };
        self.read_names.get_or_init(collect).contains(name)
    }
}
