//! Chooses the services that become jobs. A Compose file rarely says that a program ends, so most choices are guesses.

mod signs;

use super::app::{App, Role};
use super::context::Context;
use crate::yaml::Node;
use signs::{Restart, Signs};

/// Why a service gets its role.
enum Reason<'a> {
    /// `--job` or `--app` names it.
    Chosen(Role),
    /// Nothing suggests that it ends.
    Default,
    /// This service waits for its end.
    Awaited(&'a str),
    NeverRestarts,
    /// It restarts only after a failure, and has the name of a task.
    Task,
    /// Its `restart` lets it end, but it has this sign of a server.
    Server(String),
    /// It could be a worker or a task.
    Unclear,
}

/// Sets the role of each service. `services` also has those that aren't converted.
pub(super) fn choose(apps: &mut [App<'_>], services: &Node, context: &mut Context<'_>) {
    let options = context.options;
    for name in options.jobs.iter().filter(|job| options.apps.contains(job)) {
        let message = format!("Both `--job` and `--app` name {name}. Remove one of them.");
        context.report.error(&services.location, message);
    }
    let neighbours = signs::Neighbours::read(services, context);
    for app in apps {
        let signs = Signs::read(app.service, app.node, &neighbours, context);
        let is_in = |names: &[String]| names.iter().any(|name| name == app.service);
        let reason = if is_in(&options.jobs) {
            Reason::Chosen(Role::Job)
        } else if is_in(&options.apps) {
            Reason::Chosen(Role::App)
        } else {
            guess(&signs)
        };
        app.role = match reason {
            Reason::Chosen(role) => role,
            Reason::Awaited(_) | Reason::NeverRestarts | Reason::Task => Role::Job,
            Reason::Default | Reason::Server(_) | Reason::Unclear => Role::App,
        };
        explain(app, &reason, &signs, context);
        if app.is_job() {
            drop_server_settings(app, context);
        }
    }
}

/// Many workers without a port have `restart: on-failure`, so that setting alone makes no job.
fn guess<'a>(signs: &Signs<'a>) -> Reason<'a> {
    if let Some(other) = signs.awaited_by {
        return Reason::Awaited(other);
    }
    match (signs.restart, &signs.of_server) {
        (Restart::Always, _) | (Restart::Unset, Some(_)) => Reason::Default,
        (Restart::Unset, None) if signs.has_task_name => Reason::Unclear,
        (Restart::Unset, None) => Reason::Default,
        (_, Some(sign)) => Reason::Server(sign.clone()),
        (Restart::Never, None) => Reason::NeverRestarts,
        (Restart::OnFailure, None) if signs.has_task_name => Reason::Task,
        (Restart::OnFailure, None) => Reason::Unclear,
    }
}

fn explain(app: &mut App<'_>, reason: &Reason<'_>, signs: &Signs<'_>, context: &mut Context<'_>) {
    let (service, location, report) = (app.service, &signs.location, &mut context.report);
    let to_app = format!("If it keeps running, convert with `--app {service}`.");
    let to_job = format!("If it ends by itself, convert with `--job {service}`.");
    let guess = match reason {
        Reason::Chosen(_) | Reason::Default => None,
        Reason::Awaited(other) => Some(format!(
            "{service} becomes a job, because {other} waits for its end."
        )),
        Reason::NeverRestarts => Some(format!(
            "{service} becomes a job, because Docker never restarts it and it doesn't look like a server. {to_app}"
        )),
        Reason::Task => Some(format!(
            "{service} becomes a job, because Docker restarts it only after a failure and it has the name of a task. {to_app}"
        )),
        Reason::Server(sign) if !signs.has_task_name => Some(format!(
            "{service} becomes an app although its `restart` lets it end, because {sign}. {to_job}"
        )),
        Reason::Server(_) | Reason::Unclear => {
            report.warn(location, format!("{service} becomes an app. Whatever `restart` says, an app that exits with 0 fails the apply. {to_job}"));
            None
        }
    };
    if let Some(guess) = guess {
        report.guess(location, &guess);
        app.comments.push(guess);
    }
    if app.is_job() {
        report.warn(&app.node.location, "A job runs in the first apply and after each change of its declaration, not at each start of the project. If it fails or takes over an hour, the apply fails. Set `timeout` for a longer one.");
    }
}

/// Takes the keys that a job has no attribute for.
fn drop_server_settings(job: &mut App<'_>, context: &mut Context<'_>) {
    job.fields.ignore(
        &["healthcheck"],
        "A job has no health check. Its exit code decides.",
        &mut context.report,
    );
    job.fields.ignore(
        &["labels", "label_file"],
        "Labels have no effect on a job, and no route leads to it.",
        &mut context.report,
    );
    if let Some(ports) = job.fields.take("ports") {
        context.report.warn(
            &ports.location,
            "`ports` is left out, because a job publishes no ports.",
        );
    }
}
