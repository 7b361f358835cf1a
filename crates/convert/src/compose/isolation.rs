//! Decides whether the stack can be isolated, as a network of Compose is.

use super::app::App;
use super::context::Context;
use super::variables::VariableKind;
use crate::hcl::{Expr, Object};

/// Returns the variables that the stack's `isolated` needs; `None` if an address is no variable.
///
/// A `service` of an isolated stack needs an address. So each app with one gets a variable, and the stack is isolated
/// once all of them are set.
pub(super) fn convert(apps: &mut [App<'_>], context: &mut Context<'_>) -> Option<Vec<String>> {
    let is_in_stack = |app: &App<'_>| app.body.get("stack").is_some();
    let mut addresses = Vec::new();
    for app in apps.iter_mut().filter(|app| is_in_stack(app)) {
        let address = match app.body.get("service").map(|one| &one.value) {
            None => continue,
            Some(Expr::IfNull(parts)) => Some(parts[0].clone()),
            Some(_) => app
                .body
                .get_object("service")?
                .get("address")
                .map(|one| one.value.clone()),
        };
        let Expr::Code(address) = address.unwrap_or_else(|| add_address(app, context)) else {
            return None;
        };
        addresses.push(address);
    }
    Some(addresses)
}

/// Whether only the services on its networks reach this one. It needs a stack even alone, because only a stack is isolated.
pub(super) fn is_internal(app: &App<'_>) -> bool {
    !app.is_job() && app.node.get("networks").is_some() && app.node.get("ports").is_none()
}

/// Gives each `service` a variable for its address, which the app then keeps in a move.
pub(super) fn offer_addresses(apps: &mut [App<'_>], context: &mut Context<'_>) {
    for app in apps {
        if app
            .body
            .get_object("service")
            .is_some_and(|service| service.get("address").is_none())
        {
            add_address(app, context);
        }
    }
}

pub(super) fn add_address(app: &mut App<'_>, context: &mut Context<'_>) -> Expr {
    let description = format!(
        "With a free IPv4 address of your LAN, {} keeps its address in a move. An isolated stack needs that. Without one, it uses the address of its member.",
        app.name
    );
    let address = context.variables.ask(
        &format!("{}_address", app.label),
        VariableKind::Optional(description, Expr::code("null")),
        &app.node.location,
    );
    app.body.child("service").set("address", address.clone());
    address
}

pub(super) fn has_own_card(app: &App<'_>) -> bool {
    if app.body.get("lan").is_some() {
        return true;
    }
    let devices = app
        .body
        .get_object("workload")
        .and_then(|workload| workload.get_object("devices"));
    devices.into_iter().flat_map(Object::iter).any(|device| {
        let kind = match &device.value {
            Expr::Object(settings) => settings.get("type"),
            _ => None,
        };
        kind.is_some_and(|kind| kind.value.is_same(&"nic".into()))
    })
}
