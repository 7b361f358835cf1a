//! Writes the provider's agent in the place of the agent of homelab-ops, with the primary of `kind: Designation`.
//!
//! The old agent is another program, so its instances are not imported. The new app has another name, which leaves the
//! old instances alone until the user deletes them.

use domain_spec::app::{AppType, Replicas};

use super::Output;
use super::app::{App, require_per_node};
use super::document::{Mapping, Text, check_unique};
use super::machine::Machine;
use crate::hcl::{Names, Object};
use crate::report::Report;
use crate::yaml::Node;

pub(super) fn read_primary<'a>(
    documents: &'a [Node],
    machines: &[Machine<'_>],
    report: &mut Report,
) -> Option<Text<'a>> {
    let primaries = Vec::from_iter(documents.iter().filter_map(|node| {
        let mut document = Mapping::document(node, report)?;
        let primary = document.required("primary");
        document.finish();
        primary
    }));
    check_unique(
        primaries.iter().map(|one| ((), one.location)),
        "document names a primary",
        report,
    );
    let primary = *primaries.first()?;
    if machines.iter().all(|one| one.name.value != primary.value) {
        report.error(
            primary.location,
            "No `kind: Instance` has this name. Name one of the machines as the primary.",
        );
    }
    Some(primary)
}

pub(super) fn write(
    apps: &[App<'_>],
    primary: Option<Text<'_>>,
    output: &mut Output,
    report: &mut Report,
) {
    let Some(old) = apps.iter().find(|app| app.is_agent()) else {
        if let Some(primary) = primary {
            report.warn(
                primary.location,
                "The primary has no effect, because the repository has no app of the type `agent`.",
            );
        }
        return;
    };
    require_per_node(old, report);
    report_unused_settings(old, report);
    let mut names = Names::default();
    for app in apps {
        names.claim(app.name.value, '-');
    }
    let name = names.claim("homelab-agent", '-');
    let mut body = Object::default();
    body.set("name", name.as_str())
        .comment("The name differs from the old agent's, whose instances may still exist.");
    body.set("type", AppType::Agent.name());
    body.set("replicas", Replicas::PerNode.to_string());
    match primary {
        Some(primary) => {
            let advice = "Without `primary`, another agent takes over when this machine fails.";
            body.set("primary", primary.value).comment(advice);
        }
        None => report.warn(
            old.name.location,
            "The repository names no primary, so none of the old agents acts. The new agents elect one that does.",
        ),
    }
    output.app(&name, body);
    report.todo(
        old.name.location,
        format!(
            "Stop the agents of homelab-ops before the first apply, so that they don't undo it: run `incus stop` with \
             the names of all their instances. The apply starts the provider's agent as the app `{name}`. Then delete \
             the old instances."
        ),
    );
}

fn report_unused_settings(old: &App<'_>, report: &mut Report) {
    if let Some((_, location)) = old.image {
        report.ignore(
            location,
            "The image of the new agent ships with the provider.",
        );
    }
    let params = old.params.and_then(|params| report.ok(params.entries()));
    for (_, value) in params.into_iter().flatten() {
        report.warn(
            &value.location,
            "The parameter is left out, because the provider's agent takes none.",
        );
    }
}
