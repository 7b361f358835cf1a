//! Reads the top-level `networks`, and decides which ones are in the LAN and which ones other projects share.

use std::collections::BTreeMap;

use super::lan::Segment;
use crate::compose::context::Context;
use crate::report::{Location, Result};
use crate::yaml::{Fields, Node};

/// The fact that a project uses a network without creating it. The key is its name in Docker, as in the next two facts.
const EXTERNAL: &str = "external-network";
/// The fact that a network has become no private network.
const UNSHARED: &str = "unshared-network";
/// The fact that a network is in the LAN. The value is its [`Segment`].
const LAN: &str = "lan-network";

pub(super) struct Network {
    /// The name in Docker.
    pub(super) name: String,
    pub(super) kind: Kind,
}

pub(super) enum Kind {
    /// Only this project uses it, so the stack replaces it.
    Local,
    Shared,
    Lan(Box<Segment>),
}

/// Returns the networks by their key, including `default`.
pub(super) fn read(
    declared: Option<&Node>,
    context: &mut Context<'_>,
) -> BTreeMap<String, Network> {
    let declared = declared.and_then(|node| context.report.ok(node.entries()));
    let mut networks = BTreeMap::new();
    for (key, node) in declared.unwrap_or_default() {
        let network = read_one(key, node, context);
        networks.extend(context.report.ok(network).map(|one| (key.to_string(), one)));
    }
    networks.entry("default".to_owned()).or_insert_with(|| {
        let name = default_name("default", context);
        let kind = unnamed(&name, context);
        Network { name, kind }
    });
    networks
}

fn default_name(key: &str, context: &Context<'_>) -> String {
    format!("{}_{key}", context.project.compose_name.to_lowercase())
}

fn read_one(key: &str, node: &Node, context: &mut Context<'_>) -> Result<Network> {
    let mut fields = Fields::of(node)?;
    for key in ["attachable", "driver_opts", "enable_ipv4", "ipam", "labels"] {
        fields.take(key);
    }
    let [name, driver, internal, external, ipv6] =
        ["name", "driver", "internal", "external", "enable_ipv6"].map(|key| fields.take(key));
    fields.finish(&mut context.report);
    let [internal, external, ipv6] =
        [internal, external, ipv6].map(|flag| flag.filter(|node| context.flag(node) != Ok(false)));
    if let Some(node) = internal {
        context.report.warn(&node.location, "The network is internal, but its apps can reach the LAN and the internet. Restrict them with a network ACL of Incus.");
    }
    // Old files write `external: { name: … }`.
    let given = name.or_else(|| external?.get("name"));
    let name = match given {
        Some(node) => given_name(key, node, context)?,
        None if external.is_some() => key.to_owned(),
        None => default_name(key, context),
    };
    let driver = driver.map(|node| context.value(node)).transpose()?;
    let kind = match driver.as_deref() {
        Some(driver @ ("macvlan" | "ipvlan")) => {
            if driver == "ipvlan" {
                context.report.warn(&node.location, "Unlike with ipvlan, each app has a MAC address of its own and is on the segment of its member. That needs a wired connection.");
            }
            let segment = Segment::read(node, context)?;
            context
                .output
                .exports
                .publish(LAN, &name, &segment.encode());
            Kind::Lan(segment.into())
        }
        _ if external.is_some() => of_others(&name, &node.location, context),
        _ if given.is_some() => Kind::Shared,
        _ => unnamed(&name, context),
    };
    if let Kind::Local = kind {
        context.report.ignore(
            &node.location,
            "The apps of one project need no network to reach each other.",
        );
    }
    if let Some(node) = ipv6.filter(|_| !matches!(kind, Kind::Lan(_))) {
        context.report.warn(&node.location, "The network has IPv6, but the names of apps and their published ports have only IPv4. Give an app `lan` if it must answer over IPv6.");
    }
    Ok(Network { name, kind })
}

fn given_name(key: &str, node: &Node, context: &mut Context<'_>) -> Result<String> {
    let text = context.text(node)?;
    let name = text.known().filter(|name| !name.is_empty());
    if name.is_none() {
        context.report.warn(&node.location, format!("The network is called {key}, because its `name` has no value here. Set the variable in `.env` if other projects use another name."));
    }
    Ok(name.unwrap_or(key).to_owned())
}

/// Another project can use a network without a `name` as `PROJECT_KEY`. It also keeps the names that a joint stack can't have.
fn unnamed(name: &str, context: &mut Context<'_>) -> Kind {
    let indexes = [&context.neighbours.all, &context.neighbours.failed];
    let has_contested = context
        .joint_stack()
        .is_some_and(|joint| !joint.contested.is_empty());
    if has_contested && context.output.exports.needs.apps.len() > 1
        || indexes
            .iter()
            .any(|one| !one.users(EXTERNAL, name).is_empty())
    {
        return Kind::Shared;
    }
    context.output.exports.publish(UNSHARED, name, "");
    Kind::Local
}

/// Decides the kind of an external network.
fn of_others(name: &str, location: &Location, context: &mut Context<'_>) -> Kind {
    let (all, failed) = (&context.neighbours.all, &context.neighbours.failed);
    if let Some(creator) = all
        .users(LAN, name)
        .first()
        .or(failed.users(LAN, name).first())
    {
        return Kind::Lan(Segment::decode(&creator.value).into());
    }
    if name == "host"
        || ["macvlan", "ipvlan"]
            .iter()
            .any(|word| name.to_lowercase().contains(word))
    {
        context.report.guess(
            location,
            format!(
                "The apps of {name} get `lan`, because its name suggests a network in the LAN."
            ),
        );
        return Kind::Lan(Box::default());
    }
    context.output.exports.publish(EXTERNAL, name, "");
    if let Some(creator) = all
        .users(UNSHARED, name)
        .first()
        .filter(|one| one.is_earlier)
    {
        context.report.warn(location, format!("An earlier run has converted the project {}, so its apps are not on the network {name}. Give them `private_networks` and `private_aliases`.", creator.project));
    }
    Kind::Shared
}
