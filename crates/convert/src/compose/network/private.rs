//! Declares each shared network once in the output folder, as a `homelab_private_network`, and puts apps on it.

use std::collections::HashMap;

use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::existing::PROXY;
use crate::compose::facts::host_names::Rank;
use crate::compose::label::host_label;
use crate::hcl::{Block, Expr, Names, Object};
use crate::report::Location;

/// The fact that a project is on a private network. The value is the network's name in Docker.
const NETWORK: &str = "network";

#[derive(Clone)]
pub(in crate::compose) struct PrivateNetwork {
    pub(super) name: String,
    /// The name as an attribute of the resource, so that OpenTofu creates that first.
    pub(in crate::compose) reference: Expr,
}

/// The private networks of one project.
#[derive(Default)]
pub(in crate::compose) struct PrivateNetworks {
    by_docker_name: HashMap<String, PrivateNetwork>,
    names: Names,
}

impl PrivateNetworks {
    pub(in crate::compose) fn join(
        &mut self,
        app: &mut App<'_>,
        docker_name: &str,
        location: &Location,
        context: &mut Context<'_>,
    ) -> PrivateNetwork {
        let network = self
            .by_docker_name
            .entry(docker_name.to_owned())
            .or_insert_with(|| {
                let name = free_name(docker_name, &mut self.names, context);
                context.output.exports.publish(NETWORK, &name, docker_name);
                context
                    .output
                    .exports
                    .needs
                    .private_networks
                    .insert(name.clone());
                declare(name, context)
            });
        let mut joined = match app.body.get("private_networks").map(|one| &one.value) {
            Some(Expr::List(joined)) => joined.clone(),
            _ => Vec::new(),
        };
        if !joined.iter().any(|one| one.is_same(&network.reference)) {
            joined.push(network.reference.clone());
        }
        app.body
            .set("private_networks", Expr::List(joined))
            .origin(location);
        let key = format!("{}/{}", network.name, app.name);
        context
            .output
            .exports
            .publish(Rank::App.fact(), &key, &app.name);
        network.clone()
    }
}

/// Keeps `my_net` and `my-net` apart, which are two networks in Docker.
fn free_name(docker_name: &str, names: &mut Names, context: &Context<'_>) -> String {
    let wanted = host_label(docker_name, "network");
    if let Some(name) = earlier_name(&wanted, docker_name, context) {
        return name;
    }
    loop {
        let name = names.claim(&wanted, '-');
        let is_reserved = name == PROXY && docker_name != PROXY;
        if !is_reserved && context.neighbours.before.users(NETWORK, &name).is_empty() {
            return name;
        }
    }
}

fn earlier_name(wanted: &str, docker_name: &str, context: &Context<'_>) -> Option<String> {
    let mut similar = context.neighbours.before.with_prefix(NETWORK, wanted);
    let same = similar.find(|(_, users)| users.first().is_some_and(|one| one.value == docker_name));
    same.map(|(name, _)| name.to_owned())
}

fn declare(name: String, context: &mut Context<'_>) -> PrivateNetwork {
    let existing = &context.neighbours.existing;
    let label = existing.network_label(&name).map(str::to_owned).unwrap_or_else(|| {
        let mut label = name.replace('-', "_");
        if label.starts_with(|letter: char| letter.is_ascii_digit()) {
            label.insert(0, '_');
        }
        while existing.has_network_label(&label) || existing.has_file(&format!("network_{label}.tf")) {
            label.push('_');
        }
        let body = Object::default().with("name", name.as_str());
        let mut block = Block::new("resource", &["homelab_private_network", &label], body);
        block.comments.push("The apps of this network reach each other by name, on any port and from any member.".to_owned());
        context.output.exports.file(&format!("network_{label}.tf"), vec![block]);
        label
    });
    PrivateNetwork {
        name,
        reference: Expr::Code(format!("homelab_private_network.{label}.name")),
    }
}
