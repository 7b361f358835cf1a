//! Converts `healthcheck`.

use std::time::Duration;

use domain::app::spec::HEALTHY_DEADLINE;
use domain::value::duration;

use super::Result;
use super::app::App;
use super::command::{self, shell};
use super::context::Context;
use super::secrets::{KnownSecrets, conceal_arguments};
use super::text::Text;
use crate::hcl::{Expr, Object};
use crate::report::Location;
use crate::yaml::{Fields, Node};

/// The shortest `timeout` and `interval` that the provider accepts.
const SHORTEST: Duration = Duration::from_secs(1);

pub(super) struct Check {
    command: Vec<Text>,
    timeout: Option<Duration>,
    interval: Option<Duration>,
    start_period: Option<Duration>,
    location: Location,
}

pub(super) fn read(app: &mut App<'_>, context: &mut Context<'_>) -> Option<Check> {
    let mut check = app.convert("healthcheck", context, |_, node, context| {
        parse(node, context)
    })??;
    conceal_arguments(
        &mut check.command,
        &format!("{}_PASSWORD", app.label.to_uppercase()),
        &check.location,
        &mut context.variables,
    );
    Some(check)
}

fn parse(node: &Node, context: &mut Context<'_>) -> Result<Option<Check>> {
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
    let Some(test) = test.filter(|_| disable.is_none() || context.is_on(disable) != Ok(true))
    else {
        context.report.ignore(&node.location, NO_CHECK);
        return Ok(None);
    };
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
        Some(("NONE", _)) => {
            context.report.ignore(&node.location, NO_CHECK);
            return Ok(None);
        }
        _ => return Err(test.error("The list of `test` must begin with CMD, CMD-SHELL or NONE.")),
    };
    Ok(Some(Check {
        command,
        timeout,
        interval,
        start_period,
        location: test.location.clone(),
    }))
}

const NO_CHECK: &str =
    "The app counts as healthy while it runs. Incus doesn't run the HEALTHCHECK of an image.";

pub(super) fn write(
    app: &mut App<'_>,
    check: Option<Check>,
    known: &KnownSecrets,
    context: &mut Context<'_>,
) {
    let Some(Check {
        command,
        timeout,
        interval,
        start_period,
        location,
    }) = check
    else {
        return;
    };
    let mut words = Vec::from_iter(
        command
            .iter()
            .map(|word| known.conceal(word, &location, &mut context.variables)),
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
    let health = app.body.child("health");
    health
        .set("check", Object::default().with("exec", exec))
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
