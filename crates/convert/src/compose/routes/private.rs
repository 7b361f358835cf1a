//! Turns routes into sites that the proxy reaches by name, over its private network.

use super::site::Site;
use super::{Protection, proxy};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::existing::PROXY;
use crate::compose::network::PrivateNetworks;
use crate::compose::text::{HIDDEN, Text};
use crate::hcl::{Block, Expr, Object};
use crate::report::Location;

/// The fact that a host name has a site. The value is its app.
const SITE: &str = "site";

#[derive(Default)]
pub(super) struct Sites(Object);

impl Sites {
    pub(super) fn add(
        &mut self,
        site: &Site,
        app: &mut App<'_>,
        networks: &mut PrivateNetworks,
        context: &mut Context<'_>,
    ) {
        if let Some(other) = context.neighbours.before.users(SITE, &site.name).first() {
            return context
                .report
                .warn(&site.location, taken(&site.name, &other.value));
        }
        context.output.exports.publish(SITE, &site.name, &app.name);
        let network = networks.join(app, PROXY, &site.location, context);
        let endpoint = [vec![format!("{}:", app.name).into()], site.port.pieces()].concat();
        let mut route = Object::default()
            .with("endpoint", Expr::Template(endpoint))
            .with("network", network.reference);
        if let Some(local) = &site.access.local {
            route.set("access", Expr::Code(format!("local.{local}")));
            let mut block = Block::new(
                "locals",
                &[],
                Object::default().with(local, Expr::code("null")),
            );
            block.comments.push(r#"The old proxy restricted several routes in this way. Their sites answer with status 503 until you give them a login here, or write { allow = ["lan"] }."#.to_owned());
            context
                .output
                .exports
                .file(&format!("{local}.tf"), vec![block]);
        } else if site.access.protection == Protection::Closed {
            route.set("access", Expr::code("null")).comment(r#"The old proxy restricted this route. Give it a login, or write { allow = ["lan"] }."#);
        } else {
            route.set(
                "access",
                Object::default().with("allow", Expr::list(["lan"])),
            );
        }
        self.0.push(site.host.clone(), route.into());
    }

    pub(super) fn into_block(
        self,
        location: &Location,
        context: &mut Context<'_>,
    ) -> Option<Block> {
        if self.0.is_empty() {
            return None;
        }
        let name = context.qualify("routes");
        proxy::serve(&name, location, context);
        let mut block = Block::new("locals", &[], Object::default().with(&name, self.0));
        block.comments.push(r#"The sites of the proxy. `allow = ["everyone"]` opens one to the internet. With `access = null`, it answers only with status 503."#.to_owned());
        Some(block)
    }
}

pub(super) fn taken(host: &str, app: &str) -> String {
    format!(
        "The route is left out, because {host} leads to {app} already. Give it a host name of its own."
    )
}

/// Whether the module accepts `host`. One that it refuses would fail the plan of all sites.
pub(super) fn is_site_name(host: &Text) -> bool {
    let name = host.as_str().to_lowercase().replace(HIDDEN, "x.x");
    let top_level = name.rsplit_once('.').map(|(_, last)| last);
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.trim_matches('-') == label
            && label
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || letter == '-')
    };
    name.len() <= 253
        && name.split('.').all(is_label)
        && top_level
            .is_some_and(|last| last.starts_with(|letter: char| letter.is_ascii_alphabetic()))
}
