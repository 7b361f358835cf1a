//! Reads which networks a service is on, and its names and addresses there.

use std::collections::BTreeMap;

use super::names::Name;
use crate::compose::app::App;
use crate::compose::context::{Context, entries};
use crate::compose::facts::host_names::Rank;
use crate::report::{Location, Result};
use crate::yaml::{Fields, Node};

/// Each network repeats the names of the service.
const MAX_NETWORKS: usize = 256;

pub(super) struct Membership<'a> {
    pub(super) mode: Mode,
    pub(super) cards: Vec<Card<'a>>,
    /// The names on all its networks.
    pub(super) names: Vec<Name>,
    pub(super) mac: Option<&'a Node>,
}

/// The value of `network_mode`.
pub(super) enum Mode {
    Bridge,
    Host(Location),
    None(Location),
    Service(String, Location),
    Container(String, Location),
}

/// An entry of a service's `networks`.
pub(super) struct Card<'a> {
    /// The key in the top-level `networks`.
    pub(super) network: String,
    pub(super) aliases: Vec<Name>,
    pub(super) ipv4: Option<&'a Node>,
    pub(super) ipv6: Option<&'a Node>,
    pub(super) mac: Option<&'a Node>,
    pub(super) location: Location,
}

impl<'a> Membership<'a> {
    pub(super) fn read(app: &mut App<'a>, context: &mut Context<'_>) -> Self {
        let names = read_names(app, context);
        let mode = app.convert("network_mode", context, read_mode);
        let mut cards = app
            .convert("networks", context, |_, node, context| {
                read_cards(node, context)
            })
            .unwrap_or_default();
        match (&mode, cards.first()) {
            (None, None) => cards.push(Card::new("default".to_owned(), app.node)),
            (None | Some(Mode::Bridge), _) | (_, None) => {}
            (Some(_), Some(card)) => {
                context.report.warn(
                    &card.location,
                    "`networks` is left out, because the service has a `network_mode`.",
                );
                cards.clear();
            }
        }
        Self {
            mode: mode.unwrap_or(Mode::Bridge),
            cards,
            names,
            mac: app.fields.take("mac_address"),
        }
    }
}

impl<'a> Card<'a> {
    fn new(network: String, node: &Node) -> Self {
        Self {
            network,
            aliases: Vec::new(),
            ipv4: None,
            ipv6: None,
            mac: None,
            location: node.location.clone(),
        }
    }

    fn read_settings(&mut self, settings: &'a Node, context: &mut Context<'_>) -> Result<()> {
        let mut fields = Fields::of(settings)?;
        if let Some(aliases) = fields.take("aliases") {
            context.each(aliases, |alias, context| {
                self.aliases
                    .push(Name::new(&context.value(alias)?, Rank::Alias, alias));
                Ok(())
            });
        }
        self.ipv4 = fields.take("ipv4_address").or(self.ipv4);
        self.ipv6 = fields.take("ipv6_address").or(self.ipv6);
        self.mac = fields.take("mac_address").or(self.mac);
        for key in [
            "link_local_ips",
            "driver_opts",
            "interface_name",
            "priority",
            "gw_priority",
        ] {
            if let Some(node) = fields.take(key) {
                let message =
                    format!("`{key}` is left out. The provider sets up the network cards.");
                context.report.warn(&node.location, message);
            }
        }
        fields.finish(&mut context.report);
        Ok(())
    }
}

/// After a merge, a network can have several entries. The later settings win.
fn read_cards<'a>(node: &'a Node, context: &mut Context<'_>) -> Result<Vec<Card<'a>>> {
    let mut cards = BTreeMap::new();
    for (key, settings) in entries(node) {
        let network = match key {
            Some(key) => key.to_owned(),
            None => {
                let name = context.text(settings)?;
                context.variables.describe_unknown(&name)
            }
        };
        let card = cards
            .entry(network.clone())
            .or_insert_with(|| Card::new(network, settings));
        if key.is_some() {
            card.read_settings(settings, context)?;
        }
        if cards.len() > MAX_NETWORKS {
            return Err(node.error(format!(
                "The service has more than the limit of {MAX_NETWORKS} networks."
            )));
        }
    }
    Ok(cards.into_values().collect())
}

fn read_mode(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<Mode> {
    let (value, location) = (context.value(node)?, node.location.clone());
    Ok(match (value.as_str(), value.split_once(':')) {
        ("host", _) => Mode::Host(location),
        ("none", _) => Mode::None(location),
        ("bridge" | "default" | "", _) => {
            context.report.ignore(
                &location,
                "An app uses the bridge of its member by default.",
            );
            Mode::Bridge
        }
        (_, Some(("service", name))) => Mode::Service(name.to_owned(), location),
        (_, Some(("container", name))) => Mode::Container(name.to_owned(), location),
        _ => {
            return Err(app.refuse(
                &location,
                "has an unknown `network_mode`",
                "List a network of that name under `networks`",
            ));
        }
    })
}

/// Converts `hostname`. Returns it, `container_name` and the name of the service.
fn read_names(app: &mut App<'_>, context: &mut Context<'_>) -> Vec<Name> {
    let mut names = vec![Name::new(app.service, Rank::Service, app.node)];
    app.convert("container_name", context, |app, node, context| {
        let effect = if app.is_job() {
            "No app reaches a job by name, so `container_name` has no effect."
        } else {
            names.push(Name::new(&context.value(node)?, Rank::Container, node));
            "A workload is named after its app. In a stack and on a private network, `container_name` becomes an alias."
        };
        context.report.ignore(&node.location, effect);
        Ok(())
    });
    app.convert("hostname", context, |app, node, context| {
        let name = context.text(node)?;
        match name.known() {
            Some("") => return Ok(()),
            Some(name) => names.push(Name::new(name, Rank::Alias, node)),
            None => context.report.warn(&node.location, "Other apps can't reach the app under its `hostname`, because a variable is unset. Set it in `.env`."),
        }
        app.workload()
            .set("hostname", context.public(&name, &node.location)?)
            .origin(&node.location);
        Ok(())
    });
    names
}
