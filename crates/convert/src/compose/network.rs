//! Converts `networks`, `network_mode`, `dns` and the names under which services reach each other.

mod declaration;
mod lan;
mod membership;
mod names;
mod private;
mod sidecar;

use std::collections::{BTreeMap, BTreeSet};

pub(super) use names::avoid_taken;
pub(super) use private::PrivateNetworks;

use super::app::App;
use super::context::{Context, entries, last_wins};
use super::text::Text;
use crate::hcl::{Expr, Object};
use crate::report::{Location, Result};
use crate::yaml::Node;
use declaration::Kind;
use membership::{Membership, Mode};

/// What the later steps need to know.
pub(super) struct Topology {
    /// The position of each app with `network_of` → that of the app that has the network.
    pub(super) owners: BTreeMap<usize, usize>,
    /// The positions of the apps that use the network of an app in another project.
    pub(super) foreign_clients: BTreeSet<usize>,
    pub(super) private: PrivateNetworks,
}

/// `stack` is the address of the stack's resource, and `declared` the top-level `networks`.
pub(super) fn convert(
    apps: &mut [App<'_>],
    stack: Option<&str>,
    declared: Option<&Node>,
    context: &mut Context<'_>,
) -> Topology {
    context.output.exports.needs.apps = apps.iter().map(|app| app.name.clone()).collect();
    let networks = declaration::read(declared, context);
    let memberships = Vec::from_iter(apps.iter_mut().map(|app| Membership::read(app, context)));
    lan::convert(apps, &memberships, &networks, stack.is_some(), context);
    let mut private = PrivateNetworks::default();
    for (app, membership) in apps.iter_mut().zip(&memberships) {
        let has_card = !matches!(&membership.mode, Mode::None(at) if remove_card(app, at, context));
        if let Some(stack) = stack.filter(|_| has_card) {
            app.body.set("stack", Expr::Code(format!("{stack}.name")));
        }
        for card in &membership.cards {
            let Some(network) = networks.get(&card.network) else {
                context.report.warn(
                    &card.location,
                    "The network is left out, because the top-level `networks` doesn't have it.",
                );
                continue;
            };
            if let Kind::Shared = network.kind {
                let joined = private.join(app, &network.name, &card.location, context);
                let names = membership.names.iter().chain(&card.aliases);
                names::write_private_aliases(app, &joined.name, names, context);
            }
        }
        convert_dns(app, context);
    }
    warn_of_separation(apps, &memberships, context);
    names::write_aliases(apps, &memberships, context);
    let (owners, foreign_clients) = sidecar::convert(apps, &memberships, context);
    Topology {
        owners,
        foreign_clients,
        private,
    }
}

/// Converts `network_mode: none`. Returns `false` if the card must stay.
fn remove_card(app: &mut App<'_>, location: &Location, context: &mut Context<'_>) -> bool {
    if app.is_job() && app.body.get("volumes").is_some() {
        context.report.warn(location, "The job keeps its network, because only a job of the stack can mount the stack's volumes.");
        return false;
    }
    let none = Object::default().with("type", "none");
    app.workload().child("devices").set("eth0", none);
    true
}

fn convert_dns(app: &mut App<'_>, context: &mut Context<'_>) {
    for (key, incus) in [
        ("dns", "oci.dns.nameservers"),
        ("dns_search", "oci.dns.search"),
    ] {
        app.convert(key, context, |app, node, context| {
            let values = entries(node)
                .into_iter()
                .map(|(_, item)| context.text(item))
                .collect::<Result<Vec<_>>>()?;
            let values = last_wins(values, |value| context.variables.describe_unknown(value));
            if key == "dns" && app.body.get("lan").is_some() {
                let servers = values.iter().map(|one| context.public(one, &node.location));
                let servers = Expr::List(servers.collect::<Result<_>>()?);
                app.body
                    .child("lan")
                    .set("dns", servers)
                    .origin(&node.location);
            } else {
                app.config(
                    incus,
                    context.public(&Text::join(&values, ","), &node.location)?,
                );
            }
            Ok(())
        });
    }
}

fn warn_of_separation(apps: &[App<'_>], memberships: &[Membership<'_>], context: &mut Context<'_>) {
    let sets: BTreeSet<_> = memberships
        .iter()
        .filter(|one| !one.cards.is_empty())
        .map(|one| BTreeSet::from_iter(one.cards.iter().map(|card| &card.network)))
        .collect();
    if sets
        .iter()
        .any(|one| sets.iter().any(|other| one.is_disjoint(other)))
        && let Some(node) = apps.iter().find_map(|app| app.node.get("networks"))
    {
        context.report.warn(
            &node.location,
            "The networks keep some services apart, but all apps of a stack can reach each other.",
        );
    }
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
