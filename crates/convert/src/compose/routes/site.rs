//! Connects a route to its app for a proxy that is on no private network.
//!
//! By default the route leads to the workload's address on the bridge, which opens no port to the LAN. With the variable
//! `<app>_address` it leads to a `service`, which follows the app to another member.

use super::{Access, Protection};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::variables::VariableKind;
use crate::hcl::{Block, Expr, Object};
use crate::report::Location;

/// A route whose host and port are known.
pub(super) struct Site {
    /// The host name, as messages show it.
    pub(super) name: String,
    pub(super) host: Expr,
    pub(super) port: Expr,
    pub(super) access: Access,
    pub(super) location: Location,
}

impl Site {
    fn on_bridge(&self, app: &App<'_>) -> Expr {
        let address = Expr::Code(format!("{}.workloads[\"0\"].addresses[0]", app.address()));
        Expr::Template(vec![address, ":".into(), self.port.clone()])
    }
}

/// The locals `proxy_sites` and `restricted_sites`.
#[derive(Default)]
pub(super) struct Direct {
    open: Object,
    /// The entries that would lose a restriction.
    restricted: Object,
}

impl Direct {
    pub(super) fn has_restricted(&self) -> bool {
        !self.restricted.is_empty()
    }

    pub(super) fn add(&mut self, sites: &[Site], app: &mut App<'_>, context: &mut Context<'_>) {
        // A restricted route gets no `service`, which would open it to the LAN.
        let (open, restricted): (Vec<&Site>, Vec<&Site>) = sites
            .iter()
            .partition(|site| site.access.protection == Protection::Unneeded);
        for site in restricted {
            self.restricted
                .push(site.host.clone(), Expr::list([site.on_bridge(app)]));
        }
        for (site, endpoint) in open.iter().zip(connect(app, &open, context)) {
            self.open.push(site.host.clone(), Expr::list([endpoint]));
        }
    }

    pub(super) fn into_block(self, stack: &str, context: &Context<'_>) -> Option<Block> {
        let mut locals = Object::default();
        for (name, sites, advice) in [
            (
                "proxy_sites",
                self.open,
                "Without an entry in `access`, the module opens a site only to the LAN.",
            ),
            (
                "restricted_sites",
                self.restricted,
                "The old proxy restricted these routes. Before you serve one, give it an entry in `access` of the module `proxy`.",
            ),
        ] {
            if !sites.is_empty() {
                locals.set(&context.qualify(name), sites).comment(advice);
            }
        }
        let mut block = Block::new("locals", &[], locals);
        block.comments.push(format!("The same routes for a proxy without `private_networks`. It needs `member = {stack}.member`, unless each of these apps has an address."));
        (!block.body.is_empty()).then_some(block)
    }
}

/// Gives `app` an optional address for its `sites`. Returns the endpoint of each.
fn connect(app: &mut App<'_>, sites: &[&Site], context: &mut Context<'_>) -> Vec<Expr> {
    let Some(first) = sites.first() else {
        return Vec::new();
    };
    if app.body.get("lan").is_some() {
        return sites.iter().map(|site| site.on_bridge(app)).collect();
    }
    let description = format!(
        "With a free IPv4 address of your LAN, a proxy without `private_networks` reaches {} on any member. The LAN then reaches its port too.",
        app.name
    );
    let address = context.variables.ask(
        &format!("{}_address", app.label),
        VariableKind::Optional(description, Expr::code("null")),
        &first.location,
    );
    let published = published_ports(app);
    let mut added: Vec<Expr> = Vec::new();
    let mut endpoints = Vec::new();
    for site in sites {
        let listen = listen_port(&published, &site.port).unwrap_or_else(|| {
            if !added.iter().any(|port| port.is_same(&site.port)) {
                added.push(site.port.clone());
            }
            site.port.clone()
        });
        let own = Expr::Template([vec![address.clone(), ":".into()], listen.pieces()].concat());
        endpoints.push(Expr::if_null(&address, site.on_bridge(app), own));
    }
    if published.is_empty() {
        let service = Object::default()
            .with("address", address.clone())
            .with("ports", Expr::List(added));
        let optional = Expr::if_null(&address, Expr::code("null"), service.into());
        app.body.set("service", optional);
        return endpoints;
    }
    let service = app.body.child("service");
    if !added.is_empty() {
        let more = Expr::if_null(&address, Expr::List(Vec::new()), Expr::List(added));
        service.set(
            "ports",
            Expr::Call("concat", vec![Expr::List(published), more]),
        );
    }
    service.set("address", address);
    endpoints
}

/// Returns the entries of `service.ports`.
fn published_ports(app: &App<'_>) -> Vec<Expr> {
    let Some(Expr::Object(service)) = app.body.get("service").map(|one| &one.value) else {
        return Vec::new();
    };
    match service.get("ports").map(|one| &one.value) {
        Some(Expr::List(ports)) => ports.clone(),
        _ => Vec::new(),
    }
}

/// Returns the port under which the app publishes the TCP port `target` already.
fn listen_port(published: &[Expr], target: &Expr) -> Option<Expr> {
    published.iter().find_map(|entry| {
        let parts = entry.pieces();
        let colon = parts.iter().position(|part| part.is_same(&":".into()))?;
        let inside = Expr::Template(parts[colon + 1..].to_vec());
        inside
            .is_same(target)
            .then(|| Expr::Template(parts[..colon].to_vec()))
    })
}
