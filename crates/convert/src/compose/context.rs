//! The state of one conversion, and the readers for the kinds of values that Compose has.

pub(super) mod dotenv;
pub(super) mod interpolate;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::time::Duration;

use domain_spec::value::duration;

use super::cache::Cache;
use super::converted::ConvertedService;
use super::exports::Exports;
use super::grouping::JointStack;
use super::neighbours::Neighbours;
use super::options::{Layout, Options};
use super::text::Text;
use super::variables::Variables;
use crate::hcl::Expr;
use crate::input;
use crate::report::{Diagnostic, Location, Report, Result};
use crate::yaml::{Node, Value};
use dotenv::Pair;
use interpolate::Scope;

/// The limit for all text that variables and files add. Without it, ten short lines of `.env` could fill the memory.
const MAX_EXPANSION: usize = 16 << 20;

/// A step reads `options`, `neighbours` and `project`. It writes `report`, `variables` and `output`.
pub(super) struct Context<'a> {
    pub(super) options: &'a Options,
    pub(super) neighbours: &'a Neighbours,
    /// The loader sets it, before the first step.
    pub(super) project: ProjectNames,

    pub(super) report: Report,
    pub(super) variables: Variables,
    pub(super) output: Output,

    /// The values for interpolation: of the main file, and then of each `include`, with the number of its parent.
    scopes: Vec<(Option<usize>, Scope)>,
    /// The bytes that count against [`MAX_EXPANSION`].
    expansion: usize,
    /// Whether `${NAME:-default}` stays an unset variable, so that a container can tell its value.
    pub(super) ignores_defaults: bool,
}

#[derive(Default)]
pub(super) struct ProjectNames {
    /// The name in the result.
    pub(super) name: String,
    /// The name in Docker, with which the project's networks and volumes begin there.
    pub(super) compose_name: String,
    /// The value of `${COMPOSE_PROJECT_NAME}`.
    pub(super) name_variable: Option<String>,
    /// Whether the input names the project.
    pub(super) has_chosen_name: bool,
}

/// What the steps produce besides their HCL.
#[derive(Default)]
pub(super) struct Output {
    pub(super) images: BTreeSet<String>,
    /// The config files for the output folder, by their path in it.
    pub(super) copies: BTreeMap<PathBuf, Vec<u8>>,
    pub(super) exports: Exports,
    pub(super) services: Vec<ConvertedService>,
    /// The services whose own data stays on the member.
    pub(super) unprotected: BTreeSet<String>,
}

impl<'a> Context<'a> {
    /// Reads the values for interpolation.
    pub(super) fn new(
        options: &'a Options,
        neighbours: &'a Neighbours,
        cache: &mut Cache,
    ) -> Result<Self> {
        let mut context = Self {
            options,
            neighbours,
            project: ProjectNames::default(),
            report: Report::default(),
            variables: Variables::new(options.stored_secrets.clone()),
            output: Output::default(),
            scopes: vec![(None, Scope::new())],
            expansion: 0,
            ignores_defaults: false,
        };
        if options.running().is_some() {
            options
                .environment
                .keys()
                .for_each(|name| context.variables.keep_private(name));
        }
        for path in &options.env_files {
            // Docker also records the path of a pipe.
            if options.running().is_some() && !input::is_file(options.files(), path) {
                context.report.warn(
                    &Location::of_file(path),
                    "The file is missing, so the variables have the values of the containers.",
                );
            } else {
                context.define(0, path, &cache.env_file(options.files(), path)?)?;
            }
        }
        if options.env_files.is_empty() {
            context.define_defaults(0, options.folder())?;
        }
        Ok(context)
    }

    /// Returns the name of the project, if the result shares its folder with other HCL.
    pub(super) fn namespace(&self) -> Option<&str> {
        (self.options.layout == Layout::Shared).then_some(&self.project.name)
    }

    /// Returns a name of HCL that no other conversion in the folder has.
    pub(super) fn qualify(&self, name: &str) -> String {
        match self.namespace() {
            Some(namespace) => format!("{}_{name}", crate::hcl::identifier(namespace)),
            None => name.to_owned(),
        }
    }

    /// Returns the name of the file that gets the apps.
    pub(super) fn file_name(&self) -> String {
        format!("{}.tf", self.namespace().unwrap_or("main"))
    }

