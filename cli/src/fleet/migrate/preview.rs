//! Says what a migration will do, and asks for the values that it lacks.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;

use convert::compose::RequiredVariable;
use domain_automation::migrate::{Container, Group, lost_names};
use domain_automation::usage::size;
use reconcile::clock;

use super::plan::Plan;
use crate::fleet::{Result, text};
use crate::new_files;

/// OpenTofu reads a file with this ending by itself.
const VARIABLES_FILE: &str = "migrate.auto.tfvars";

/// Returns what stays and why, and then what moves.
pub(super) fn of_move(plan: &Plan, containers: &[Container]) -> Vec<String> {
    let groups = Vec::from_iter(plan.groups.iter().map(|(group, _)| group.clone()));
    let staying = Vec::from_iter(containers.iter().filter(|container| {
        container.is_running && !groups.iter().any(|one| one.containers.contains(container))
    }));
    let mut lines = Vec::new();
    for (project, reasons) in &plan.staying {
        let lines_of_project = reasons.iter();
        lines.extend(lines_of_project.map(|reason| format!("  {project}: {reason}")));
    }
    for container in &staying {
        let moves = |name: &str| {
            groups
                .iter()
                .any(|one| one.names().iter().any(|own| own == name))
        };
        let reason = match container.project() {
            None => "belongs to no Compose project",
            Some(project) if moves(project) => "is skipped, or no longer in its Compose file",
            Some(_) => continue,
        };
        lines.push(format!("  The container {} {reason}.", container.name));
    }
    if !lines.is_empty() {
        lines.insert(0, "These stay with Docker:".to_owned());
        lines.push(String::new());
    }
    lines.extend(
        (!groups.is_empty()).then(|| "These move, with the images that they run now:".to_owned()),
    );
    for (group, bytes) in &plan.groups {
        let services = Vec::from_iter(group.services().map(|one| one.name.as_str()));
        let (services, bytes) = (services.join(", "), size(*bytes));
        lines.push(format!(
            "  {}: {services}, with {bytes} of data.",
            title(group)
        ));
        lines.extend(written_in_place(group).map(|folder| {
            format!("    The new apps write in {folder} itself, and not in a copy.")
        }));
        lines.extend(staying.iter().filter_map(|other| {
            let (name, folder) = (&other.name, group.copy_seen_by(other)?);
            Some(format!(
                "    The container {name} will see only the old files in {folder}."
            ))
        }));
    }
    lines.extend(lost_names(&groups, &staying));
    lines
}

/// Says which writes a return to Docker leaves behind.
pub(super) fn of_return(group: &Group) -> Vec<String> {
    let mut projects = group.projects.iter();
    let since = projects.find_map(|(_, project)| project.stopped_at);
    let since = since.map(clock::rfc3339).unwrap_or_default();
    let volumes = group.services().flat_map(|one| &one.volumes);
    let volumes = BTreeSet::from_iter(volumes.map(|one| one.name.as_str()));
    let mut lines = vec![format!(
        "{} will stop on Incus, and start under Docker with the images and the data of {since}.",
        title(group)
    )];
    lines.extend((!volumes.is_empty()).then(|| {
        let volumes = Vec::from_iter(volumes).join(", ");
        format!("Docker will lack all writes since then. They stay in these volumes: {volumes}.")
    }));
    lines.extend(written_in_place(group).map(|folder| format!("{folder} keeps its writes.")));
    lines
}

/// Returns the names of the group's projects.
pub(super) fn title(group: &Group) -> String {
    group.names().join(" and ")
}

fn written_in_place(group: &Group) -> impl Iterator<Item = &str> {
    let mounts = group.mounts_in_place().filter(|mount| mount.is_writable);
    BTreeSet::from_iter(mounts.map(|mount| mount.source.as_str())).into_iter()
}

/// Asks for each variable that the environment lacks, and returns lines of HCL. Without a terminal, OpenTofu names them.
pub(super) fn ask_variables(variables: &[RequiredVariable]) -> Result<String> {
    let mut lines = String::new();
    for RequiredVariable { name, description } in variables {
        if !io::stdin().is_terminal() || std::env::var_os(format!("TF_VAR_{name}")).is_some() {
            continue;
        }
        text::print([description.clone()])?;
        write!(io::stderr(), "{name}: ")?;
        let mut answer = String::new();
        io::stdin().read_line(&mut answer)?;
        if !answer.trim().is_empty() {
            lines += &format!("{name} = {}\n", convert::quote(answer.trim()));
        }
    }
    Ok(lines)
}

/// Adds the result of [`ask_variables`] to the project.
pub(super) fn save_variables(lines: &str) -> Result<()> {
    if !lines.is_empty() {
        let earlier = fs::read_to_string(VARIABLES_FILE).unwrap_or_default();
        let text = format!("{}\n{lines}", earlier.trim_end());
        new_files::replace(Path::new(VARIABLES_FILE), text.trim_start().as_bytes())?;
    }
    Ok(())
}
