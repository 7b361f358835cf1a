//! Converts `network_mode: service:…` and `container:…` to `network_of`.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::membership::{Membership, Mode};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::facts::host_names::Rank;
use crate::compose::grouping::NetworkOwner;
use crate::hcl::Expr;

const PAST_VPN: &str =
    "Without that network its traffic would take another way, such as past a VPN";

/// What is wrong, and what to do instead.
type Refusal = (String, String);

/// Who has the network of a client.
enum Owner<'m> {
    Here(usize),
    /// The name of a container that the project doesn't have.
    Elsewhere(&'m str),
}

/// Returns the position of each client with that of the app that has the network, and the clients of other projects' apps.
pub(super) fn convert(
    apps: &mut [App<'_>],
    memberships: &[Membership<'_>],
    context: &mut Context<'_>,
) -> (BTreeMap<usize, usize>, BTreeSet<usize>) {
    let directory = Directory::new(apps, memberships, &context.project.compose_name);
    for (container, position) in &directory.containers {
        let (app, mode) = (&apps[*position], &memberships[*position].mode);
        if !app.is_job() && matches!(mode, Mode::Bridge | Mode::Host(_)) {
            let containers = &mut context.output.exports.needs.containers;
            containers.insert(container.clone(), app.address());
        }
    }
    let (mut owners, mut foreign_clients) = (BTreeMap::new(), BTreeSet::new());
    for (client, membership) in memberships.iter().enumerate() {
        let (Mode::Service(_, location) | Mode::Container(_, location)) = &membership.mode else {
            continue;
        };
        let address = directory
            .owner_of(client, memberships)
            .and_then(|owner| match owner {
                Owner::Here(owner) => {
                    check(&apps[client], &apps[owner])?;
                    owners.insert(client, owner);
                    Ok(Some(apps[owner].address()))
                }
                Owner::Elsewhere(name) => {
                    foreign_clients.insert(client);
                    foreign_owner(&apps[client], name, context)
                }
            })
            .map_err(|(reason, cure)| apps[client].refuse(location, &reason, &cure));
        if let Some(address) = context.report.ok(address).flatten() {
            let name = Expr::Code(format!("{address}.name"));
            apps[client].body.set("network_of", name).origin(location);
        }
    }
    (owners, foreign_clients)
}

/// Returns the resource of the other project's app, once the run has put both projects into one stack.
fn foreign_owner(
    client: &App<'_>,
    name: &str,
    context: &mut Context<'_>,
) -> Result<Option<String>, Refusal> {
    let container = name.to_lowercase();
    let owner = context
        .neighbours
        .grouping
        .network_owner(&context.project.name, &container);
    context
        .output
        .exports
        .needs
        .foreign_containers
        .insert(container);
    let address = match owner {
        Some(NetworkOwner::App(address)) => Some(address.clone()),
        Some(NetworkOwner::Missing) => {
            return Err((
                format!(
                    "uses the network of {name}, but can't share a stack with exactly one new app of that name. {PAST_VPN}"
                ),
                "Convert both projects in one run, or put both into one project with `include`"
                    .to_owned(),
            ));
        }
        None => None,
    };
    if client.is_job() {
        return Err(job_refusal(name, client));
    }
    check_ports(client, name).map(|()| address)
}

/// The positions of the apps by their names in Docker.
#[derive(Default)]
struct Directory<'a> {
    services: HashMap<&'a str, usize>,
    containers: HashMap<String, usize>,
}

impl<'a> Directory<'a> {
    fn new(apps: &[App<'a>], memberships: &[Membership<'_>], project: &str) -> Self {
        let mut all = Self::default();
        for (position, (app, membership)) in apps.iter().zip(memberships).enumerate() {
            let given = membership
                .names
                .iter()
                .find(|name| name.rank == Rank::Container);
            let default = || format!("{project}-{}-1", app.service).to_lowercase();
            all.containers.insert(
                given.map_or_else(default, |name| name.text.clone()),
                position,
            );
            all.services.insert(app.service, position);
        }
        all
    }

    /// Follows a chain of clients to its end, because `network_of` must name the app that has the cards.
    fn owner_of<'m>(
        &self,
        mut position: usize,
        memberships: &'m [Membership<'_>],
    ) -> Result<Owner<'m>, Refusal> {
        for _ in memberships {
            position = match &memberships[position].mode {
                Mode::Service(name, _) => *self.services.get(name.as_str()).ok_or_else(|| (
                    format!("uses the network of {name}, which is not a converted service of this project. {PAST_VPN}"),
                    "Put both into one project with `include`".to_owned(),
                ))?,
                Mode::Container(name, _) => match self.containers.get(&name.to_lowercase()) {
                    Some(next) => *next,
                    None => return Ok(Owner::Elsewhere(name)),
                },
                _ => return Ok(Owner::Here(position)),
            };
        }
        Err((
            "gets its network from services that name each other in a circle".to_owned(),
            "Remove one `network_mode`".to_owned(),
        ))
    }
}

fn check(client: &App<'_>, owner: &App<'_>) -> Result<(), Refusal> {
    let name = owner.service;
    if let Some(job) = [client, owner].into_iter().find(|one| one.is_job()) {
        Err(job_refusal(name, job))
    } else if owner.body.get("stack").is_none() {
        Err((
            format!("uses the network of {name}, which has none"),
            format!("Remove `network_mode` from {name}"),
        ))
    } else {
        check_ports(client, name)
    }
}

fn job_refusal(owner: &str, job: &App<'_>) -> Refusal {
    (
        format!("uses the network of {owner}, but a job can't share a network"),
        format!("Convert with `--app {}` if it keeps running", job.service),
    )
}

fn check_ports(client: &App<'_>, owner: &str) -> Result<(), Refusal> {
    let ports = client.node.get("ports").and_then(|list| list.items().ok());
    if ports.is_some_and(|ports| !ports.is_empty()) {
        return Err((
            "has `ports`, but no network of its own".to_owned(),
            format!("Move them to {owner}"),
        ));
    }
    Ok(())
}