    /// Returns the stack that the project shares with others.
    pub(super) fn joint_stack(&self) -> Option<&'a JointStack> {
        self.neighbours.grouping.stack(&self.project.name)
    }

    pub(super) fn stack_name(&self) -> &str {
        self.joint_stack()
            .map_or(&self.project.name, |joint| &joint.name)
    }

    /// Counts bytes against [`MAX_EXPANSION`].
    pub(super) fn charge(&mut self, bytes: usize, location: &Location) -> Result<()> {
        self.expansion += bytes;
        if self.expansion > MAX_EXPANSION {
            return Err(Diagnostic::error(
                location,
                "Variables and files add more than the limit of 16 MiB to the project.",
            ));
        }
        Ok(())
    }

    /// Whether the project is above the limit, so that the conversion must read no more files.
    pub(super) fn is_exhausted(&self) -> bool {
        self.expansion > MAX_EXPANSION
    }

    /// Returns a setting of Compose itself, such as `COMPOSE_PROFILES`.
    pub(super) fn setting(&self, name: &str) -> Option<&str> {
        let of_file = || self.scopes[0].1.get(name)?.0.known();
        self.options
            .environment
            .get(name)
            .map(String::as_str)
            .or_else(of_file)
            .filter(|value| !value.is_empty())
    }

    /// Reads a scalar whose variables may stay variables.
    pub(super) fn text(&mut self, node: &Node) -> Result<Text> {
        self.interpolate(node.text()?, &Scope::new(), &node.location)
    }

    /// Reads a scalar that the converter must know now.
    pub(super) fn value(&mut self, node: &Node) -> Result<String> {
        let text = self.text(node)?;
        self.known(&text, &node.location).map(str::to_owned)
    }

    pub(super) fn known<'t>(&self, text: &'t Text, location: &Location) -> Result<&'t str> {
        text.known().ok_or_else(|| {
            let shown = self.variables.describe(text);
            Diagnostic::error(location, format!("The converter needs the value of `{shown}`, but a variable is unset or secret. Set it in `.env`, or write the value here."))
        })
    }

    /// Reads a scalar for an attribute that OpenTofu stores.
    pub(super) fn expr(&mut self, node: &Node) -> Result<Expr> {
        let text = self.text(node)?;
        self.public(&text, &node.location)
    }

    /// Returns `text` for an attribute that OpenTofu stores.
    pub(super) fn public(&mut self, text: &Text, location: &Location) -> Result<Expr> {
        if let Some(secret) = text.variables().find(|id| self.variables.is_secret(*id)) {
            let name = self.variables.name(secret);
            return Err(Diagnostic::error(
                location,
                format!(
                    "The setting uses the secret `{name}`, and OpenTofu would store it. If it is no secret, write its value here."
                ),
            ));
        }
        Ok(self.variables.expr(text))
    }

    pub(super) fn flag(&mut self, node: &Node) -> Result<bool> {
        match self.value(node)?.to_ascii_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            _ => Err(node.error("Expected `true` or `false`.")),
        }
    }

    /// Reads an optional flag that is off by default.
    pub(super) fn is_on(&mut self, node: Option<&Node>) -> Result<bool> {
        node.map_or(Ok(false), |node| self.flag(node))
    }

    pub(super) fn duration(&mut self, node: &Node) -> Result<Duration> {
        duration::parse(&self.value(node)?)
            .map_err(|error| node.error(format!("The duration {error}. Write it like `1m30s`.")))
    }

    /// Calls `read` for each item of a list, or for a lone value. Reports each error, and goes on.
    pub(super) fn each<'n>(
        &mut self,
        node: &'n Node,
        mut read: impl FnMut(&'n Node, &mut Self) -> Result<()>,
    ) {
        for item in node.items().unwrap_or(std::slice::from_ref(node)) {
            let result = read(item, self);
            self.report.ok(result);
        }
    }

    /// Reads a mapping, or a list of `KEY=value`. The last value of a key wins.
    pub(super) fn pairs(&mut self, node: &Node) -> Vec<Pair> {
        let mut pairs = Vec::new();
        for (key, value) in entries(node) {
            let pair = self.pair(key, value);
            pairs.extend(self.report.ok(pair));
        }
        last_wins(pairs, |pair| pair.key.clone())
    }

    fn pair(&mut self, key: Option<&str>, node: &Node) -> Result<Pair> {
        let location = node.location.clone();
        if let Some(key) = key {
            let value = (!node.is_null()).then(|| self.text(node)).transpose()?;
            return Ok(Pair {
                key: key.to_owned(),
                value,
                // In a mapping, Compose gives a key without a value only that of the main project.
                location: location.with_scope(0),
            });
        }
        let text = self.text(node)?;
        let (key, value) = text
            .split_once('=')
            .map_or((text, None), |(key, value)| (key, Some(value)));
        Ok(Pair {
            key: self.variables.describe_unknown(&key),
            value,
            location,
        })
    }
}

/// Flattens a setting that may be a list or a mapping, or both after a merge. An item of a list has no key.
pub(super) fn entries(node: &Node) -> Vec<(Option<&str>, &Node)> {
    match &node.value {
        Value::Null => Vec::new(),
        Value::Scalar { .. } => vec![(None, node)],
        Value::Sequence(items) => items.iter().flat_map(entries).collect(),
        Value::Mapping(all) => all
            .iter()
            .filter(|(_, value)| value.tag.as_deref() != Some("reset"))
            .map(|(key, value)| (Some(&**key), value))
            .collect(),
    }
}

/// Keeps one item for each key: the last one, at the place of the first.
pub(super) fn last_wins<T>(items: Vec<T>, key: impl Fn(&T) -> String) -> Vec<T> {
    let (mut kept, mut places) = (Vec::new(), HashMap::new());
    for item in items {
        let place = *places.entry(key(&item)).or_insert(kept.len());
        match kept.get_mut(place) {
            Some(earlier) => *earlier = item,
            None => kept.push(item),
        }
    }
    kept
}
