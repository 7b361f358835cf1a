//! Renders the `tailscale` attribute as a section of `services.json`.

use domain_spec::value::given::Given;

use super::{if_known, list_if_known};
use crate::install::seed::declared::DeclaredTailscale;
use crate::install::seed::json::Json;

pub(super) fn render(declared: &DeclaredTailscale) -> Option<Json> {
    let routes = list_if_known(&declared.advertised_routes)?;
    let routes: Vec<Json> = routes.into_iter().map(Json::Text).collect();
    let enabled = if_known(&declared.enabled)?.copied().unwrap_or(true);
    let fields = [
        ("enabled", Some(Json::Bool(enabled))),
        ("login_server", string(&declared.login_server)?),
        ("auth_key", string(&declared.auth_key)?),
        ("accept_routes", flag(&declared.accept_routes)?),
        ("accept_dns", flag(&declared.accept_dns)?),
        (
            "advertised_routes",
            (!routes.is_empty()).then_some(Json::List(routes)),
        ),
        ("advertise_exit_node", flag(&declared.advertise_exit_node)?),
        ("exit_node", string(&declared.exit_node)?),
        (
            "exit_node_allow_lan_access",
            flag(&declared.exit_node_allow_lan_access)?,
        ),
        ("serve_enabled", flag(&declared.serve_enabled)?),
        ("serve_port", number(&declared.serve_port)?),
        ("serve_service", string(&declared.serve_service)?),
        ("port", number(&declared.port)?),
    ];
    let set = fields
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)));
    Some(Json::Object(set.collect()))
}

fn string(given: &Given<String>) -> Option<Option<Json>> {
    Some(if_known(given)?.cloned().map(Json::Text))
}

fn flag(given: &Given<bool>) -> Option<Option<Json>> {
    Some(if_known(given)?.copied().map(Json::Bool))
}

fn number(given: &Given<u64>) -> Option<Option<Json>> {
    let number = if_known(given)?.copied();
    Some(number.and_then(|number| i64::try_from(number).ok().map(Json::Integer)))
}
