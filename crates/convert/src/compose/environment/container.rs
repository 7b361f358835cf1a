//! Gives a service the variables of its container. The shell that started it is gone, and its files may have changed since.

use super::Declared;
use crate::compose::context::Context;
use crate::compose::context::dotenv::Pair;
use crate::compose::docker::RunningService;
use crate::yaml::Node;

pub(in crate::compose) fn has_value(
    pair: &Pair,
    value: Option<&String>,
    context: &Context<'_>,
) -> bool {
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
