//! Infers the variables of the shell that ran `docker compose up`, from the variables, ports and mounts of the containers.

use std::collections::BTreeMap;
use std::path::Path;

use super::context::Context;
use super::context::dotenv::Pair;
use super::docker::RunningService;
use super::environment::container::has_value;
use super::environment::declared;
use super::facts::mounts::normalize;
use super::files::local_path;

use super::ports;
use crate::yaml::Node;

/// A value with unset variables, and what Compose has made of it.
struct Equation<'a> {
    /// The texts before, between and after the variables.
    texts: Vec<String>,
    names: Vec<String>,
    value: &'a str,
}

/// Returns the variables that the shell must have had, as far as the containers show them.
pub(super) fn infer(services: &Node, context: &mut Context<'_>) -> BTreeMap<String, String> {
    let (options, mut equations) = (context.options, Vec::new());
    for (name, service) in services.entries().unwrap_or_default() {
        if let Some(container) = options.container(name) {
            equations.extend(of_environment(service, container, context));
            for node in items(service, "ports") {
                equations.extend(of_port(node, container, context));
            }
            for node in items(service, "volumes") {
                equations.extend(of_bind(node, container, context));
            }
        }
    }
    let mut shell = BTreeMap::new();
    // The solution of one can make another one unambiguous.
    while let Some(found) = equations.iter().find_map(|one| one.solve(&shell)) {
        shell.extend(found);
    }
    shell
}

fn of_environment<'a>(
    service: &Node,
    container: &'a RunningService,
    context: &mut Context<'_>,
) -> Vec<Equation<'a>> {
    let [usual, open] = both_ways(context, |context| declared(service, context).pairs);
    let usual = BTreeMap::from_iter(usual.iter().map(|pair| (&pair.key, pair)));
    let equation = |pair: Pair| {
        let value = container.environment.get(&pair.key)?;
        // A default that fits shows nothing, and another place may have another default.
        if usual
            .get(&pair.key)
            .is_some_and(|pair| has_value(pair, Some(value), context))
        {
            return None;
        }
        let (texts, names) = match &pair.value {
            Some(text) => context.variables.reveal(text),
            None => (vec![String::new(); 2], vec![pair.key]),
        };
        Some(Equation {
            texts,
            names,
            value,
        })
    };
    open.into_iter().filter_map(equation).collect()
}

fn of_port<'a>(
    node: &Node,
    container: &'a RunningService,
    context: &mut Context<'_>,
) -> Option<Equation<'a>> {
    let [usual, open] = both_ways(context, |context| ports::parse(node, context).ok());
    let (usual, open) = (usual?, open?);
    let protocol = if usual.is_udp { "udp" } else { "tcp" };
    let value = container
        .ports
        .get(&format!("{}/{protocol}", usual.target.known()?))?;
    let (texts, names) = context.variables.reveal(&open.published?);
    (usual.published?.known() != Some(value)).then_some(Equation {
        texts,
        names,
        value,
    })
}

fn of_bind<'a>(
    node: &Node,
    container: &'a RunningService,
    context: &mut Context<'_>,
) -> Option<Equation<'a>> {
    let [usual, open] = both_ways(context, |context| match node.get("source") {
        Some(source) => context
            .text(source)
            .ok()
            .zip(context.text(node.get("target")?).ok()),
        None => {
            let mut parts = context
                .text(node)
                .ok()?
                .split(|letter| letter == ':')
                .into_iter();
            parts.next().zip(parts.next())
        }
    });
    let ((usual, target), (open, _)) = (usual?, open?);
    let value = container
        .binds
        .get(&normalize(Path::new(target.known()?)))?;
    if local_path(&usual, context).is_some_and(|path| normalize(&path) == *value) {
        return None;
    }
    let (mut texts, mut names) = context.variables.reveal(&open);
    let first = texts.first_mut()?;
    if let Some(rest) = first.strip_prefix("./") {
        *first = format!("{}/{rest}", normalize(context.options.folder()));
    } else if let Some(rest) = first.strip_prefix('~') {
        *first = rest.to_owned();
        texts.insert(0, String::new());
        names.insert(0, "HOME".to_owned());
    }
    let last = texts.last_mut()?;
    last.truncate(last.trim_end_matches('/').len());
    Some(Equation {
        texts,
        names,
        value,
    })
}

fn items<'n>(service: &'n Node, key: &str) -> &'n [Node] {
    let list = service.get(key);
    list.and_then(|list| list.items().ok()).unwrap_or_default()
}

/// Reads with the defaults of `${NAME:-default}`, and then without them.
fn both_ways<T>(context: &mut Context<'_>, read: impl Fn(&mut Context<'_>) -> T) -> [T; 2] {
    [false, true].map(|ignores_defaults| {
        context.ignores_defaults = ignores_defaults;
        read(context)
    })
}

impl Equation<'_> {
    /// Returns the values of the variables that `known` lacks, if there are some and they have exactly one solution.
    fn solve(&self, known: &BTreeMap<String, String>) -> Option<Vec<(String, String)>> {
        let (mut texts, mut names) = (vec![self.texts.first()?.clone()], Vec::new());
        for (name, text) in self.names.iter().zip(&self.texts[1..]) {
            if let Some(value) = known.get(name) {
                texts.last_mut()?.extend([value.as_str(), text]);
            } else {
                names.push(name.clone());
                texts.push(text.clone());
            }
        }
        let [first, between @ .., last] = &texts[..] else {
            return None;
        };
        let middle = self.value.strip_prefix(first)?.strip_suffix(last)?;
        let (mut left, mut right) = (vec![middle], vec![middle]);
        for (early, late) in between.iter().zip(between.iter().rev()) {
            let (value, rest) = left.pop()?.split_once(early)?;
            left.extend([value, rest]);
            let (rest, value) = right.pop()?.rsplit_once(late)?;
            right.extend([value, rest]);
        }
        right.reverse();
        (left == right).then(|| {
            names
                .into_iter()
                .zip(left.into_iter().map(str::to_owned))
                .collect()
        })
    }
}
