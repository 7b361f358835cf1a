//! Connects a route to its app. By default it leads to the workload's address on the bridge, which opens no port to the
//! LAN. With the variable `<app>_address` it leads to a `service`, which follows the app to another member.

use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::variables::VariableKind;
use crate::hcl::{Expr, Object};
use crate::report::Location;

/// A route whose host and port are known.
pub(super) struct Site {
    /// The label of the app.
    pub(super) app: String,
    pub(super) host: Expr,
    pub(super) port: Expr,
    pub(super) is_restricted: bool,
    pub(super) location: Location,
}

impl Site {
    pub(super) fn on_bridge(&self, app: &App<'_>) -> Expr {
        let address = Expr::Code(format!("{}.workloads[\"0\"].addresses[0]", app.address()));
        Expr::Template(vec![address, ":".into(), self.port.clone()])
    }
}

/// Gives `app` an optional address for its `sites`. Returns the endpoint of each.
pub(super) fn connect(app: &mut App<'_>, sites: &[&Site], context: &mut Context<'_>) -> Vec<Expr> {
    let Some(first) = sites.first() else {
        return Vec::new();
    };
    let description = format!(
        "With a free IPv4 address of your LAN, the proxy reaches {} on any member. The LAN then reaches its port too.",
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
