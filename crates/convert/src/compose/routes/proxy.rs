//! Writes the files that all projects with routes share: the module `proxy`, and the locals that merge its inputs.

use crate::compose::context::Context;
use crate::compose::converted::RequiredVariable;
use crate::compose::existing::{Existing, Proxy};
use crate::compose::options::Layout;
use crate::compose::ports;
use crate::hcl::{Block, Expr, Object, identifier};
use crate::report::{Location, Severity};

/// The fact that a project has sites. The value is the name of its local.
const ROUTES: (&str, &str) = ("proxy", "routes");

const MODULE_FILE: &str = "proxy_module.tf";

/// Whether a module serves `local.converted_sites`, or the converter may write one.
pub(super) fn is_connected(context: &Context<'_>) -> bool {
    let existing = &context.neighbours.existing;
    match existing.proxy {
        Proxy::Connected => true,
        Proxy::Own => false,
        Proxy::Missing => {
            let has_source = context
                .options
                .out
                .as_ref()
                .is_some_and(|out| out.join("modules/proxy").is_dir());
            context.options.layout == Layout::Shared
                && context.options.writes_proxy
                && has_source
                && !existing.has_file(MODULE_FILE)
        }
    }
}

/// Whether the output folder has a proxy after this run.
pub(in crate::compose) fn has_proxy(context: &Context<'_>) -> bool {
    context.neighbours.existing.proxy != Proxy::Missing
        || !context.neighbours.all.users(ROUTES.0, ROUTES.1).is_empty() && is_connected(context)
}

/// Hands the sites in the local of this name to the proxy.
pub(super) fn serve(local: &str, location: &Location, context: &mut Context<'_>) {
    context.output.exports.publish(ROUTES.0, ROUTES.1, local);
    let neighbours = context.neighbours;
    if neighbours
        .before
        .users(ROUTES.0, ROUTES.1)
        .last()
        .is_some_and(|one| !one.is_earlier)
    {
        return;
    }
    let locals = neighbours
        .all
        .users(ROUTES.0, ROUTES.1)
        .iter()
        .map(|one| one.value.as_str());
    let existing = &context.neighbours.existing;
    let locals = locals.chain(existing.has_plain_routes.then_some("routes"));
    context
        .output
        .exports
        .file("converted_sites.tf", vec![inputs(locals)]);
    context.report.todo(location, format!("Point the host names to the proxy. Each site is open only to the LAN, until you change its `access`, as in `local.{local}`. The converter doesn't see a login in the config files of the old proxy."));
    if !is_connected(context) {
        context.report.todo(location, "Give the module `proxy` the inputs `sites = local.converted_sites`, `access = local.converted_access` and `private_networks = local.converted_networks`. Use `merge` and `concat` to keep your own.");
    } else if existing.proxy == Proxy::Missing {
        let host = context.options.host();
        let stays = host
            .filter(|host| host.keeps_web_ports)
            .map(|_| "a container of Docker");
        let rival = ports::web_server(context).or(stays);
        if let Some(rival) = rival {
            context.report.add_urgent(Severity::Todo, location, format!("Set the variable `proxy_address` to a free IPv4 address of your LAN, because {rival} has port 80 or 443 of the member."));
        }
        // A move must not find out about the ports after it has stopped the containers.
        let required = rival.filter(|_| host.is_some() && !existing.has_proxy_variable).map(|rival| RequiredVariable {
            name: "proxy_address".to_owned(),
            description: format!("The proxy needs a free IPv4 address of your LAN, because {rival} has port 80 or 443 of the member."),
        });
        context
            .output
            .exports
            .file(MODULE_FILE, module(existing, required.as_ref()));
        context.output.exports.required.extend(required);
    }
}

const ADDRESS: &str = "With a free IPv4 address of your LAN, the proxy can move. Without one, it uses the ports 80 and 443 of its member.";

fn inputs<'a>(locals: impl Iterator<Item = &'a str>) -> Block {
    // The names of earlier runs come from comments, which the user can edit.
    let locals = locals.map(|name| Expr::Code(format!("local.{}", identifier(name))));
    let mut body = Object::default().with("converted_projects", Expr::list(locals));
    for (name, code) in [
        ("converted_hosts", "merge(local.converted_projects...)"),
        (
            "converted_sites",
            "{ for host, route in local.converted_hosts : host => route.access == null ? [] : [route.endpoint] }",
        ),
        (
            "converted_access",
            r#"{ for host, route in local.converted_hosts : host => merge({ allow = ["lan"] }, route.access) }"#,
        ),
        (
            "converted_networks",
            "distinct([for route in local.converted_hosts : route.network])",
        ),
    ] {
        body.set(name, Expr::code(code));
    }
    let mut block = Block::new("locals", &[], body);
    block.comments.push("Generated by `homelabctl convert`, which rewrites this file when it adds sites. Change a site in the file of its project. If you delete that file, remove its entry here.".to_owned());
    block
}

fn module(existing: &Existing, required: Option<&RequiredVariable>) -> Vec<Block> {
    let variable = Object::default().with("type", Expr::code("string"));
    let variable = match required {
        Some(required) => variable.with("description", required.description.as_str()),
        None => variable
            .with("description", ADDRESS)
            .with("default", Expr::code("null")),
    };
    let mut inputs = Object::default()
        .with("source", "./modules/proxy")
        .with("address", Expr::code("var.proxy_address"))
        .with("private_networks", Expr::code("local.converted_networks"))
        .with("sites", Expr::code("local.converted_sites"))
        .with("access", Expr::code("local.converted_access"));
    if existing.has_backup_local {
        inputs.set("backup", Expr::code("ephemeralasnull(local.backup)"));
        inputs.set(
            "backup_secrets",
            Expr::code("try(local.backup.secrets_wo, null)"),
        );
    }
    let mut module = Block::new("module", &["proxy"], inputs);
    module
        .comments
        .push("The converter never changes this file. Add your own sites with `merge`.".to_owned());
    let output = Object::default().with("value", Expr::code("module.proxy.address"));
    let variable = (!existing.has_proxy_variable)
        .then(|| Block::new("variable", &["proxy_address"], variable));
    let output = (!existing.has_proxy_output).then(|| Block::new("output", &["proxy"], output));
    variable.into_iter().chain([module]).chain(output).collect()
}
