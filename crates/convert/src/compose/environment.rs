//! Converts `environment` and `env_file` to `workload.environment` and `secrets_wo`.

pub(super) mod container;
mod json;

use super::app::App;
use super::conceal::{KnownSecrets, conceal_places};
use super::context::dotenv::{self, Format, Locals, Pair};
use super::context::interpolate::Scope;
use super::context::{Context, entries, last_wins};
use super::secrets::{Program, is_secret};
use super::variables::VariableKind;
use super::{engine, network};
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

/// Reads `environment` before the files, because they can use its values.
pub(super) fn declared(service: &Node, context: &mut Context<'_>) -> Declared {
    let mut own = service
        .get("environment")
        .map(|node| context.pairs(node))
        .unwrap_or_default();
    inherit(&mut own, &Scope::new(), context);
    let mut files = Vec::new();
    if let Some(list) = service.get("env_file") {
        context.each(list, |node, context| {
            EnvFile::of(node, context).map(|file| files.push(file))
        });
    }
    let (mut pairs, mut missing, mut locals) = (Vec::new(), Vec::new(), Locals::fixed(&own));
    for file in last_wins(files, |file| file.path.clone()) {
        let path = context.options.folder().join(&file.path);
        if context.is_exhausted() {
            break;
        } else if context.options.files().metadata(&path).is_ok() {
            let more = dotenv::read(&path, file.format, &mut locals, context);
            let mut more = context.report.ok(more).unwrap_or_default();
            inherit(&mut more, &locals.values, context);
            pairs.extend(more);
        } else if file.is_required {
            missing.push((file.path, file.location));
        } else {
            context
                .report
                .ignore(&file.location, "The optional file is missing.");
        }
    }
    pairs.extend(own);
    let pairs = last_wins(pairs, |pair| pair.key.clone());
    for pair in pairs.iter().filter(|pair| pair.value.is_none()) {
        context.report.ignore(
            &pair.location,
            "A variable without a value stays unset, as in Compose.",
        );
    }
    Declared { pairs, missing }
}

/// Gives each key without a value that of the shell, of `.env` or of `local`.
fn inherit(pairs: &mut [Pair], local: &Scope, context: &mut Context<'_>) {
    for pair in pairs.iter_mut().filter(|pair| pair.value.is_none()) {
        let inherited = context.lookup(&pair.key, local, &pair.location);
        pair.value = context.report.ok(inherited).flatten();
    }
}

/// An entry of `env_file`.
struct EnvFile {
    path: String,
    is_required: bool,
    format: Format,
    location: Location,
}

impl EnvFile {
    fn of(node: &Node, context: &mut Context<'_>) -> Result<Self> {
        let [mut path, mut required, mut format] = [Some(node), None, None];
        if let Ok(mut fields) = Fields::of(node) {
            [path, required, format] = ["path", "required", "format"].map(|key| fields.take(key));
            fields.finish(&mut context.report);
        }
        Ok(Self {
            path: context.value(path.ok_or_else(|| node.error("The entry has no `path`."))?)?,
            is_required: required.map_or(Ok(true), |flag| context.flag(flag))?,
            format: format.map_or(Format::Compose, |_| Format::Raw),
            location: node.location.clone(),
        })
    }
}

/// Warns of unquoted values that Compose reads as a number, a date or a boolean, and then prints in another way.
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
                    || ["0x", "0o", "0b"]
                        .iter()
                        .filter_map(|base| text.strip_prefix(base))
                        .any(|digits| i64::from_str_radix(digits, 16).is_ok())
                    || text
                        .split('-')
                        .map(|part| part.parse::<u16>().map_or(0, |_| part.len()))
                        .eq([4, 2, 2])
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
        let mut value = known.conceal(&value, &key, &location, &mut context.variables);
        engine::read(app, &key, &value, &location, context);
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
