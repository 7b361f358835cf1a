//! Says where each project runs after a migration, and what to type next.

use std::io::{self, Write as _};
use std::process::ExitCode;

use domain_automation::migrate::{Group, Phase, lost_names};

use super::migration::Migration;
use super::preview::title;
use super::switch::Outcome;
use crate::fleet::{Result, text};
use crate::output::plain;

/// Returns the exit code, which is 1 unless each group has reached its goal.
pub(super) async fn print(migration: &Migration<'_>, outcomes: &[Outcome]) -> Result<ExitCode> {
    let mut problems = Vec::new();
    for Outcome { group, errors } in outcomes.iter().filter(|one| !one.errors.is_empty()) {
        let (name, errors) = (title(group), errors.join("\n"));
        let advice = text::wrap([advice(group)]);
        problems.push(format!("{name}: {errors}\n{advice}"));
    }
    let mut moved = migration.groups_that_have_left().await.unwrap_or_default();
    moved.retain(|group| group.phase().has_opened());
    for group in &moved {
        if let Err(error) = migration.check_old_are_stopped(group).await {
            let name = title(group);
            problems.push(format!(
                "{name}: the new apps run, but {error}. Stop them with `docker stop`."
            ));
        }
    }
    let is_moved = |one: &&Outcome| one.group.phase() == Phase::Moved;
    let names = Vec::from_iter(
        outcomes
            .iter()
            .filter(is_moved)
            .map(|one| title(&one.group)),
    );
    let returned = outcomes
        .iter()
        .filter(|one| one.group.phase() == Phase::Waiting);
    let mut lines = Vec::new();
    for Outcome { group, errors } in returned.clone() {
        lines.extend(
            errors
                .is_empty()
                .then(|| format!("Back with Docker: {}.", title(group))),
        );
    }
    let staying = returned.flat_map(|one| &one.group.containers);
    lines.extend(lost_names(&moved, &Vec::from_iter(staying)));
    // The outputs and the proxy get the addresses of the apps, and the apps that have stopped lose their ports.
    if outcomes.iter().any(|one| one.errors.is_empty())
        && let Err(error) = apply_the_rest(migration).await
    {
        lines.push(format!("The last apply was left out: {error}"));
    }
    if !names.is_empty() {
        lines.push(format!(
            "Moved to Incus: {}. `homelabctl ps` shows the addresses. Commit this folder.",
            names.join(", ")
        ));
        lines.push("Docker keeps the old containers stopped, and their data. Don't start them. `homelabctl migrate --back PROJECT` returns a project to Docker.".to_owned());
    }
    for problem in &problems {
        writeln!(io::stderr(), "\n{}", plain_lines(problem))?;
    }
    if !lines.is_empty() {
        text::print([String::new()].into_iter().chain(lines))?;
    }
    Ok(ExitCode::from(u8::from(!problems.is_empty())))
}

async fn apply_the_rest(migration: &Migration<'_>) -> Result<()> {
    match migration.plan(&[]).await? {
        Some(plan) => migration.apply(plan).await,
        None => Ok(()),
    }
}

/// Says what the user can do while a project is off.
pub(super) fn slow_start(group: &Group) -> String {
    let name = &group.projects[0].0;
    format!(
        "the new apps are not healthy yet, and get up to their `healthy_deadline` for that. `homelabctl status` shows what \
         they wait for. To return to Docker now, press Ctrl-C, and run `homelabctl migrate --back {name}`"
    )
}

fn advice(group: &Group) -> String {
    let (name, file) = (&group.projects[0].0, &group.projects[0].1.file);
    match group.phase() {
        Phase::Waiting => format!(
            "It runs under Docker, and its new volumes stay. Correct the cause, for example in {file}, and run the same command again."
        ),
        Phase::Opening | Phase::Moved => format!(
            "Its new apps run, but may lack their ports. Correct the cause, and run the command again. Or run `homelabctl migrate --back {name}`."
        ),
        _ => {
            "It may be off on both sides. Correct the cause, and run the command again.".to_owned()
        }
    }
}

/// Strips the control characters of a text that may quote a log, and keeps its lines.
pub(super) fn plain_lines(text: &str) -> String {
    Vec::from_iter(text.lines().map(plain)).join("\n")
}
