//! Converts the labels of Traefik and of caddy-docker-proxy to entries for `sites` of the module `proxy`.

mod caddy;
mod site;
mod traefik;

use std::collections::HashSet;

use super::app::App;
use super::context::{Context, entries};
use super::ports;
use super::text::Text;
use super::variables::VariableKind;
use crate::hcl::{Block, Expr, Object};
use crate::report::Location;
use site::Site;

/// A host name that a proxy forwards to a service.
struct Route {
    host: Text,
    port: Option<Text>,
    /// What the proxy does besides forwarding, such as a login. The converter doesn't translate that.
    restriction: Option<&'static str>,
    location: Location,
}

#[derive(Default)]
pub(super) struct Routes {
    found: Vec<Site>,
    sites: Object,
    /// The entries that would lose a restriction.
    restricted: Object,
    hosts: HashSet<String>,
    /// The label of the first entry.
    first: Option<Location>,
}

impl Routes {
    pub(super) fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    pub(super) fn has_restricted(&self) -> bool {
        !self.restricted.is_empty()
    }

    pub(super) fn read(&mut self, app: &mut App<'_>, context: &mut Context<'_>) {
        let Some(node) = app.fields.take("labels") else {
            return;
        };
        let labels = context.pairs(node);
        context.report.ignore(&node.location, "Labels have no effect on a workload. The converter reads only the routes of Traefik and Caddy.");
        let mut routes = traefik::routes(&labels, &mut context.report);
        routes.extend(caddy::routes(&labels));
        // One restricted route is enough to leave its host out, because an open one would also serve the restricted paths.
        let restricted: HashSet<String> = routes
            .iter()
            .filter(|route| route.restriction.is_some())
            .map(|route| host_name(route, context))
            .collect();
        let default_port = only_port(app, context);
        for route in routes {
            let host = host_name(&route, context);
            if let Some(restriction) = route.restriction {
                let message = format!(
                    "The route for {host} has {restriction}, which the converter doesn't translate. So it is in `restricted_sites`, and no proxy serves it."
                );
                context.report.warn(&route.location, message);
            }
            let is_restricted = restricted.contains(&host);
            if self.hosts.insert(host) {
                let result = self.add(
                    app,
                    &route,
                    route.port.as_ref().or(default_port.as_ref()),
                    is_restricted,
                    context,
                );
                context.report.ok(result);
            }
        }
    }

    fn add(
        &mut self,
        app: &App<'_>,
        route: &Route,
        port: Option<&Text>,
        is_restricted: bool,
        context: &mut Context<'_>,
    ) -> super::Result<()> {
        let location = &route.location;
        let port = match port {
            Some(port) => context.public(port, location)?,
            None => {
                let description = format!(
                    "It is the port of the web server in {}. The proxy read it from the image.",
                    app.name
                );
                context.variables.ask(
                    &format!("{}_port", app.label),
                    VariableKind::Required(description),
                    location,
                )
            }
        };
        self.found.push(Site {
            app: app.label.clone(),
            host: context.public(&route.host, location)?,
            port,
            is_restricted,
            location: location.clone(),
        });
        self.first.get_or_insert_with(|| location.clone());
        Ok(())
    }

    /// Gives each route its endpoint. Call this after the `ports` are converted.
    pub(super) fn connect(&mut self, apps: &mut [App<'_>], context: &mut Context<'_>) {
        for app in apps {
            let own = self.found.iter().filter(|site| site.app == app.label);
            // A restricted route gets no `service`, which would open it to the LAN.
            let (restricted, open): (Vec<&Site>, Vec<&Site>) =
                own.partition(|site| site.is_restricted);
            for site in restricted {
                self.restricted
                    .push(site.host.clone(), Expr::List(vec![site.on_bridge(app)]));
            }
            for (site, endpoint) in open.iter().zip(site::connect(app, &open, context)) {
                self.sites
                    .push(site.host.clone(), Expr::List(vec![endpoint]));
            }
        }
    }

    pub(super) fn into_blocks(self, stack: &str, context: &mut Context<'_>) -> Vec<Block> {
        let Some(location) = self.first else {
            return Vec::new();
        };
        let mut locals = Object::default();
        if !self.sites.is_empty() {
            let name = context.qualify("proxy_sites");
            let task = format!(
                "Give the module `proxy` the input `sites = local.{name}`. Add `member = {stack}.member`, unless each of these apps has an address."
            );
            context.report.todo(&location, &task);
            locals.set(&name, self.sites).comment(task);
        }
        if !self.restricted.is_empty() {
            let advice = "The old proxy restricted these routes. Before you serve one, give it an entry in `access` of the module `proxy`.";
            locals
                .set(&context.qualify("restricted_sites"), self.restricted)
                .comment(advice);
        }
        let mut block = Block::new("locals", &[], locals);
        block.comments.push("The routes from the labels. The route to an app without an address works only while the proxy runs on the stack's member.".to_owned());
        vec![block]
    }
}

fn host_name(route: &Route, context: &Context<'_>) -> String {
    context
        .variables
        .describe_unknown(&route.host)
        .to_lowercase()
}

/// Returns the container's port, if `expose` and `ports` name only one.
fn only_port(app: &App<'_>, context: &mut Context<'_>) -> Option<Text> {
    let exposed = app
        .node
        .get("expose")
        .map(entries)
        .unwrap_or_default()
        .into_iter()
        .map(|(_, node)| node);
    let published = app
        .node
        .get("ports")
        .and_then(|list| list.items().ok())
        .unwrap_or_default();
    let mut ports = exposed
        .chain(published)
        .filter_map(|node| Some(ports::parse(node, context).ok()?.target));
    let first = ports.next()?;
    ports
        .all(|other| other.as_str() == first.as_str())
        .then_some(first)
}
