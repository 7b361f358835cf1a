//! Finds the object and list literals that an expression can evaluate to, without evaluating it. Follows conditionals,
//! locals, variables, `each.value`, functions such as `merge`, and decoded files.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::PathBuf;

use hcl_edit::expr::{Expression, ObjectKey, Traversal, TraversalOperator};
use hcl_edit::structure::{Attribute, Block};

use super::files::{File, decoded_path};

/// Functions whose result has the keys or elements of their arguments.
const PASS_THROUGH_FUNCTIONS: [&str; 7] = [
    "merge",
    "concat",
    "try",
    "coalesce",
    "tomap",
    "tolist",
    "sensitive",
];

/// Locals can refer to each other in a cycle, so the depth and the total number of steps are limited.
const MAX_DEPTH: usize = 32;
const MAX_STEPS: usize = 200_000;

/// An expression with the file and block that contain it.
#[derive(Clone, Copy)]
pub(super) struct LocatedExpr<'a> {
    pub(super) expression: &'a Expression,
    pub(super) file: &'a File,
    pub(super) block: &'a Block,
    /// Whether the expression was reached through a reference, so that other parts of the configuration may use it too.
    pub(super) is_shared: bool,
}

impl<'a> LocatedExpr<'a> {
    pub(super) fn new(attribute: &'a Attribute, block: &'a Block, file: &'a File) -> Self {
        Self {
            expression: &attribute.value,
            file,
            block,
            is_shared: false,
        }
    }

    /// Returns a subexpression with the same file and block.
    pub(super) fn part(self, expression: &'a Expression) -> Self {
        Self { expression, ..self }
    }

    /// Returns the elements of a list or map literal.
    pub(super) fn elements(self) -> Vec<Self> {
        match self.expression {
            Expression::Array(list) => list.iter().map(|one| self.part(one)).collect(),
            Expression::Object(map) => map.iter().map(|(_, one)| self.part(one.expr())).collect(),
            Expression::ForExpr(each) if !each.grouping => vec![self.part(&each.value_expr)],
            _ => Vec::new(),
        }
    }

    /// Returns an attribute of an object literal.
    pub(super) fn attribute(self, name: &str) -> Option<Self> {
        let mut entries = self.expression.as_object()?.iter();
        let (_, value) = entries.find(|(key, _)| key_name(key) == Some(name))?;
        Some(self.part(value.expr()))
    }
}

/// Returns the name of a key, or `None` if an expression computes the key.
pub(super) fn key_name(key: &ObjectKey) -> Option<&str> {
    match key {
        ObjectKey::Ident(name) => Some(name.as_str()),
        ObjectKey::Expression(expression) => expression.as_str(),
    }
}

/// The values of locals and variables.
pub(super) struct References<'a> {
    /// Keyed by module path, `"local"` or `"var"`, and name.
    values: BTreeMap<(PathBuf, &'a str, &'a str), Vec<LocatedExpr<'a>>>,
    steps: Cell<usize>,
}

impl<'a> References<'a> {
    pub(super) fn of(files: &'a [File]) -> Self {
        let mut values: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for file in files {
            let mut add = |key, attribute, block| {
                values
                    .entry(key)
                    .or_default()
                    .push(LocatedExpr::new(attribute, block, file))
            };
            for block in file.blocks("locals") {
                for local in block.body.attributes() {
                    add(
                        (file.module.clone(), "local", local.key.as_str()),
                        local,
                        block,
                    );
                }
            }
            for block in file.blocks("variable") {
                if let (Some(name), Some(default)) =
                    (block.labels.first(), block.body.get_attribute("default"))
                {
                    add((file.module.clone(), "var", name.as_str()), default, block);
                }
            }
            for (block, _, module) in file.calls() {
                for input in block.body.attributes() {
                    add((module.clone(), "var", input.key.as_str()), input, block);
                }
            }
        }
        Self {
            values,
            steps: Cell::new(0),
        }
    }

    /// Returns the literals that `written` can evaluate to.
    pub(super) fn literals(&self, written: LocatedExpr<'a>) -> Vec<LocatedExpr<'a>> {
        self.follow(vec![written], 0)
    }

    fn follow(&self, all: Vec<LocatedExpr<'a>>, depth: usize) -> Vec<LocatedExpr<'a>> {
        self.steps.set(self.steps.get() + all.len());
        if depth > MAX_DEPTH || self.steps.get() > MAX_STEPS {
            return Vec::new();
        }
        let follow_one = |written: LocatedExpr<'a>| {
            let parts = match written.expression {
                Expression::Parenthesis(inner) => vec![inner.inner()],
                Expression::Conditional(choice) => vec![&choice.true_expr, &choice.false_expr],
                Expression::FuncCall(call)
                    if call.name.namespace.is_empty()
                        && PASS_THROUGH_FUNCTIONS.contains(&call.name.name.as_str())
                        && !call.args.expand_final() =>
                {
                    call.args.iter().collect()
                }
                Expression::FuncCall(call) => {
                    let data = decoded_path(call).and_then(|path| written.file.data.get(&path));
                    return Vec::from_iter(data.map(|data| LocatedExpr {
                        expression: &data.expression,
                        file: &data.file,
                        ..written
                    }));
                }
                Expression::Traversal(path) => {
                    return self.reference(written, path, depth + 1).unwrap_or_default();
                }
                _ => return vec![written],
            };
            self.follow(
                parts.into_iter().map(|part| written.part(part)).collect(),
                depth + 1,
            )
        };
        all.into_iter().flat_map(follow_one).collect()
    }

    /// Follows a reference such as `local.apps.web.health`.
    fn reference(
        &self,
        from: LocatedExpr<'a>,
        path: &'a Traversal,
        depth: usize,
    ) -> Option<Vec<LocatedExpr<'a>>> {
        let mut names = path.operators.iter().map(|step| match step.value() {
            TraversalOperator::GetAttr(name) => Some(name.as_str()),
            TraversalOperator::Index(key) => key.as_str(),
            _ => None,
        });
        let variable = path.expr.as_variable();
        let start = match variable.map(|kind| (kind.as_str(), names.next().flatten())) {
            None => vec![from.part(&path.expr)],
            Some(("each", Some("value"))) => {
                let each = from.part(&from.block.body.get_attribute("for_each")?.value);
                self.follow(vec![each], depth)
                    .into_iter()
                    .flat_map(LocatedExpr::elements)
                    .collect()
            }
            Some((kind, name)) => self
                .values
                .get(&(from.file.module.clone(), kind, name?))?
                .clone(),
        };
        let mut found = self.follow(start, depth);
        for name in names {
            let name = name?;
            found = self.follow(
                found.iter().filter_map(|one| one.attribute(name)).collect(),
                depth,
            );
        }
        found.iter_mut().for_each(|one| one.is_shared = true);
        Some(found)
    }
}
