//! Converts `extra_hosts`, and gives the name of the Docker host to each service that uses it.

use std::collections::BTreeMap;

use domain_spec::app::HOST_GATEWAY;

use super::app::App;
use super::context::{Context, entries};
use super::text::Text;
use crate::hcl::Object;
use crate::report::Result;
use crate::yaml::Node;

pub(super) const DOCKER_HOST: &str = "host.docker.internal";

/// `owners` has the position of each app with `network_of`, and that of the app whose hosts file it has under Docker.
pub(super) fn convert(
    apps: &mut [App<'_>],
    owners: &BTreeMap<usize, usize>,
    context: &mut Context<'_>,
) {
    let mut declared = Vec::new();
    for app in apps.iter_mut() {
        let mut hosts = Object::default();
        for (name, node) in app
            .fields
            .take("extra_hosts")
            .map(entries)
            .unwrap_or_default()
        {
            context.each(node, |node, context| add(&mut hosts, name, node, context));
        }
        declared.push(hosts);
    }
    for (position, app) in apps.iter_mut().enumerate() {
        let owner = owners
            .get(&position)
            .filter(|_| declared[position].is_empty());
        let mut hosts = declared[*owner.unwrap_or(&position)].clone();
        // Docker Desktop and Podman resolve the name without an entry.
        if app.names_docker_host && hosts.get(DOCKER_HOST).is_none() {
            hosts.set(DOCKER_HOST, HOST_GATEWAY);
        }
        if !hosts.is_empty() {
            app.workload().set("extra_hosts", hosts);
        }
    }
}

/// Reads an address of `name`, or `name=address`, or `name:address`.
fn add(
    hosts: &mut Object,
    name: Option<&str>,
    node: &Node,
    context: &mut Context<'_>,
) -> Result<()> {
    let text = context.text(node)?;
    let (name, address) = match name {
        Some(name) => (Text::from(name), text),
        None => text
            .split_once('=')
            .or_else(|| text.split_once(':'))
            .ok_or_else(|| {
                node.error("Expected a name and an address, such as `nas:192.168.1.5`.")
            })?,
    };
    let name = context.known(&name, &node.location)?;
    let address = Text::join(&address.split(|letter| "[]".contains(letter)), "");
    let address = context.public(&address, &node.location)?;
    match hosts.get(name) {
        None => _ = hosts.set(name, address).origin(&node.location),
        Some(first) if first.value.is_same(&address) => {}
        Some(_) => context.report.warn(
            &node.location,
            format!("{name} keeps only its first address."),
        ),
    }
    Ok(())
}
