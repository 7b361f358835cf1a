//! Puts a project into a stack that it shares with other projects.

use super::context::Context;
use super::existing::ExistingStack;
use super::grouping::JointStack;
use super::stack::{MEMBER, Stack};
use crate::hcl::identifier;
use crate::report::{Location, Severity};

/// Returns the address of the resource.
pub(super) fn address(context: &Context<'_>) -> String {
    let existing = context
        .joint_stack()
        .and_then(|joint| context.neighbours.existing.stacks.get(&joint.name));
    let label = existing.map_or_else(
        || identifier(context.stack_name()),
        |stack| stack.label.clone(),
    );
    format!("homelab_stack.{label}")
}

/// Hands a project's part of a joint stack to the run, and reports what changes for the project.
pub(super) fn join(stack: Stack, joint: &JointStack, context: &mut Context<'_>) {
    let (name, file) = (&stack.name, Location::of_file(&context.options.file));
    context.report.warn(&file, format!("The project joins the stack {name}, because it shares a volume or the network of an app with other projects. All apps there reach each other on any port. They also move and restore together."));
    if let Some(other) = joint
        .opened_by
        .as_ref()
        .filter(|_| !context.output.exports.needs.prevents_isolation)
    {
        context.report.warn(&file, format!("The stack {name} can't be isolated, because of the project {other}. So other instances on its member reach the unpublished ports of this project."));
    }
    if let Some(existing) = context.neighbours.existing.stacks.get(name) {
        return report_missing(&stack, existing, &file, context);
    }
    context.output.exports.stack = Some(stack);
}

/// The converter changes no stack of an earlier run, so the user must add what the project needs.
fn report_missing(
    stack: &Stack,
    existing: &ExistingStack,
    file: &Location,
    context: &mut Context<'_>,
) {
    let (name, report) = (&stack.name, &mut context.report);
    for volume in stack
        .volumes
        .iter()
        .filter(|one| !existing.volumes.contains(*one))
    {
        report.add_urgent(Severity::Warning, file, format!("Add `\"{volume}\" = {{}}` to `volumes` of the stack {name}. The project needs that volume too."));
    }
    if let Some(location) = &stack.member_setting {
        report.todo(
            location,
            format!("Check `member` of the stack {name}. {MEMBER}"),
        );
    }
    match &stack.addresses {
            Some(addresses) if existing.may_be_isolated => {
                for address in addresses {
                    report.add_urgent(Severity::Todo, file, format!("Set the variable `{}` to a free IPv4 address of your LAN, if the stack {name} is isolated.", address.trim_start_matches("var.")));
                }
            }
            Some(_) => report.warn(file, format!("The stack {name} isn't isolated. So other instances on its member reach the unpublished ports of this project.")),
            None => {}
        }
}
