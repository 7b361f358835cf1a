//! Chooses the services to convert, by their profiles and `--skip`.

use std::collections::{BTreeMap, BTreeSet};

use super::context::Context;
use crate::report::Result;
use crate::yaml::Node;

/// The limit for the services of one project.
const MAX_SERVICES: usize = 200;

/// Messages repeat the name of a service.
const MAX_NAME_LENGTH: usize = 253;

/// Why a service is not converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Absence {
    Skipped,
    InactiveProfile,
    /// Docker runs the project without it.
    NoContainer,
}

pub(super) struct Selection<'a> {
    pub(super) services: Vec<(&'a str, &'a Node)>,
    pub(super) absent: BTreeMap<&'a str, Absence>,
}

pub(super) fn select<'a>(services: &'a Node, context: &mut Context<'_>) -> Result<Selection<'a>> {
    let all = services.entries()?;
    if all.len() > MAX_SERVICES {
        return Err(services.error(format!(
            "The project has {} services, and the limit is {MAX_SERVICES}. Split it.",
            all.len()
        )));
    }
    if let Some((_, node)) = all.iter().find(|(name, _)| name.len() > MAX_NAME_LENGTH) {
        return Err(node.error(format!(
            "The name of the service is longer than the limit of {MAX_NAME_LENGTH} characters."
        )));
    }
    let options = context.options;
    let mut active = BTreeSet::from_iter(options.profiles.iter().cloned());
    if active.is_empty() {
        active.extend(
            context
                .setting("COMPOSE_PROFILES")
                .into_iter()
                .flat_map(|list| list.split(','))
                .map(|name| name.trim().to_owned()),
        );
    }
    let named = [
        ("skip", &options.skip),
        ("job", &options.jobs),
        ("app", &options.apps),
    ];
    for (flag, name) in named
        .into_iter()
        .flat_map(|(flag, names)| names.iter().map(move |name| (flag, name)))
        .filter(|(_, name)| !all.iter().any(|(service, _)| **service == ***name))
    {
        let names = Vec::from_iter(all.iter().map(|(service, _)| &**service)).join(", ");
        context.report.error(
            &services.location,
            format!("`--{flag} {name}` names no service. The services are: {names}."),
        );
    }
    let mut selection = Selection {
        services: Vec::new(),
        absent: BTreeMap::new(),
    };
    let mut declared = BTreeSet::new();
    for (name, node) in all
        .iter()
        .filter(|(_, node)| node.tag.as_deref() != Some("reset"))
    {
        let mut profiles = Vec::new();
        if let Some(list) = node.get("profiles") {
            context.each(list, |item, context| {
                context.value(item).map(|profile| profiles.push(profile))
            });
        }
        let is_active = |profile: &String| active.contains(profile) || active.contains("*");
        if options.skip.iter().any(|skipped| **skipped == **name) {
            context.report.ignore(
                &node.location,
                format!("`--skip` leaves out the service {name}."),
            );
            selection.absent.insert(name, Absence::Skipped);
        } else if options.lacks_container(name) {
            context.report.ignore(
                &node.location,
                format!("The service {name} is left out, because it has no container."),
            );
            selection.absent.insert(name, Absence::NoContainer);
        } else if let Some(first) = profiles
            .first()
            .filter(|_| options.running().is_none() && !profiles.iter().any(is_active))
        {
            context.report.ignore(&node.location, format!("The service {name} is in no active profile. Add `--profile {first}` to convert it."));
            selection.absent.insert(name, Absence::InactiveProfile);
        } else {
            selection.services.push((name, node));
        }
        declared.extend(profiles);
    }
    for profile in options
        .profiles
        .iter()
        .filter(|profile| *profile != "*" && !declared.contains(*profile))
    {
        context.report.warn(
            &services.location,
            format!("No service has the profile {profile}. Check its spelling."),
        );
    }
    if selection.services.is_empty() {
        let advice = if declared.is_empty() || options.running().is_some() {
            String::new()
        } else {
            format!(
                " Choose one of these with `--profile`: {}.",
                Vec::from_iter(declared).join(", ")
            )
        };
        context.report.error(
            &services.location,
            format!("No service is left to convert.{advice}"),
        );
    }
    Ok(selection)
}
