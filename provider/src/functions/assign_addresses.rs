//! The `assign_addresses` function: assigns addresses by the same rules as `homelab_network`. A function has no state,
//! so the `held` argument passes in the earlier assignments.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_machines::install::network::{self, Config, CurrentAddresses};
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};
use tfplugin::{Function, FunctionError, Parameter, Signature, Type, Value};

use crate::given::{given, text, texts};

pub(crate) struct AssignAddresses;

/// The argument names by position. They match the attributes of `homelab_network`.
const NAMES: [&str; 6] = ["cidr", "gateway", "dns", "static_range", "claims", "held"];
/// The positions of the arguments that only a LAN has.
const ONLY_LAN: std::ops::Range<usize> = 1..4;
const HELD: usize = 5;

impl Function for AssignAddresses {
    fn signature(&self) -> Signature {
        let text = |name, description| Parameter::new(name, Type::String, description);
        let lan = |parameter: Parameter| parameter.allow_null().allow_unknown();
        Signature::new(
            "Gives each machine of a network its IPv4 address.",
            Type::map(Type::String),
        )
        .describe(
            "Gives each machine of a network its IPv4 address, by the same rules as the `homelab_network` resource. \
             Pinned addresses are assigned first. The other machines then get the lowest free addresses, in the order \
             of their names. The result maps each machine to its address.\n\nThe function has no state, so adding a \
             machine may change the addresses of others. To keep existing addresses, pass them as `held`, or use the \
             resource, which remembers them. If a pinned address is unknown, only the results that depend on it are \
             unknown.\n\nA LAN needs `gateway`, `dns` and `static_range`. Pass null for all three to get an overlay, \
             whose first address belongs to the hub and whose last usable address is \
             reserved.\n\n```terraform\nprovider::homelab::assign_addresses(\n  \"192.168.1.0/24\", \"192.168.1.1\", \
             [\"192.168.1.1\"], \"192.168.1.210-192.168.1.239\",\n  { node-a = \"192.168.1.210\", node-b = null },\n) \
             # { node-a = \"192.168.1.210\", node-b = \"192.168.1.211\" \
             }\n\nprovider::homelab::assign_addresses(\"10.100.0.0/24\", null, null, null, { node-a = null })\n```",
        )
        .parameter(
            text("cidr", "The IPv4 network, such as `192.168.1.0/24`, with a prefix length from 8 to 30 and no host bits.")
                .allow_unknown(),
        )
        .parameter(lan(text(
            "gateway",
            "The router's address, inside `cidr`. No machine gets this address. Null for an overlay.",
        )))
        .parameter(lan(Parameter::new(
            "dns",
            Type::list(Type::String),
            "The addresses of the DNS servers; `[]` for none, null for an overlay. A machine gets one of these \
             addresses only if you pin it.",
        )))
        .parameter(lan(text(
            "static_range",
            "The range that machines get their addresses from, as `first-last`. Your DHCP server must not use it. Null \
             for an overlay.",
        )))
        .parameter(
            Parameter::new(
                "claims",
                Type::map(Type::String),
                "A map from each machine to its pinned address, or to null for the next free address.",
            )
            .allow_unknown(),
        )
        .variadic(Parameter::new(
            "held",
            Type::map(Type::String),
            "A map from machines to the addresses that they already have and should keep, such as an earlier result or \
             the `assignments` of a network. Pass at most one map. Machines that are not in `claims` are ignored.",
        ))
    }

    fn call(&self, arguments: Vec<Value>) -> Result<Value, FunctionError> {
        if arguments.len() > NAMES.len() {
            let message = "The argument held was given more than once. Expected one map from machines to addresses. \
                           Combine several maps with merge()";
            return Err(FunctionError::at(NAMES.len(), message));
        }
        let held = held(arguments.get(HELD).unwrap_or(&Value::Null))?;
        let config = config(&arguments)?;
        let assignments =
            network::plan(&config, &held).map_err(|issues| issues_to_error(&issues))?;
        let address = |(machine, address): (String, Option<Ipv4Addr>)| {
            let address = address.map(|address| Value::from(address.to_string()));
            (machine, address.unwrap_or(Value::Unknown))
        };
        let addresses = assignments.addresses.map(|addresses| {
            let addresses: BTreeMap<String, Value> = addresses.into_iter().map(address).collect();
            Value::Map(addresses)
        });
        Ok(addresses.unwrap_or(Value::Unknown))
    }
}

fn config(arguments: &[Value]) -> Result<Config, FunctionError> {
    let argument = |position: usize| arguments.get(position).unwrap_or(&Value::Null);
    let [cidr, gateway, dns, static_range, claims] = [0, 1, 2, 3, 4].map(argument);
    Ok(Config {
        // The function has no `name` argument, and an absent name passes validation.
        name: Given::Absent,
        kind: kind(arguments)?,
        cidr: text(cidr),
        gateway: text(gateway),
        dns: given(dns, |entries| {
            entries.as_list().into_iter().flatten().map(text).collect()
        }),
        static_range: text(static_range),
        claims: given(claims, texts),
    })
}

/// Infers the network kind: a LAN if all LAN-only arguments are set, an overlay if all are null.
fn kind(arguments: &[Value]) -> Result<Given<String>, FunctionError> {
    let own = arguments.get(ONLY_LAN).unwrap_or_default();
    let place = |wanted: fn(&Value) -> bool| own.iter().position(wanted);
    let missing = place(Value::is_null);
    let set = place(|value| !value.is_null() && !value.is_unknown());
    Ok(match (missing, set) {
        (Some(missing), Some(set)) => {
            let position = ONLY_LAN.start + missing;
            let message = format!(
                "The argument {} is null, and {} is given. Expected gateway, dns and static_range together for a LAN, or \
                 null for all three for an overlay",
                NAMES[position],
                NAMES[ONLY_LAN.start + set]
            );
            return Err(FunctionError::at(position, message));
        }
        (None, Some(_)) => Given::Known("lan".to_owned()),
        (Some(_), None) if own.iter().all(Value::is_null) => Given::Known("overlay".to_owned()),
        (_, None) => Given::Unknown,
    })
}

/// Parses the `held` argument, which maps machines to their current addresses. Skips null addresses.
fn held(value: &Value) -> Result<CurrentAddresses, FunctionError> {
    let mut held = CurrentAddresses::new();
    for (machine, address) in value.as_map().into_iter().flatten() {
        let Some(text) = address.as_str() else {
            continue;
        };
        let address = text.parse::<Ipv4Addr>().map_err(|_| {
            let message = format!(
                "In the argument held, machine {machine:?} has {text:?} as its address. Expected the IPv4 address \
                 of that machine, such as \"192.168.1.210\", or null if it has none"
            );
            FunctionError::at(HELD, message)
        })?;
        held.insert(machine.clone(), address);
    }
    Ok(held)
}

/// Joins all issues into one error, attached to the argument of the first issue.
fn issues_to_error(issues: &[Issue]) -> FunctionError {
    let lines: Vec<String> = issues.iter().map(ToString::to_string).collect();
    let first = issues.first().and_then(|issue| issue.path.first());
    let argument = first.and_then(|step| match step {
        Step::Attribute(name) => NAMES.iter().position(|known| known == name),
        Step::Key(_) | Step::Index(_) => None,
    });
    FunctionError {
        message: lines.join("\n"),
        argument,
    }
}

#[cfg(test)]
mod tests;
