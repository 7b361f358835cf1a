//! Finds the `lifecycle` settings that change how OpenTofu replaces an app. OpenTofu tells a provider none of them.
//!
//! A resource passes `create_before_destroy` on to all that it depends on, so this module follows the references.

use std::collections::BTreeMap;
use std::path::Path;

use hcl_edit::expr::{Expression, Traversal, TraversalOperator};
use hcl_edit::structure::Block;
use hcl_edit::visit::{Visit, visit_traversal};

use super::files::File;

/// The kinds of blocks that others can refer to, each with the start of its address.
const KINDS: [(&str, &str); 4] = [
    ("resource", ""),
    ("data", "data."),
    ("ephemeral", "ephemeral."),
    ("output", "output."),
];

/// The arguments of a module call on which all of that module depends.
const CALL_ARGUMENTS: [&str; 3] = ["count", "for_each", "depends_on"];

#[derive(Default)]
pub(crate) struct Lifecycles {
    apps: Vec<AppBlock>,
    /// Whether the files were read, and none has `replace_triggered_by`.
    lacks_triggers: bool,
}

/// A block of `homelab_app`, or a module that wasn't read and may have such blocks.
#[derive(Default)]
struct AppBlock {
    /// The app's name, if that is a literal.
    name: Option<String>,
    origin: Option<Origin>,
}

/// The resource that gives an app `create_before_destroy`.
pub(crate) struct Origin {
    pub(crate) address: String,
    pub(crate) is_inherited: bool,
}

impl Lifecycles {
    pub(super) fn read(files: &[File], root: &Path) -> Self {
        let mut graph = Graph::default();
        graph.add_module(files, &root.canonicalize().unwrap_or_default(), "", &[]);
        let origins = graph.origins();
        let block = |(address, name): &(String, Option<String>)| AppBlock {
            name: name.clone(),
            origin: origins.get(address.as_str()).map(|origin| Origin {
                address: (*origin).to_owned(),
                is_inherited: *origin != address.as_str(),
            }),
        };
        let mut apps = Vec::from_iter(graph.apps.iter().map(block));
        apps.extend(graph.has_unread_module.then(AppBlock::default));
        let has_trigger = |file: &File| file.text.contains("replace_triggered_by");
        Self {
            apps,
            lacks_triggers: !files.is_empty() && !files.iter().any(has_trigger),
        }
    }

    /// Whether the configuration may replace a resource without `-replace`, also in the first plan of `tofu destroy`.
    pub(crate) fn has_replace_triggers(&self) -> bool {
        !self.lacks_triggers
    }

    /// Whether a block has `app` as its literal name.
    pub(crate) fn declares(&self, app: &str) -> bool {
        self.apps.iter().any(|one| one.name.as_deref() == Some(app))
    }

    /// Whether a block that may declare `app` has `create_before_destroy`.
    pub(crate) fn may_create_first(&self, app: &str) -> bool {
        self.blocks_of(app).any(|one| one.origin.is_some())
    }

    /// Returns the origin of `create_before_destroy`, if each block that may declare `app` has it.
    pub(crate) fn creates_first(&self, app: &str) -> Option<&Origin> {
        let origins = self.blocks_of(app).map(|one| one.origin.as_ref());
        origins.collect::<Option<Vec<_>>>()?.first().copied()
    }

    /// Returns the blocks with this literal name, or else those without a literal name.
    fn blocks_of(&self, app: &str) -> impl Iterator<Item = &AppBlock> {
        let name = self.declares(app).then(|| app.to_owned());
        self.apps.iter().filter(move |one| one.name == name)
    }
}

/// The dependencies of a configuration. Each module has two further nodes: `call`, on which all its objects depend, and
/// `all`, which depends on them.
#[derive(Default)]
struct Graph {
    needs: BTreeMap<String, Vec<String>>,
    /// The resources that set `create_before_destroy`.
    marked: Vec<String>,
    /// The address and the literal name of each app.
    apps: Vec<(String, Option<String>)>,
    has_unread_module: bool,
}

