//! Chooses a check for a service without `healthcheck`.
//!
//! A wrong check fails the apply of an app that works. A published port may belong to a sidecar, or open only after a
//! setup. So an app gets the HEALTHCHECK of its image, or else a check only if its image is well known.

use super::images::{self, Server};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::{command, ports};
use crate::hcl::{Expr, Object};

/// The words in the names of variables that give the address of another server.
const OTHER_SERVERS: [&str; 8] = [
    "DB",
    "DATABASE",
    "SQL",
    "POSTGRES",
    "REDIS",
    "MAIL",
    "SMTP",
    "TORRENTING",
];

/// Gives a check to each app that has none yet, if it is sure to pass.
pub(in crate::compose) fn add_defaults(apps: &mut [App<'_>], context: &mut Context<'_>) {
    for app in apps {
        if app.is_job() || app.body.get("health").is_some() {
            continue;
        }
        let location = &app.node.location;
        if can_use_healthcheck(app, context) {
            super::require(app, location);
            context.report.guess(location, "The service has no `healthcheck`, so the app gets the HEALTHCHECK of its image. If Docker calls the container unhealthy, set `check = { running = {} }`.");
        } else if let Some((port, check)) = choose(app, context) {
            let comment = format!("The app is healthy while it listens on port {port}.");
            app.body
                .child("health")
                .set("check", check)
                .comment(comment)
                .origin(location);
            context.report.guess(location, "The service has no `healthcheck`, so the app gets a check of its image's usual port.");
        } else if app.body.get("service").is_some() {
            let check = match published_tcp_ports(app, context).first() {
                Some(port) => format!("tcp = {{ port = {port} }}"),
                None => "exec = { command = [...] }".to_owned(),
            };
            context.report.todo(location, format!("The app counts as healthy while its program runs. Once it is set up, give it a `health.check`, such as `{{ {check} }}`."));
        }
    }
}

/// A worker often runs from the image of its server, with another command, and never passes that image's check.
fn can_use_healthcheck(app: &App<'_>, context: &mut Context<'_>) -> bool {
    let image = app
        .node
        .get("image")
        .and_then(|node| context.value(node).ok());
    let config = image.and_then(|image| context.options.destination.images.get(&image));
    config.is_some_and(|config| config.healthcheck.is_some())
        && ["entrypoint", "command"]
            .iter()
            .all(|key| app.node.get(key).is_none())
}

fn choose(app: &App<'_>, context: &mut Context<'_>) -> Option<(u16, Object)> {
    let image = context.text(app.node.get("image")?).ok()?;
    let server = images::server(image.as_str())?;
    if !runs_as_usual(app, server, context)? || has_other_port(app, server) {
        return None;
    }
    let (port, kind, settings) = match server {
        Server::Web(port) if has_usual_network(app) && is_in_use(app, port, context) => (
            port,
            "tcp",
            Object::default().with("port", Expr::Number(port.into())),
        ),
        Server::Database(port) if !has_config(app) => {
            // A connection without a login fills the log, and MySQL blocks its sender. 0A is the state LISTEN.
            let socket = format!(":{port:04X} [0:]* 0A");
            let command = ["grep", "-qs", &socket, "/proc/net/tcp", "/proc/net/tcp6"];
            (
                port,
                "exec",
                Object::default().with("command", Expr::list(command)),
            )
        }
        _ => return None,
    };
    Some((port, Object::default().with(kind, settings)))
}

/// Whether the image runs its server, with no option that could move the port. It may also run a worker or a client.
fn runs_as_usual(app: &App<'_>, server: Server, context: &mut Context<'_>) -> Option<bool> {
    let words = match app.node.get("command") {
        Some(node) => command::words(node, context).ok()?,
        None => Vec::new(),
    };
    let is_server = words.first().is_none_or(|first| {
        first.as_str().starts_with('-') || images::DATABASE_PROGRAMS.contains(&first.as_str())
    });
    let mut signs = vec!["port", "listen", "bind", "addr", "networking", "sentinel"];
    if matches!(server, Server::Database(_)) {
        signs.extend(["conf", "defaults", "svr"]);
    }
    let moves_port = words.iter().any(|word| {
        let word = word.as_str().to_ascii_lowercase();
        word.starts_with("-p") || signs.iter().any(|sign| word.contains(sign))
    });
    Some(app.node.get("entrypoint").is_none() && is_server && !moves_port)
}

fn has_other_port(app: &App<'_>, server: Server) -> bool {
    let (Server::Web(port) | Server::Database(port)) = server;
    app.environment.iter().any(|(name, value)| {
        let name = name.to_ascii_uppercase();
        let is_own = match server {
            Server::Database(_) => matches!(name.as_str(), "PGPORT" | "MYSQL_TCP_PORT"),
            Server::Web(_) => {
                ["PORT", "ADDR", "LISTEN"]
                    .iter()
                    .any(|end| name.ends_with(end))
                    && !OTHER_SERVERS.iter().any(|word| name.contains(word))
            }
        };
        is_own && value.as_str().rsplit(':').next() != Some(&port.to_string())
    })
}

/// Whether the app has a file or a folder that could configure a database.
fn has_config(app: &App<'_>) -> bool {
    let is_config = |path: &Expr| matches!(path, Expr::String(path) if path.contains("/etc/") || path.contains("conf"));
    ["files", "volumes", "mounts"].into_iter().any(|key| {
        let Some(Expr::Object(entries)) = app.body.get(key).map(|one| &one.value) else {
            return false;
        };
        entries.iter().any(|entry| match &entry.value {
            Expr::Object(settings) => {
                is_config(settings.get("path").map_or(&entry.key, |path| &path.value))
            }
            _ => false,
        })
    })
}

fn has_usual_network(app: &App<'_>) -> bool {
    let mode = app.node.get("network_mode");
    app.body.get("lan").is_none()
        && mode.is_none_or(|mode| mode.text().is_ok_and(|mode| mode == "bridge"))
}

/// Whether the file publishes the port or routes to it. Otherwise the app's own settings may have another one.
fn is_in_use(app: &App<'_>, port: u16, context: &mut Context<'_>) -> bool {
    published_tcp_ports(app, context).contains(&port)
        || app.node.get("labels").is_some_and(|labels| {
            context.pairs(labels).into_iter().any(|label| {
                label.key.ends_with(".loadbalancer.server.port")
                    && label
                        .value
                        .is_some_and(|value| value.as_str() == port.to_string())
            })
        })
}

/// Returns the ports inside the container.
fn published_tcp_ports(app: &App<'_>, context: &mut Context<'_>) -> Vec<u16> {
    let nodes = app.node.get("ports").and_then(|list| list.items().ok());
    let mappings = nodes
        .into_iter()
        .flatten()
        .filter_map(|node| ports::parse(node, context).ok());
    mappings
        .filter(|one| !one.is_udp)
        .filter_map(|one| one.target.as_str().parse().ok())
        .collect()
}
