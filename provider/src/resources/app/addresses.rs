//! Plans and reads the attributes that say where an app answers: `endpoints`, `endpoints_by_port`, `private_addresses` and
//! `lan_mac`.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::observation::Observation;
use domain_spec::app::networking::Peer;
use domain_spec::service::Port;
use domain_workloads::service::routes;
use tfplugin::{Plan, Value};

use super::model::declared;

/// Sets what the configuration determines. The rest of the plan has decided whether other `endpoints` change.
pub(super) fn plan(plan: &mut Plan<'_>) {
    let (config, prior, peer) = (plan.config, plan.prior, declared(plan.config).peer());
    let keeps_lease =
        !config.attr("lan").is_null() && !plan.attr_changed("lan") && !plan.attr_changed("name");
    if let Some(endpoints) = declared_endpoints(config, peer.as_ref()) {
        plan.set("endpoints", endpoints);
    } else if keeps_lease
        && prior
            .attr("endpoints")
            .as_list()
            .is_some_and(|list| !list.is_empty())
    {
        plan.keep_prior("endpoints");
    } else if !config.attr("lan").is_null() && plan.planned.attr("revision").is_unknown() {
        plan.set_unknown("endpoints");
    }
    // The state of an earlier release lacks these attributes until its first refresh. That alone is no change.
    if !plan.is_create() && !plan.planned.attr("revision").is_unknown() {
        return;
    }
    plan.set(
        "endpoints_by_port",
        by_port(config, plan.planned.attr("endpoints")),
    );
    plan.set("lan_mac", lan_mac(config, peer.as_ref()));
    let kept = |network: &str| match prior.attr("private_addresses").attr(network) {
        Value::Null => Value::Unknown,
        address => address.clone(),
    };
    plan.set(
        "private_addresses",
        private_addresses(config, peer.as_ref(), kept),
    );
}

/// Returns the attributes of an applied app. `private` has its lasting address by network.
pub(super) fn observe(
    state: &Value,
    observation: &Observation,
    private: &BTreeMap<String, Ipv4Addr>,
) -> [(&'static str, Value); 4] {
    let peer = declared(state).peer();
    let endpoints = declared_endpoints(state, peer.as_ref()).unwrap_or_else(|| {
        match (
            peer.as_ref().and_then(|one| one.networking.lan.as_ref()),
            observation.lan_address(),
            state.attr("endpoints"),
        ) {
            (None, ..) => list(routes::endpoints(observation)),
            (Some(lan), Some(address), _) => list(lan.endpoints(address)),
            // The member doesn't answer.
            (Some(_), None, last @ Value::List(_)) => last.clone(),
            (Some(_), None, _) => list(Vec::new()),
        }
    });
    let address = |network: &str| Value::from(private.get(network).map(ToString::to_string));
    [
        ("endpoints_by_port", by_port(state, &endpoints)),
        ("endpoints", endpoints),
        ("lan_mac", lan_mac(state, peer.as_ref())),
        (
            "private_addresses",
            private_addresses(state, peer.as_ref(), address),
        ),
    ]
}

/// Returns the list of ports in `service` or in `lan`.
fn port_list(app: &Value) -> &Value {
    match if app.attr("lan").is_null() {
        app.attr("service")
    } else {
        app.attr("lan")
    } {
        unknown @ Value::Unknown => unknown,
        known => known.attr("ports"),
    }
}

fn ports(app: &Value) -> Option<Vec<Port>> {
    port_list(app)
        .as_list()?
        .iter()
        .map(|port| port.as_str()?.parse().ok())
        .collect()
}

/// Returns `None` if the endpoints depend on the cluster, or on an unknown value.
fn declared_endpoints(app: &Value, peer: Option<&Peer>) -> Option<Value> {
    if port_list(app).is_null() {
        return Some(Value::Null);
    }
    if let Some(lan) = peer.and_then(|one| one.networking.lan.as_ref()) {
        return Some(list(lan.endpoints(lan.address?.addr())));
    }
    let address = app.attr("service").attr("address").as_str()?;
    Some(list(
        ports(app)?
            .iter()
            .map(|port| format!("{address}:{port}"))
            .collect(),
    ))
}

/// The keys are known before the endpoints are, so the plan refuses a wrong port.
fn by_port(app: &Value, endpoints: &Value) -> Value {
    let of_port = |port: Port| {
        let has_port = |one: &&Value| {
            one.as_str()
                .is_some_and(|text| text.ends_with(&format!(":{port}")))
        };
        let matching = endpoints
            .as_list()
            .map(|all| Value::List(all.iter().filter(has_port).cloned().collect()));
        (port.to_string(), matching.unwrap_or(Value::Unknown))
    };
    match ports(app) {
        _ if endpoints.is_null() => Value::Null,
        Some(ports) => Value::Map(ports.into_iter().map(of_port).collect()),
        None => Value::Unknown,
    }
}

fn lan_mac(app: &Value, peer: Option<&Peer>) -> Value {
    let mac = peer.and_then(|one| Some(one.networking.lan.as_ref()?.mac_of(&one.name)));
    match mac {
        None if !app.attr("lan").is_null() => Value::Unknown,
        mac => Value::from(mac.map(|mac| mac.to_string())),
    }
}

fn private_addresses(app: &Value, peer: Option<&Peer>, address: impl Fn(&str) -> Value) -> Value {
    match (peer, app.attr("replicas").as_str()) {
        _ if app.attr("private_networks").is_null() => Value::Null,
        (Some(peer), Some("1"))
            if peer.is_exclusive && !peer.networking.private_networks.is_empty() =>
        {
            Value::Map(
                peer.networking
                    .private_networks
                    .iter()
                    .map(|network| (network.clone(), address(network)))
                    .collect(),
            )
        }
        (Some(_), Some(_)) => Value::Null,
        _ => Value::Unknown,
    }
}

fn list(endpoints: Vec<String>) -> Value {
    Value::List(endpoints.into_iter().map(Value::from).collect())
}