impl Graph {
    /// Adds the module in `folder`, whose addresses begin with `prefix`. `callers` ends a cycle of modules.
    fn add_module(&mut self, files: &[File], folder: &Path, prefix: &str, callers: &[&Path]) {
        let callers = &[callers, &[folder]].concat();
        for file in files.iter().filter(|file| file.module == folder) {
            for (kind, start) in KINDS {
                for block in file.blocks(kind) {
                    self.add_block(prefix, start, block);
                }
            }
            let locals = file.blocks("locals");
            for local in locals.flat_map(|block| block.body.attributes()) {
                let needs = references(prefix, |all| all.visit_expr(&local.value));
                self.add(prefix, &format!("local.{}", local.key.as_str()), needs);
            }
            self.has_unread_module |= file.blocks("module").count() > file.calls().count();
            for (block, _, called) in file.calls() {
                let inner = self.add_call(prefix, block);
                if !callers.contains(&called.as_path()) {
                    self.add_module(files, &called, &inner, callers);
                }
            }
        }
    }

    fn add_block(&mut self, prefix: &str, start: &str, block: &Block) {
        let name = format!("{start}{}", labels(block));
        let needs = references(prefix, |all| all.visit_body(&block.body));
        self.add(prefix, &name, needs);
        let mut settings = block
            .body
            .get_blocks("lifecycle")
            .filter_map(|lifecycle| lifecycle.body.get_attribute("create_before_destroy"));
        if settings.any(|one| one.value.as_bool() == Some(true)) {
            self.marked.push(format!("{prefix}{name}"));
        }
        if name.starts_with("homelab_app.") {
            let literal = block.body.get_attribute("name");
            let literal = literal.and_then(|one| one.value.as_str().map(str::to_owned));
            self.apps.push((format!("{prefix}{name}"), literal));
        }
    }

    /// Adds the arguments of a `module` block. Returns the prefix of the called module.
    fn add_call(&mut self, prefix: &str, block: &Block) -> String {
        let module = format!("module.{}.", labels(block));
        for end in ["call", "all"] {
            self.add(prefix, &format!("{module}{end}"), Vec::new());
        }
        for argument in block.body.attributes() {
            let name = match argument.key.as_str() {
                key if CALL_ARGUMENTS.contains(&key) => format!("{module}call"),
                key => format!("{module}var.{key}"),
            };
            let needs = references(prefix, |all| all.visit_expr(&argument.value));
            self.add(prefix, &name, needs);
        }
        format!("{prefix}{module}")
    }

    fn add(&mut self, prefix: &str, name: &str, needs: Vec<String>) {
        let address = format!("{prefix}{name}");
        let all = self.needs.entry(format!("{prefix}all")).or_default();
        all.push(address.clone());
        let own = self.needs.entry(address).or_default();
        own.extend(needs.into_iter().chain([format!("{prefix}call")]));
    }

    /// Returns each address that has `create_before_destroy`, with a resource that sets it.
    fn origins(&self) -> BTreeMap<&str, &str> {
        let mut waiting = Vec::from_iter(self.marked.iter().map(|one| (&**one, &**one)));
        let mut origins = BTreeMap::from_iter(waiting.clone());
        while let Some((address, origin)) = waiting.pop() {
            for need in self.needs.get(address).into_iter().flatten() {
                origins.entry(need.as_str()).or_insert_with(|| {
                    waiting.push((need.as_str(), origin));
                    origin
                });
            }
        }
        origins
    }
}

fn labels(block: &Block) -> String {
    Vec::from_iter(block.labels.iter().map(|label| label.as_str())).join(".")
}

struct References(Vec<String>);

impl Visit for References {
    fn visit_traversal(&mut self, traversal: &Traversal) {
        self.0.extend(referenced(traversal));
        visit_traversal(self, traversal);
    }
}

/// Returns the addresses that `visit` finds in the module `prefix`.
fn references(prefix: &str, visit: impl FnOnce(&mut References)) -> Vec<String> {
    let mut found = References(Vec::new());
    visit(&mut found);
    Vec::from_iter(found.0.iter().map(|name| format!("{prefix}{name}")))
}

/// Like OpenTofu, reads a reference only up to a splat or a computed index.
fn referenced(traversal: &Traversal) -> Option<String> {
    let root = traversal.expr.as_variable()?.as_str();
    let mut names = Vec::new();
    for operator in &traversal.operators {
        match operator.value() {
            TraversalOperator::GetAttr(name) => names.push(name.as_str()),
            TraversalOperator::Index(Expression::String(_) | Expression::Number(_))
            | TraversalOperator::LegacyIndex(_) => {}
            _ => break,
        }
    }
    Some(match (root, &names[..]) {
        ("module", [call, output, ..]) => format!("module.{call}.output.{output}"),
        ("module", [call]) => format!("module.{call}.all"),
        ("data" | "ephemeral", [kind, name, ..]) => format!("{root}.{kind}.{name}"),
        (_, [name, ..]) => format!("{root}.{name}"),
        _ => return None,
    })
}
