//! Converts `network_mode: service:…` and `container:…` to `network_of`.

use std::collections::{BTreeMap, HashMap};

use super::membership::{Membership, Mode};
use super::names::Rank;
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::hcl::Expr;

/// What is wrong, and what to do instead.
type Refusal = (String, String);

/// Returns the position of each client, with that of the app that has the network.
pub(super) fn convert(
    apps: &mut [App<'_>],
    memberships: &[Membership<'_>],
    context: &mut Context<'_>,
) -> BTreeMap<usize, usize> {
    let directory = Directory::new(apps, memberships, &context.compose_name);
    let mut owners = BTreeMap::new();
    for (client, membership) in memberships.iter().enumerate() {
        let (Mode::Service(_, location) | Mode::Container(_, location)) = &membership.mode else {
            continue;
        };
        let owner = directory
            .owner_of(client, memberships)
            .and_then(|owner| check(&apps[client], &apps[owner]).map(|()| owner))
            .map_err(|(reason, cure)| apps[client].refuse(location, &reason, &cure));
        if let Some(owner) = context.report.ok(owner) {
            let name = Expr::Code(format!("{}.name", apps[owner].address()));
            apps[client].body.set("network_of", name).origin(location);
            owners.insert(client, owner);
        }
    }
    owners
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
    fn owner_of(
        &self,
        mut position: usize,
        memberships: &[Membership<'_>],
    ) -> Result<usize, Refusal> {
        for _ in memberships {
            let (name, next) = match &memberships[position].mode {
                Mode::Service(name, _) => (name, self.services.get(name.as_str())),
                Mode::Container(name, _) => (name, self.containers.get(&name.to_lowercase())),
                _ => return Ok(position),
            };
            position = *next.ok_or_else(|| (
                format!("uses the network of {name}, which is not a converted service of this project. Without that network its traffic would take another way, such as past a VPN"),
                "Put both into one project with `include`".to_owned(),
            ))?;
        }
        Err((
            "gets its network from services that name each other in a circle".to_owned(),
            "Remove one `network_mode`".to_owned(),
        ))
    }
}

fn check(client: &App<'_>, owner: &App<'_>) -> Result<(), Refusal> {
    let name = owner.service;
    let ports = client.node.get("ports").and_then(|list| list.items().ok());
    if let Some(job) = [client, owner].into_iter().find(|one| one.is_job()) {
        Err((
            format!("uses the network of {name}, but a job can't share a network"),
            format!("Convert with `--app {}` if it keeps running", job.service),
        ))
    } else if owner.body.get("stack").is_none() {
        Err((
            format!("uses the network of {name}, which has none"),
            format!("Remove `network_mode` from {name}"),
        ))
    } else if ports.is_some_and(|ports| !ports.is_empty()) {
        Err((
            "has `ports`, but no network of its own".to_owned(),
            format!("Move them to {name}"),
        ))
    } else {
        Ok(())
    }
}
