//! Converts the labels of Traefik and of caddy-docker-proxy to sites of the module `proxy`.

mod caddy;
mod labels;
mod middlewares;
mod private;
mod proxy;
mod site;
mod traefik;

use std::collections::{BTreeMap, HashMap};

pub(super) use middlewares::publish_middlewares;
pub(super) use proxy::has_proxy;

use super::app::App;
use super::context::{Context, entries};
use super::network::Topology;
use super::ports;
use super::text::Text;
use super::variables::VariableKind;
use crate::hcl::{Block, Expr, identifier};
use crate::report::Location;
use site::Site;

/// A host name that a proxy forwards to a service.
struct Route {
    host: Text,
    port: Option<Text>,
    restriction: Option<Restriction>,
    /// A name for the middlewares or snippets, if only they close the site. All such sites get one `access`.
    guard: Option<String>,
    location: Location,
}

/// What the proxy does besides forwarding, such as a login. The converter doesn't translate that.
type Restriction = (Protection, &'static str);

/// Who may open a site.
#[derive(Clone, Default)]
struct Access {
    protection: Protection,
    /// The local that the site shares with others.
    local: Option<String>,
}

/// What stands in for the restrictions of the old proxy.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Protection {
    /// The route had none.
    #[default]
    Unneeded,
    /// Only a proxy that admits nothing but the LAN may serve the site.
    LanOnly,
    /// The user must choose an `access` first.
    Closed,
}

#[derive(Default)]
pub(super) struct Routes {
    /// The sites by the label of their app.
    found: HashMap<String, Vec<Site>>,
    /// A host name → the app that has it.
    hosts: HashMap<String, String>,
    private: private::Sites,
    direct: site::Direct,
    /// The label of the first entry.
    first: Option<Location>,
}

impl Routes {
    pub(super) fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    /// Whether a route always leads to a workload's address on the bridge.
    pub(super) fn has_restricted(&self) -> bool {
        self.direct.has_restricted()
    }

    pub(super) fn read(&mut self, app: &mut App<'_>, context: &mut Context<'_>) {
        let labels = labels::read(app, context);
        if labels.is_empty() {
            return;
        }
        let mut routes = traefik::routes(app, &labels, context);
        routes.extend(caddy::routes(&labels));
        for route in routes.extract_if(.., |route| !private::is_site_name(&route.host)) {
            context.report.warn(&route.location, "The route is left out. A site needs a host name with a domain, and without a wildcard, a port or a path.");
        }
        let accesses = accesses(&routes, context);
        let default_port = only_port(app, context);
        for route in routes {
            let host = host_name(&route, context);
            if let Some(other) = self.hosts.get(&host) {
                if *other != app.name {
                    context
                        .report
                        .warn(&route.location, private::taken(&host, other));
                }
                continue;
            }
            let access = accesses.get(&host).cloned().unwrap_or_default();
            self.hosts.insert(host, app.name.clone());
            let port = route.port.as_ref().or(default_port.as_ref());
            let result = self.add(app, &route, port, access, context);
            context.report.ok(result);
        }
    }

    fn add(
        &mut self,
        app: &App<'_>,
        route: &Route,
        port: Option<&Text>,
        access: Access,
        context: &mut Context<'_>,
    ) -> crate::report::Result<()> {
        let location = &route.location;
        let is_port = |text: &str| text.parse::<std::num::NonZeroU16>().is_ok();
        let port = match port.filter(|port| port.known().is_none_or(is_port)) {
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
        let mut host = context.public(&route.host, location)?;
        if route.host.as_str().contains(char::is_uppercase) {
            host = Expr::Call("lower", vec![host]);
        }
        self.found.entry(app.label.clone()).or_default().push(Site {
            name: host_name(route, context),
            host,
            port,
            access,
            location: location.clone(),
        });
        self.first.get_or_insert_with(|| location.clone());
        Ok(())
    }

    /// Gives each route its endpoint. Call this after the `ports` are converted.
    pub(super) fn connect(
        &mut self,
        apps: &mut [App<'_>],
        topology: &mut Topology,
        context: &mut Context<'_>,
    ) {
        // An app with `network_of` answers at the address of the other app.
        let mut by_owner = BTreeMap::<usize, Vec<Site>>::new();
        for (position, app) in apps.iter().enumerate() {
            if let Some(sites) = self.found.remove(&app.label) {
                if topology.foreign_clients.contains(&position) {
                    let reason = "has a route, but uses the network of another project";
                    let cure = "Move the labels to the service that has the network";
                    context
                        .report
                        .ok::<()>(Err(app.refuse(&sites[0].location, reason, cure)));
                    continue;
                }
                let owner = *topology.owners.get(&position).unwrap_or(&position);
                by_owner.entry(owner).or_default().extend(sites);
            }
        }
        for (owner, sites) in by_owner {
            let app = &mut apps[owner];
            if app.body.get("stack").is_none() {
                context.report.warn(
                    &app.node.location,
                    "The routes are left out, because the service has no network.",
                );
                continue;
            }
            for site in &sites {
                self.private.add(site, app, &mut topology.private, context);
            }
            if !proxy::is_connected(context) {
                self.direct.add(&sites, app, context);
            }
        }
    }

    pub(super) fn into_blocks(self, stack: &str, context: &mut Context<'_>) -> Vec<Block> {
        let private = self
            .first
            .and_then(|location| self.private.into_block(&location, context));
        private
            .into_iter()
            .chain(self.direct.into_block(stack, context))
            .collect()
    }
}

/// Reports the restrictions. The strictest one counts for a host, because an open route would also serve the restricted paths.
fn accesses(routes: &[Route], context: &mut Context<'_>) -> HashMap<String, Access> {
    let mut strictest = HashMap::<_, Access>::new();
    let restricted = routes
        .iter()
        .filter_map(|route| Some((route, route.restriction?)));
    for (route, (protection, _)) in restricted.clone() {
        let local = route
            .guard
            .as_ref()
            .map(|guard| identifier(&format!("access_{guard}")));
        let known = strictest.entry(host_name(route, context)).or_default();
        if protection > known.protection {
            *known = Access { protection, local };
        } else if protection == known.protection && local != known.local {
            known.local = None;
        }
    }
    let own = format!("its `access` in `local.{}`", context.qualify("routes"));
    for (route, (_, what)) in restricted {
        let host = host_name(route, context);
        let effect = match &strictest[&host] {
            Access {
                local: Some(local), ..
            } => format!("The site stays closed until you set `local.{local}` in {local}.tf"),
            Access {
                protection: Protection::Closed,
                ..
            } => format!("The site stays closed until you set {own}"),
            _ => format!(
                "The whole LAN can open the site without them. To add a login, change {own}"
            ),
        };
        context.report.warn(
            &route.location,
            format!(
                "The route for {host} has {what}, which the converter doesn't translate. {effect}."
            ),
        );
    }
    strictest
}

fn host_name(route: &Route, context: &Context<'_>) -> String {
    context
        .variables
        .describe_unknown(&route.host)
        .to_lowercase()
}

/// Returns the container's TCP port, if `expose` and `ports` name only one.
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
        .filter_map(|node| ports::parse(node, context).ok())
        .filter(|mapping| !mapping.is_udp)
        .map(|mapping| mapping.target);
    let first = ports.next()?;
    ports
        .all(|other| other.as_str() == first.as_str())
        .then_some(first)
}
