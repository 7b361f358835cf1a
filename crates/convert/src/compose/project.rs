//! Runs the steps over all services, and puts the apps into a stack.

use super::app::App;
use super::context::Context;
use super::docker::RUNNING;
use super::label::host_label;
use super::options::Layout;
use super::stack::{self, Stack};
use super::variables::{VariableKind, sharing};
use super::{
    dependencies, devices, engine, extra_hosts, health, isolation, jobs, joint_stack, limits,
    network, ports, privileges, process, protection, routes, select, settings, storage,
};
use crate::hcl::{Block, Expr, Names, identifier};
use crate::report::{Location, Result};
use crate::yaml::{Fields, Node};

/// Returns the blocks of `main.tf`.
pub(super) fn convert(document: &Node, context: &mut Context<'_>) -> Result<Vec<Block>> {
    let mut fields = Fields::of(document)?;
    let services = fields.take("services").ok_or_else(|| {
        document.error("The file has no `services`. For a fleet repository, name its folder.")
    })?;
    if let Some(version) = fields.take("version") {
        context.report.ignore(
            &version.location,
            "`version` has no effect in Compose either.",
        );
    }
    // The loader has read the name.
    fields.take("name");
    let name = context.project.name.clone();
    if context.options.layout == Layout::Shared {
        let (all, existing) = (&context.neighbours.all, &context.neighbours.existing);
        let shared = sharing::names(&name, all, &existing.shared_variables);
        context.variables.set_names(context.qualify(""), shared);
    }
    if let Some(running) = context.options.running() {
        context
            .output
            .exports
            .publish(RUNNING, &running.name, &running.file.to_string_lossy());
    }
    routes::publish_middlewares(services, context);
    let selection = select::select(services, context)?;
    let mut apps = name_apps(&name, &selection.services, context);
    network::avoid_taken(&mut apps, routes::has_proxy(context), context);
    jobs::choose(&mut apps, services, context);

    // The secrets come first, so that all later steps know which variables are secret.
    let shares = storage::Shares::read(document.get("volumes"), context);
    let known_secrets = process::convert(&mut apps, context);
    let volumes = storage::convert(&mut apps, &mut fields, &shares, &known_secrets, context);
    let mut routes = routes::Routes::default();
    for app in &mut apps {
        settings::convert(app, context);
        limits::convert(app, context);
        privileges::convert(app, context);
        devices::convert(app, context);
        protection::add_image_volumes(app, context);
        routes.read(app, context);
    }
    let has_stack = apps.len() > 1
        || !volumes.is_empty()
        || context.joint_stack().is_some()
        || !routes.is_empty()
        || apps.iter().any(isolation::is_internal);
    let stack = has_stack.then(|| joint_stack::address(context));
    let mut topology = network::convert(
        &mut apps,
        stack.as_deref(),
        fields.take("networks"),
        context,
    );
    extra_hosts::convert(&mut apps, &topology.owners, context);
    engine::convert(&mut apps, document.get("networks"), context);
    ports::convert(&mut apps, context);
    routes.connect(&mut apps, &mut topology, context);
    if context.options.layout == Layout::Shared {
        isolation::offer_addresses(&mut apps, context);
    }
    dependencies::convert(&mut apps, &topology.owners, &selection.absent, context);
    health::add_defaults(&mut apps, context);
    fields.finish(&mut context.report);

    let mut blocks = Vec::new();
    storage::report_first_start(&apps, context);
    let mut protection = protection::attributes(&apps, context);
    // A restricted route leads to the workload's address on the bridge.
    context.output.exports.needs.prevents_isolation =
        routes.has_restricted() || apps.iter().any(isolation::has_own_card);
    if has_stack {
        blocks.extend(convert_stack(
            &mut apps,
            volumes,
            std::mem::take(&mut protection),
            context,
        ));
    }
    for mut app in apps {
        if let Some(location) = app
            .member_setting
            .as_ref()
            .filter(|_| app.body.get("stack").is_none())
        {
            app.body
                .child("placement")
                .set("member", member(location, context));
        }
        let mut block = app.finish(context);
        for (key, value) in &protection {
            block.body.set(key, value.clone());
        }
        blocks.push(block);
    }
    blocks.extend(
        stack
            .map(|stack| routes.into_blocks(&stack, context))
            .unwrap_or_default(),
    );
    let file = Location::of_file(&context.options.file);
    if context.options.layout == Layout::Alone {
        context.report.todo(&file, "Run `homelabctl init` in the folder of the HCL. It adds the provider block, and the agent, which restarts apps.");
    }
    Ok(blocks)
}

/// Names each app `PROJECT-SERVICE`, because names are unique in the fleet and many projects have a `db`.
fn name_apps<'a>(
    project: &str,
    services: &[(&'a str, &'a Node)],
    context: &mut Context<'_>,
) -> Vec<App<'a>> {
    let (mut labels, mut names) = (Names::default(), Names::default());
    let app = |(service, node): &(&'a str, &'a Node)| {
        let own = host_label(service, "app");
        let name = if format!("-{own}-").contains(&format!("-{project}-")) {
            own
        } else {
            host_label(&format!("{project}-{own}"), "app")
        };
        let app = App::new(
            service,
            node,
            labels.claim(&identifier(service), '_'),
            names.claim(&name, '-'),
            context,
        );
        context.report.ok(app)
    };
    services.iter().filter_map(app).collect()
}

/// Returns a variable for the member, for an app that uses a folder, a device or an address of the Docker host.
fn member(location: &Location, context: &mut Context<'_>) -> Expr {
    let (options, description) = (context.options, stack::MEMBER.to_owned());
    let kind = match (
        options.host().and_then(|host| host.member.as_deref()),
        options.destination.is_cluster,
    ) {
        (Some(member), _) => VariableKind::Optional(description, member.into()),
        (None, Some(false)) => VariableKind::Optional(description, Expr::code("null")),
        (None, _) => VariableKind::Unsure(description, Expr::code("null")),
    };
    context.variables.ask("member", kind, location)
}

/// Returns the stack's resource, unless other projects share it.
fn convert_stack(
    apps: &mut [App<'_>],
    volumes: Vec<String>,
    protection: Vec<(&'static str, Expr)>,
    context: &mut Context<'_>,
) -> Option<Block> {
    let joint = context.joint_stack();
    let member_setting = apps.iter().find_map(|app| app.member_setting.clone());
    let member = member_setting
        .as_ref()
        .filter(|_| {
            joint.is_none_or(|joint| !context.neighbours.existing.stacks.contains_key(&joint.name))
        })
        .map(|location| member(location, context));
    let is_open = context.output.exports.needs.prevents_isolation
        || joint.is_some_and(|joint| joint.opened_by.is_some());
    let stack = Stack {
        name: context.stack_name().to_owned(),
        projects: vec![context.project.name.clone()],
        member_setting,
        member,
        addresses: if is_open {
            None
        } else {
            isolation::convert(apps, context)
        },
        volumes,
        protection,
    };
    let Some(joint) = joint else {
        return Some(stack.into_block());
    };
    joint_stack::join(stack, joint, context);
    None
}
