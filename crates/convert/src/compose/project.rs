//! Runs the steps over all services, and puts the apps into a stack.

use super::app::{App, host_label};
use super::context::Context;
use super::variables::VariableKind;
use super::{
    Layout, Result, dependencies, devices, health, isolation, jobs, limits, network, ports,
    privileges, process, protection, routes, select, settings, storage,
};
use crate::hcl::{Block, Expr, Names, Object, identifier};
use crate::report::Location;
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
    let name = context.project.clone();
    if context.options.layout == Layout::Shared {
        context.namespace = Some(name.clone());
        context.variables.set_prefix(context.qualify(""));
    }
    routes::publish_entry_points(services, context);
    let selection = select::select(services, context)?;
    let mut apps = name_apps(&name, &selection.services, context);
    network::avoid_taken(&mut apps, context);
    jobs::choose(&mut apps, services, context);

    // The secrets come first, so that all later steps know which variables are secret.
    let shares = storage::Shares::read(document.get("volumes"), context);
    let known_secrets = process::convert(&mut apps, context);
    let volumes = storage::convert(
        &mut apps,
        &name,
        &mut fields,
        &shares,
        &known_secrets,
        context,
    );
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
        || !routes.is_empty()
        || apps.iter().any(isolation::is_internal);
    let stack = has_stack.then(|| format!("homelab_stack.{}", identifier(&name)));
    let mut topology = network::convert(
        &mut apps,
        stack.as_deref(),
        fields.take("networks"),
        context,
    );
    ports::convert(&mut apps, context);
    routes.connect(&mut apps, &mut topology, context);
    dependencies::convert(&mut apps, &topology.owners, &selection.absent, context);
    health::add_defaults(&mut apps, context);
    fields.finish(&mut context.report);

    let mut blocks = Vec::new();
    let member = member(&apps, context);
    let wants_snapshots = protection::wants_snapshots(&apps, context);
    if has_stack {
        // A restricted route leads to the workload's address on the bridge.
        let isolated = (!routes.has_restricted()).then(|| isolation::convert(&mut apps, context));
        blocks.push(stack_block(
            &name,
            member.clone(),
            volumes,
            isolated.flatten(),
        ));
    }
    for (position, mut app) in apps.into_iter().enumerate() {
        let needs_placement = app.member_setting.is_some() && app.body.get("stack").is_none();
        if let Some(member) = member.clone().filter(|_| needs_placement) {
            app.body.child("placement").set("member", member);
        }
        let has_clients = topology.owners.values().any(|owner| *owner == position);
        let hint = stateless_hint(&app).filter(|_| !has_clients);
        let mut block = app.finish(context);
        block.comments.extend(hint.map(str::to_owned));
        blocks.push(block);
    }
    // The first block is the stack, or else the only app.
    if let Some(owner) = blocks.first_mut().filter(|_| wants_snapshots) {
        owner.body.set("snapshot_before_upgrade", true);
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

/// Returns a variable for the member, if an app uses a folder, a device or an address of the Docker host.
fn member(apps: &[App<'_>], context: &mut Context<'_>) -> Option<Expr> {
    let location = apps.iter().find_map(|app| app.member_setting.as_ref())?;
    let description = "In a cluster, it must name the member that has the folders, devices and addresses that the apps use.";
    Some(context.variables.ask(
        "member",
        VariableKind::Optional(description.to_owned(), Expr::code("null")),
        location,
    ))
}

fn stack_block(name: &str, member: Option<Expr>, volumes: Object, isolated: Option<Expr>) -> Block {
    let mut body = Object::default().with("name", name);
    if let Some(member) = member {
        body.set("member", member);
    }
    let others = match &isolated {
        Some(Expr::Bool(_)) => "Other apps need a private network for that.",
        Some(_) => {
            "Until you set the variables that `isolated` names, other instances and the LAN can reach them too."
        }
        None => "Unlike in Compose, other instances on that member can reach them too.",
    };
    if let Some(isolated) = isolated {
        body.set("isolated", isolated);
    }
    if !volumes.is_empty() {
        body.set("volumes", volumes);
    }
    let mut block = Block::new("resource", &["homelab_stack", &identifier(name)], body);
    block.comments.push(format!(
        "The apps run on one member and reach each other by name. {others}"
    ));
    block
}

fn stateless_hint(app: &App<'_>) -> Option<&'static str> {
    let has = |key| app.body.get(key).is_some();
    let has_devices = matches!(app.body.get("workload").map(|one| &one.value), Some(Expr::Object(workload)) if workload.get("devices").is_some());
    (has("service") && !has("volumes") && !has("mounts") && !has_devices).then_some(
        "This app has no data of its own. If two copies may run at once and no other app uses its name, set `type = \"generic-stateless\"` and remove any `aliases`. Its upgrades then have no gap.",
    )
}
