//! Converts `networks`, `network_mode`, `dns` and the names under which services reach each other.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use domain_spec::app::declared::is_host_name;

use super::Result;
use super::app::App;
use super::context::{Context, entries};
use super::text::Text;
use super::variables::VariableKind;
use crate::hcl::{Expr, Object};
use crate::report::Location;
use crate::yaml::{Fields, Node};

/// A host name that a service has in Compose.
type Name = (String, Location);

/// `stack` is the address of the stack's resource, and `declared` the top-level `networks`.
pub(super) fn convert(
    apps: &mut [App<'_>],
    stack: Option<&str>,
    declared: Option<&Node>,
    context: &mut Context<'_>,
) {
    let declared = declared
        .and_then(|node| context.report.ok(node.entries()))
        .unwrap_or_default();
    let mut lan_networks = BTreeSet::new();
    for (name, network) in declared {
        let is_lan = read_declaration(network, context);
        lan_networks.extend(
            context
                .report
                .ok(is_lan)
                .filter(|is_lan| *is_lan)
                .map(|_| name.to_string()),
        );
    }
    let mut names = links(apps, context);
    let mut memberships = BTreeSet::new();
    for app in apps.iter_mut() {
        let names = names.entry(app.service).or_default();
        names.insert(0, (app.service.to_owned(), app.node.location.clone()));
        read_names(app, names, context);
        let joined = app.convert("networks", context, |_, node, context| {
            read_networks(node, names, context)
        });
        let joined = joined
            .filter(|joined| !joined.is_empty())
            .unwrap_or_else(|| BTreeSet::from(["default".to_owned()]));
        if let Some(node) = app
            .node
            .get("networks")
            .filter(|_| !joined.is_disjoint(&lan_networks))
        {
            add_lan_card(app, stack.is_some(), &node.location, context);
        }
        memberships.insert(joined);
        let has_card = app
            .convert("network_mode", context, |app, node, context| {
                mode(app, node, stack.is_some(), context)
            })
            .unwrap_or(true);
        if let Some(stack) = stack.filter(|_| has_card) {
            app.body.set("stack", Expr::Code(format!("{stack}.name")));
        }
        for (key, incus) in [
            ("dns", "oci.dns.nameservers"),
            ("dns_search", "oci.dns.search"),
        ] {
            app.convert(key, context, |app, node, context| {
                let values = entries(node)
                    .into_iter()
                    .map(|(_, item)| context.text(item))
                    .collect::<Result<Vec<_>>>()?;
                app.config(
                    incus,
                    context.public(&Text::join(&values, ","), &node.location)?,
                );
                Ok(())
            });
        }
    }
    let are_separated = memberships
        .iter()
        .any(|one| memberships.iter().any(|other| one.is_disjoint(other)));
    if let Some(node) = apps
        .iter()
        .find_map(|app| app.node.get("networks"))
        .filter(|_| are_separated)
    {
        context.report.warn(
            &node.location,
            "The networks keep some services apart, but all apps of a stack can reach each other.",
        );
    }
    write_aliases(apps, &names, context);
}

/// Converts `hostname`, and adds it and `container_name` to `names`.
fn read_names(app: &mut App<'_>, names: &mut Vec<Name>, context: &mut Context<'_>) {
    let mut read = |node: &Node, context: &mut Context<'_>| {
        context.text(node).inspect(|text| {
            names.extend(
                text.known()
                    .map(|name| (name.to_owned(), node.location.clone())),
            )
        })
    };
    app.convert("container_name", context, |app, node, context| {
        let effect = if app.is_job() {
            "No app reaches a job by name, so `container_name` has no effect."
        } else {
            "A workload is named after its app. In a stack, `container_name` becomes an alias."
        };
        context.report.ignore(&node.location, effect);
        read(node, context)
    });
    app.convert("hostname", context, |app, node, context| {
        let name = read(node, context)?;
        if !name.as_str().is_empty() {
            app.workload()
                .set("hostname", context.public(&name, &node.location)?)
                .origin(&node.location);
        }
        Ok(())
    });
}

/// Warns if a config file or a variable names the DNS server of Docker, as nginx does with `resolver`.
pub(super) fn warn_of_docker_dns(text: &str, location: &Location, context: &mut Context<'_>) {
    if text
        .split(|letter: char| !letter.is_ascii_digit() && letter != '.')
        .any(|word| word == "127.0.0.11")
    {
        context.report.warn(location, "A workload has no DNS server at 127.0.0.11. The names of its stack are in /etc/hosts. In nginx, remove `resolver` and write the name into `proxy_pass`.");
    }
}

/// Reports what a network loses, and returns whether it is in the LAN.
fn read_declaration(network: &Node, context: &mut Context<'_>) -> Result<bool> {
    let mut fields = Fields::of(network)?;
    context.report.ignore(
        &network.location,
        "All apps use the bridge of their member instead of the networks of Compose.",
    );
    for key in [
        "name",
        "attachable",
        "driver_opts",
        "enable_ipv4",
        "enable_ipv6",
        "ipam",
        "labels",
    ] {
        fields.take(key);
    }
    let [driver, internal, external] =
        ["driver", "internal", "external"].map(|key| fields.take(key));
    fields.finish(&mut context.report);
    if let Some(node) = internal.filter(|node| context.flag(node) != Ok(false)) {
        context.report.warn(&node.location, "The network is internal, but its apps can reach the LAN and the internet. Restrict them with a network ACL of Incus.");
    }
    if let Some(node) = external.filter(|node| context.flag(node) != Ok(false)) {
        context.report.warn(&node.location, "The apps lose the names of other projects on this network. They reach other apps through their `service`.");
    }
    Ok(matches!(
        driver
            .map(|node| context.value(node))
            .transpose()?
            .as_deref(),
        Some("macvlan" | "ipvlan")
    ))
}

