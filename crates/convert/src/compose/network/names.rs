//! Gives each host name to one app. Docker lets several containers answer to a name, but the plan refuses that.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use domain_spec::app::declared::is_host_name;

use super::membership::Membership;
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::existing::PROXY;
use crate::compose::facts::host_names::Rank;
use crate::hcl::{Expr, Object};
use crate::report::Location;
use crate::yaml::Node;

/// A host name that a service has in Compose.
pub(super) struct Name {
    pub(super) text: String,
    pub(super) rank: Rank,
    location: Location,
}

impl Name {
    pub(super) fn new(text: &str, rank: Rank, node: &Node) -> Self {
        Self {
            text: text.to_lowercase(),
            rank,
            location: node.location.clone(),
        }
    }
}

/// Renames the apps whose name is in use in the output folder: as an alias on a private network, or by the proxy.
pub(in crate::compose) fn avoid_taken(
    apps: &mut [App<'_>],
    has_proxy: bool,
    context: &mut Context<'_>,
) {
    let existing = &context.neighbours.existing;
    for position in 0..apps.len() {
        let old = apps[position].name.clone();
        let holder = match existing.alias_holder(&old) {
            Some(holder) => holder,
            None if old == PROXY && has_proxy => "the module `proxy`",
            None => continue,
        };
        let is_free = |name: &String| {
            existing.alias_holder(name).is_none() && apps.iter().all(|app| app.name != *name)
        };
        let Some(name) = (2..u16::MAX)
            .map(|number| format!("{old}-{number}"))
            .find(is_free)
        else {
            continue;
        };
        let app = &mut apps[position];
        context.report.warn(
            &app.node.location,
            format!("The app is called {name}, because {holder} has the name {old}."),
        );
        app.body.set("name", name.as_str());
        app.name = name;
    }
}

pub(super) fn write_private_aliases<'n>(
    app: &mut App<'_>,
    network: &str,
    names: impl Iterator<Item = &'n Name>,
    context: &mut Context<'_>,
) {
    let mut aliases = BTreeSet::new();
    for Name {
        text,
        rank,
        location,
    } in names.filter(|name| !app.is_job() && name.text != app.name)
    {
        if !is_host_name(text) {
            context.report.warn(location, unreachable(app, text));
            continue;
        }
        context
            .output
            .exports
            .publish(rank.fact(), &format!("{network}/{text}"), &app.name);
        match holder(network, text, context).filter(|holder| *holder != app.name) {
            Some(holder) => context.report.warn(location, format!("Both {holder} and {0} claim the name {text} on the network {network}, and {holder} gets it. Other projects must call this app {0}.", app.name)),
            None => {
                aliases.insert(text.as_str());
            }
        }
    }
    if !aliases.is_empty() {
        app.body
            .child("private_aliases")
            .set(network, Expr::list(aliases));
    }
}

/// An app of the output folder keeps its names. Among the new apps the rank decides, and then the order of the projects.
fn holder<'a>(network: &str, name: &str, context: &Context<'a>) -> Option<&'a str> {
    let (all, key) = (&context.neighbours.all, format!("{network}/{name}"));
    let first_new = |rank: Rank| {
        let users = all.users(rank.fact(), &key);
        users.get(users.partition_point(|one| one.is_earlier))
    };
    let new = Rank::ALL.into_iter().find_map(first_new);
    let proxy = (network == PROXY && name == PROXY).then_some("the module `proxy`");
    context
        .neighbours
        .existing
        .holder(network, name)
        .or(proxy)
        .or(new.map(|one| one.value.as_str()))
}

/// In a stack, the names of apps win over those of services, and those over all others.
pub(super) fn write_aliases(
    apps: &mut [App<'_>],
    memberships: &[Membership<'_>],
    context: &mut Context<'_>,
) {
    let links = links(apps, context);
    let mut owners = HashMap::new();
    let of_apps = apps.iter().map(|app| (app.name.clone(), app.service));
    let of_services = apps
        .iter()
        .map(|app| (app.service.to_lowercase(), app.service));
    for (name, service) in of_apps.chain(of_services) {
        owners.entry(name).or_insert(service);
    }
    for (app, membership) in apps.iter_mut().zip(memberships) {
        if app.is_job() {
            continue;
        }
        let is_in_stack = app.body.get("stack").is_some();
        let of_cards = membership.cards.iter().flat_map(|card| &card.aliases);
        let of_links = links.get(app.service).into_iter().flatten();
        let mut aliases = BTreeSet::new();
        for Name { text, location, .. } in membership.names.iter().chain(of_links).chain(of_cards) {
            if !is_host_name(text)
                || *owners.entry(text.clone()).or_insert(app.service) != app.service
            {
                if is_in_stack {
                    context.report.warn(location, unreachable(app, text));
                }
            } else if *text != app.name {
                context.output.exports.needs.aliases.insert(text.clone());
                if context
                    .joint_stack()
                    .is_some_and(|joint| joint.contested.contains(text))
                {
                    report_contested(app, text, location, context);
                } else {
                    aliases.insert(text.as_str());
                }
            }
        }
        if is_in_stack && !aliases.is_empty() {
            app.body.set("aliases", Expr::list(aliases));
        }
    }
}

/// Says what becomes of an alias that an app can't have in a stack of several projects.
fn report_contested(app: &App<'_>, name: &str, location: &Location, context: &mut Context<'_>) {
    let mut lists = app
        .body
        .get_object("private_aliases")
        .into_iter()
        .flat_map(Object::iter);
    let is_kept = lists.any(|list| matches!(&list.value, Expr::List(names) if names.iter().any(|one| one.is_same(&name.into()))));
    if is_kept {
        context.report.ignore(location, format!("Other projects share the stack, so the app has the name {name} only on its private networks."));
    } else if context.output.exports.needs.apps.len() == 1 {
        context.report.ignore(
            location,
            format!("Other projects share the stack, so the app doesn't get the alias {name}."),
        );
    } else {
        context.report.warn(location, unreachable(app, name));
    }
}

fn unreachable(app: &App<'_>, name: &str) -> String {
    format!(
        "Other apps can't reach {} as {name}. That name is not valid, or another app has it.",
        app.name
    )
}

/// Returns the aliases that `links` gives to other services.
fn links(apps: &[App<'_>], context: &mut Context<'_>) -> BTreeMap<String, Vec<Name>> {
    let mut names = BTreeMap::<_, Vec<_>>::new();
    for links in apps.iter().filter_map(|app| app.node.get("links")) {
        context.each(links, |link, context| {
            if let Some((service, alias)) = context.value(link)?.split_once(':') {
                names.entry(service.to_owned()).or_default().push(Name::new(
                    alias,
                    Rank::Alias,
                    link,
                ));
            }
            Ok(())
        });
    }
    names
}
