//! Converts `environment` and `env_file` to `workload.environment` and `secrets_wo`.

pub(super) mod container;
mod json;

use super::app::App;
use super::conceal::{KnownSecrets, conceal_places};
use super::context::dotenv::{self, Format, Pair};
use super::context::interpolate::Scope;
use super::context::{Context, entries, last_wins};
use super::network;
use super::secrets::{Program, is_secret};
use super::variables::VariableKind;
use crate::report::{Location, Result};
use crate::yaml::{Fields, Node, Value};

/// The variables that a Compose file gives a service.
pub(super) struct Declared {
    pub(super) pairs: Vec<Pair>,
    /// The required files of `env_file` that don't exist.
    missing: Vec<(String, Location)>,
}

/// Returns the variables of a service.
pub(super) fn read(app: &mut App<'_>, context: &mut Context<'_>) -> Vec<Pair> {
    let [_, environment] = ["env_file", "environment"].map(|key| app.fields.take(key));
    let declared = declared(app.node, context);
    if let Some(running) = context.options.container(app.service) {
        return container::follow(declared, running, app.node, context);
    }
    environment.inspect(|node| warn_of_numbers(node, context));
    for (path, location) in declared.missing {
        let description = format!(
            "The file {path} is missing. Give its variables as a map, such as {{ NAME = \"value\" }}."
        );
        let name = path.trim_start_matches(['.', '/']);
        app.secret_maps.push(context.variables.ask(
            name,
            VariableKind::SecretMap(description),
            &location,
        ));
    }
    declared.pairs
}

/// A key without a value inherits one from the shell or from `.env`.
pub(super) fn declared(service: &Node, context: &mut Context<'_>) -> Declared {
    let (mut pairs, mut missing) = (Vec::new(), Vec::new());
    if let Some(files) = service.get("env_file") {
        context.each(files, |file, context| {
            read_file(file, &mut missing, context).map(|more| pairs.extend(more))
        });
    }
    if let Some(node) = service.get("environment") {
        pairs.extend(context.pairs(node));
    }
    let mut pairs = last_wins(pairs, |pair| pair.key.clone());
    for Pair {
        key,
        value,
        location,
    } in pairs.iter_mut().filter(|pair| pair.value.is_none())
    {
        let inherited = context.lookup(key, &Scope::new(), location);
        *value = context.report.ok(inherited).flatten();
        if value.is_none() {
            context.report.ignore(
                location,
                "A variable without a value stays unset, as in Compose.",
            );
        }
    }
    Declared { pairs, missing }
}

fn read_file(
    node: &Node,
    missing: &mut Vec<(String, Location)>,
    context: &mut Context<'_>,
) -> Result<Vec<Pair>> {
    let (mut path, mut is_required, mut format) = (Some(node), true, Format::Compose);
    if let Ok(mut fields) = Fields::of(node) {
        path = fields.take("path");
        is_required = fields
            .take("required")
            .map_or(Ok(true), |flag| context.flag(flag))?;
        if fields.take("format").is_some() {
            format = Format::Raw;
        }
        fields.finish(&mut context.report);
    }
    let path = context.value(path.ok_or_else(|| node.error("The entry has no `path`."))?)?;
    let file = context.options.folder().join(&path);
    if context.is_exhausted() {
        return Ok(Vec::new());
    } else if context.options.files().metadata(&file).is_ok() {
        return dotenv::read(&file, format, context);
    } else if is_required {
        missing.push((path, node.location.clone()));
    } else {
        context
            .report
            .ignore(&node.location, "The optional file is missing.");
    }
    Ok(Vec::new())
}

/// Warns of unquoted values that Compose reads as a number or a boolean, and then prints in another way.
fn warn_of_numbers(environment: &Node, context: &mut Context<'_>) {
    for (key, node) in entries(environment) {
        let (
            Some(key),
            Value::Scalar {
                text,
                is_plain: true,
            },
        ) = (key, &node.value)
        else {
            continue;
        };
        let digits = text.replace('_', "");
        let is_respelled = match digits.parse::<f64>() {
            Ok(number) => {
                number.is_finite()
                    && number.to_string() != **text
                    && digits
                        .parse::<i64>()
                        .map_or(true, |whole| whole.to_string() != **text)
            }
            Err(_) => {
                matches!(&**text, "True" | "TRUE" | "False" | "FALSE")
                    || text
                        .strip_prefix("0x")
                        .is_some_and(|hex| i64::from_str_radix(hex, 16).is_ok())
            }
        };
        if is_respelled {
            context.report.warn(&node.location, format!("{key} keeps its text. Compose changes such a value without quotes: 0755 to 493, and 1.10 to 1.1. Check which one the app needs."));
        }
    }
}

/// Replaces the secrets with variables. Whole values come first, so that a variable gets the name of its best-known use.
pub(super) fn conceal(environments: &mut [Vec<Pair>], context: &mut Context<'_>) {
    for Pair {
        key,
        value,
        location,
    } in environments.iter_mut().flatten()
    {
        if let Some(value) = value
            .as_mut()
            .filter(|value| is_secret(key, value.as_str()))
        {
            *value = context.variables.conceal(value, key, location);
        }
    }
    for Pair {
        key,
        value,
        location,
    } in environments.iter_mut().flatten()
    {
        if let Some(value) = value {
            *value = conceal_places(
                value,
                Program::of(value.as_str()),
                &format!("{key}_PASSWORD"),
                location,
                &mut context.variables,
            );
            *value = context.variables.conceal_private(value, key, location);
        }
    }
}

pub(super) fn write(
    app: &mut App<'_>,
    pairs: Vec<Pair>,
    known: &KnownSecrets,
    context: &mut Context<'_>,
) {
    for Pair {
        key,
        value,
        location,
    } in pairs
    {
        let Some(value) = value else { continue };
        if key.is_empty()
            || key.contains(|letter: char| {
                letter.is_whitespace() || letter.is_control() || "=$:".contains(letter)
            })
        {
            context.report.error(&location, "The name of the variable is not valid. Write `NAME=value` without spaces, and set each variable that the name has.");
            continue;
        }
        let mut value = known.conceal(&value, &location, &mut context.variables);
        network::warn_of_docker_dns(value.as_str(), &location, context);
        if let Some(line) = json::on_one_line(&value) {
            value = line;
            context.report.guess(
                &location,
                format!("{key} seems to be JSON. It gets one line, because Incus allows no line break in a variable."),
            );
        }
        let length = value.as_str().trim_end_matches('\n').len();
        if length < value.as_str().len() {
            value = value.slice(0..length);
            context.report.warn(
                &location,
                format!("{key} loses the line break at its end, because Incus allows none."),
            );
        }
        if value.as_str().contains(['\n', '\r', '\0']) {
            let reason = format!("has a line break in {key}, and Incus allows none in a variable");
            context.report.ok::<()>(Err(app.refuse(
                &location,
                &reason,
                "Write it on one line or put it into a file",
            )));
        }
        let expr = context.variables.expr(&value);
        app.secret_names.claim(&key, '_');
        let target = if context.variables.has_secret(&value) {
            app.secrets()
        } else {
            app.environment.insert(key.clone(), value);
            app.workload().child("environment")
        };
        target.set(&key, expr).origin(&location);
    }
}
