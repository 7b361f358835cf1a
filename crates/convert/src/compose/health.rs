//! Converts `healthcheck`.

mod default;
mod images;

use std::time::Duration;

use domain_spec::app::HEALTHY_DEADLINE;
use domain_spec::value::duration;

use super::app::App;
use super::command::{self, shell};
use super::conceal::{KnownSecrets, conceal_arguments};
use super::context::Context;
use super::text::Text;
use crate::hcl::{Expr, Object};
use crate::report::{Location, Result};
use crate::yaml::{Fields, Node};
pub(super) use default::add_defaults;

/// The shortest `timeout` and `interval` that the provider accepts.
const SHORTEST: Duration = Duration::from_secs(1);

enum Test {
    Command(Vec<Text>),
    /// A `healthcheck` without a `test` changes only the times of the image's HEALTHCHECK.
    OfImage,
    Disabled,
}

pub(super) struct Check {
    test: Test,
    timeout: Option<Duration>,
    interval: Option<Duration>,
    start_period: Option<Duration>,
    location: Location,
}

pub(super) fn read(app: &mut App<'_>, context: &mut Context<'_>) -> Option<Check> {
    let mut check = app.convert("healthcheck", context, |_, node, context| {
        parse(node, context)
    })?;
    if let Test::Command(command) = &mut check.test {
        conceal_arguments(
            command,
            &format!("{}_PASSWORD", app.label.to_uppercase()),
            &check.location,
            &mut context.variables,
        );
    }
    Some(check)
}

fn parse(node: &Node, context: &mut Context<'_>) -> Result<Check> {
    let mut fields = Fields::of(node)?;
    let [test, disable] = ["test", "disable"].map(|key| fields.take(key));
    let [timeout, interval, start_period] = ["timeout", "interval", "start_period"].map(|key| {
        let time = context.duration(fields.take(key)?);
        context
            .report
            .ok(time)
            .filter(|time| !time.is_zero())
            .map(|time| time.max(SHORTEST))
    });
    for ignored in ["retries", "start_interval"]
        .into_iter()
        .filter_map(|key| fields.take(key))
    {
        context.report.ignore(&ignored.location, "A rollout repeats a health check until its deadline, and the agent counts three failures.");
    }
    fields.finish(&mut context.report);
    Ok(Check {
        location: test.unwrap_or(node).location.clone(),
        test: match test {
            _ if context.is_on(disable)? => Test::Disabled,
            Some(test) => parse_test(test, context)?,
            None => Test::OfImage,
        },
        timeout,
        interval,
        start_period,
    })
}

fn parse_test(test: &Node, context: &mut Context<'_>) -> Result<Test> {
    let words = if test.items().is_ok() {
        command::words(test, context)?
    } else {
        vec!["CMD-SHELL".into(), context.text(test)?]
    };
    let command = match words
        .split_first()
        .map(|(kind, rest)| (kind.as_str(), rest))
    {
        Some(("CMD", rest)) => rest.to_vec(),
        Some(("CMD-SHELL", rest)) => [&["/bin/sh".into(), "-c".into()], rest].concat(),
        Some(("NONE", _)) => return Ok(Test::Disabled),
        None => return Ok(Test::OfImage),
        _ => return Err(test.error("The list of `test` must begin with CMD, CMD-SHELL or NONE.")),
    };
    Ok(Test::Command(command))
}

/// Gives an app the HEALTHCHECK of its image, unless it has a check.
pub(super) fn require(app: &mut App<'_>, location: &Location) {
    let health = app.body.child("health");
    if health.get("check").is_none() {
        health
            .set("check", Object::default().with("image", Object::default()))
            .origin(location);
    }
}

pub(super) fn write(
    app: &mut App<'_>,
    check: Option<Check>,
    known: &KnownSecrets,
    context: &mut Context<'_>,
) {
    let Some(Check {
        test,
        timeout,
        interval,
        start_period,
        location,
    }) = check
    else {
        return;
    };
    let (kind, settings) = match test {
        Test::Command(command) => (
            "exec",
            exec(app, &command, timeout, &location, known, context),
        ),
        Test::OfImage => {
            if timeout.is_some() {
                context.report.warn(
                    &location,
                    "The image's HEALTHCHECK keeps its own `timeout`. Add a `test` to change that.",
                );
            }
            ("image", Object::default())
        }
        Test::Disabled => ("running", Object::default()),
    };
    let health = app.body.child("health");
    health
        .set("check", Object::default().with(kind, settings))
        .origin(&location);
    if let Some(interval) = interval {
        health.set("interval", duration::format(interval));
    }
    if let Some(start_period) = start_period {
        health.set(
            "healthy_deadline",
            duration::format(HEALTHY_DEADLINE.saturating_add(start_period)),
        );
    }
}

fn exec(
    app: &mut App<'_>,
    command: &[Text],
    timeout: Option<Duration>,
    location: &Location,
    known: &KnownSecrets,
    context: &mut Context<'_>,
) -> Object {
    let mut words = Vec::from_iter(
        command
            .iter()
            .map(|word| known.conceal(word, "The health check", location, &mut context.variables)),
    );
    if words.iter().any(|word| context.variables.has_secret(word))
        && !shell::move_script_secrets(&mut words, app, context)
    {
        words = shell::wrap("exec", &words, app, context);
    }
    let mut exec = Object::default().with(
        "command",
        Expr::list(words.iter().map(|word| context.variables.expr(word))),
    );
    if let Some(timeout) = timeout {
        exec.set("timeout", duration::format(timeout));
    }
    exec
}
