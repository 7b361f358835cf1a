//! Gives a service the variables of its container. The shell that started it is gone, and its files may have changed since.

use std::collections::BTreeMap;

use super::{Declared, declared};
use crate::compose::context::Context;
use crate::compose::context::dotenv::Pair;
use crate::compose::docker::RunningService;
use crate::yaml::Node;

/// A value with unset variables, and what Compose has made of it.
struct Equation<'a> {
    /// The texts before, between and after the variables.
    texts: Vec<String>,
    names: Vec<String>,
    value: &'a str,
}

/// Returns the variables that the shell must have had, as far as the containers show them.
pub(in crate::compose) fn infer_shell(
    services: &Node,
    context: &mut Context<'_>,
) -> BTreeMap<String, String> {
    let (options, mut equations) = (context.options, Vec::new());
    for (name, service) in services.entries().unwrap_or_default() {
        if let Some(container) = options.container(name) {
            equations.extend(equations_of(service, container, context));
        }
    }
    let mut shell = BTreeMap::new();
    // The solution of one can make another one unambiguous.
    while let Some(found) = equations.iter().find_map(|one| one.solve(&shell)) {
        shell.extend(found);
    }
    shell
}

fn equations_of<'a>(
    service: &Node,
    container: &'a RunningService,
    context: &mut Context<'_>,
) -> Vec<Equation<'a>> {
    let [usual, open] = [false, true].map(|ignores_defaults| {
        context.ignores_defaults = ignores_defaults;
        declared(service, context).pairs
    });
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

fn has_value(pair: &Pair, value: Option<&String>, context: &Context<'_>) -> bool {
    match (&pair.value, value) {
        (Some(text), Some(value)) => context.variables.reveal(text).0 == [value.as_str()],
        (own, value) => own.is_none() && value.is_none(),
    }
}

/// Returns the variables of the container. Those that it shares with the file keep their form.
pub(super) fn follow(
    declared: Declared,
    container: &RunningService,
    service: &Node,
    context: &mut Context<'_>,
) -> Vec<Pair> {
    let Declared { mut pairs, missing } = declared;
    let image = context.options.destination.images.get(&container.image);
    let of_image = image.and_then(|image| image.variables.as_ref());
    let is_of_image =
        |key: &String| key == "PATH" || of_image.is_none_or(|names| names.contains(key));
    let mut added = Vec::new();
    for key in container.environment.keys() {
        // A missing file may have changed a variable of the image.
        if (!missing.is_empty() || !is_of_image(key)) && pairs.iter().all(|pair| pair.key != *key) {
            let location = missing
                .first()
                .map_or(&service.location, |(_, location)| location);
            added.push(Pair {
                key: key.clone(),
                value: None,
                location: location.clone(),
            });
        }
    }
    pairs.extend(added);
    for pair in &mut pairs {
        let (key, value) = (&pair.key, container.environment.get(&pair.key));
        if has_value(pair, value, context) {
            continue;
        }
        let warning = match (missing.first(), value) {
            (Some((path, _)), Some(_)) if pair.value.is_none() => format!(
                "The file {path} is missing, so the app gets all variables of its container."
            ),
            (_, Some(_)) => format!(
                "{key} has another value in the container than in the files. The app gets that of the container."
            ),
            (_, None) => format!("{key} is left out, because the container doesn't have it."),
        };
        context.report.warn(&pair.location, warning);
        context.variables.keep_private(key);
        pair.value = value.map(|value| context.variables.input(key, Some(value), &pair.location));
    }
    pairs
}