/// Returns the networks of a service, and adds its aliases to `names`.
fn read_networks(
    node: &Node,
    names: &mut Vec<Name>,
    context: &mut Context<'_>,
) -> Result<BTreeSet<String>> {
    context.report.ignore(
        &node.location,
        "All apps use the bridge of their member instead of the networks of Compose.",
    );
    let mut joined = BTreeSet::new();
    for (key, settings) in entries(node) {
        let Some(key) = key else {
            let name = context.text(settings)?;
            joined.insert(context.variables.describe_unknown(&name));
            continue;
        };
        joined.insert(key.to_owned());
        let mut fields = Fields::of(settings)?;
        if let Some(aliases) = fields.take("aliases") {
            context.each(aliases, |alias, context| {
                context
                    .value(alias)
                    .map(|name| names.push((name, alias.location.clone())))
            });
        }
        for key in [
            "ipv4_address",
            "ipv6_address",
            "mac_address",
            "link_local_ips",
            "driver_opts",
            "interface_name",
            "priority",
            "gw_priority",
        ] {
            let message = format!(
                "`{key}` is left out. The workload gets its addresses by DHCP, so other apps must use its name."
            );
            fields
                .take(key)
                .inspect(|node| context.report.warn(&node.location, message));
        }
        fields.finish(&mut context.report);
    }
    Ok(joined)
}

/// Converts `network_mode`, and returns whether the app has a card on the bridge.
fn mode(
    app: &mut App<'_>,
    node: &Node,
    has_stack: bool,
    context: &mut Context<'_>,
) -> Result<bool> {
    match context.value(node)?.as_str() {
        "host" => {
            add_lan_card(app, has_stack, &node.location, context);
            app.fields.take("ports").inspect(|ports| {
                context.report.ignore(
                    &ports.location,
                    "Docker ignores `ports` with `network_mode: host`, too.",
                )
            });
        }
        "none" if app.is_job() && app.body.get("volumes").is_some() => context.report.warn(
            &node.location,
            "The job keeps its network, because only a job of the stack can mount the stack's volumes.",
        ),
        "none" => {
            app.workload()
                .child("devices")
                .set("eth0", Object::default().with("type", "none"));
            return Ok(false);
        }
        "bridge" | "default" => context.report.ignore(
            &node.location,
            "An app uses the bridge of its member by default.",
        ),
        _ => {
            let reason = "uses the network of another container. Without that network its traffic would take another way, such as past a VPN";
            return Err(app.refuse(&node.location, reason, "Run both programs in one image"));
        }
    }
    Ok(true)
}

/// An app of a stack keeps its card on the bridge, because the stack's names lead there.
fn add_lan_card(
    app: &mut App<'_>,
    has_stack: bool,
    location: &Location,
    context: &mut Context<'_>,
) {
    let description =
        "It names the members' network interface in the LAN, such as enp1s0.".to_owned();
    let parent = context.variables.ask(
        "lan_interface",
        VariableKind::Required(description),
        location,
    );
    let name = if has_stack { "eth1" } else { "eth0" };
    let card = Object::default()
        .with("type", "nic")
        .with("nictype", "macvlan")
        .with("parent", parent)
        .with("name", name);
    let warning = "The app gets a macvlan card with an address of its own, and all its ports are open to the LAN there. Its member can't reach that address, and `localhost` is no longer the host.";
    app.workload()
        .child("devices")
        .set(name, card)
        .comment(warning);
    context.report.warn(location, warning);
}

/// Returns the aliases that `links` gives to other services.
fn links<'a>(apps: &[App<'a>], context: &mut Context<'_>) -> BTreeMap<&'a str, Vec<Name>> {
    let mut names = BTreeMap::from_iter(apps.iter().map(|app| (app.service, Vec::new())));
    for links in apps.iter().filter_map(|app| app.node.get("links")) {
        context.each(links, |link, context| {
            if let Some((service, alias)) = context.value(link)?.split_once(':') {
                names
                    .get_mut(service)
                    .into_iter()
                    .for_each(|names| names.push((alias.to_owned(), link.location.clone())));
            }
            Ok(())
        });
    }
    names
}

/// A name belongs to one app. The names of apps win over those of services, and those over all others.
fn write_aliases(
    apps: &mut [App<'_>],
    names: &BTreeMap<&str, Vec<Name>>,
    context: &mut Context<'_>,
) {
    let mut owners = HashMap::new();
    let firsts = apps
        .iter()
        .map(|app| (app.name.clone(), app.service))
        .chain(
            apps.iter()
                .map(|app| (app.service.to_lowercase(), app.service)),
        );
    for (name, service) in firsts {
        owners.entry(name).or_insert(service);
    }
    for app in apps
        .iter_mut()
        .filter(|app| app.body.get("stack").is_some() && !app.is_job())
    {
        let mut aliases = BTreeSet::new();
        for (name, location) in names.get(app.service).into_iter().flatten() {
            let name = name.to_lowercase();
            if !is_host_name(&name)
                || *owners.entry(name.clone()).or_insert(app.service) != app.service
            {
                context.report.warn(location, format!("Other apps can't reach {} as {name}. That name is not valid, or another app has it.", app.name));
            } else if name != app.name {
                aliases.insert(name);
            }
        }
        if !aliases.is_empty() {
            app.body.set("aliases", Expr::list(aliases));
        }
    }
}
