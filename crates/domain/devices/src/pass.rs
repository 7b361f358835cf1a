//! Compares the containers on a device with its apps, and returns the steps that remove the differences.

use core::time::Duration;
use std::collections::BTreeSet;

use super::desired::Desired;
use super::spec::{AppSpec, Claim, Container};

/// How long a container may take to stop before Podman kills it.
pub const STOP_GRACE: Duration = Duration::from_secs(30);

/// A container as Podman lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observed {
    pub id: String,
    pub name: String,
    /// `None` if a person or another program has created the container.
    pub app: Option<String>,
    pub hash: Option<String>,
    pub state: State,
    /// The time of the last start, in seconds. It distinguishes one run from the next.
    pub started_at: i64,
    /// How often Podman itself has restarted the container.
    pub restarts: u32,
    pub ports: BTreeSet<Claim>,
    pub image_id: String,
    /// The paths of its volumes and mounts.
    pub mount_points: BTreeSet<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The container has never run, and may lack its files.
    Created,
    Running,
    Exited {
        code: i32,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step<'a> {
    Stop(&'a Observed),
    Remove(&'a Observed),
    Create(&'a str, &'a Container),
    Start(&'a str),
    /// Checks that the container runs.
    Inspect(&'a str),
}

impl Step<'_> {
    /// Whether the pass skips this step and the app's remaining ones. `planned` is the desired state that the steps
    /// were computed from.
    ///
    /// A change to this app cancels at any step. `is_stopping` cancels only before a stop, so a container that is
    /// already stopped gets its replacement first.
    pub fn is_cancelled(
        &self,
        app: &str,
        planned: &Desired,
        latest: &Desired,
        is_stopping: bool,
    ) -> bool {
        planned.apps.get(app) != latest.apps.get(app)
            || (is_stopping && matches!(self, Self::Stop(_)))
    }
}

impl Observed {
    pub fn belongs_to(&self, app: &str) -> bool {
        self.app.as_deref() == Some(app)
    }

    /// Returns the declaration of the container, if the container was created from it.
    pub fn declaration<'a>(&self, spec: &'a AppSpec) -> Option<&'a Container> {
        spec.containers
            .get(&self.name)
            .filter(|container| self.hash == Some(container.hash()))
    }

    fn holds(&self, claim: &Claim) -> bool {
        *claim == Claim::Name(self.name.clone())
            || (self.state == State::Running && self.ports.contains(claim))
    }
}

/// Returns the apps that have containers, and that the device must remove.
pub fn leftovers<'a>(desired: &Desired, observed: &'a [Observed]) -> BTreeSet<&'a str> {
    let apps = observed
        .iter()
        .filter_map(|container| container.app.as_deref());
    apps.filter(|app| desired.must_remove(app)).collect()
}

pub fn removal<'a>(app: &str, observed: &'a [Observed]) -> Vec<Step<'a>> {
    let own = observed
        .iter()
        .filter(|container| container.belongs_to(app));
    own.flat_map(|container| [Step::Stop(container), Step::Remove(container)])
        .collect()
}

/// Returns the steps that bring an app to its spec, or all conflicts with other apps and containers.
pub fn converge<'a>(
    app: &str,
    spec: &'a AppSpec,
    desired: &Desired,
    observed: &'a [Observed],
) -> Result<Vec<Step<'a>>, String> {
    let conflicts = Vec::from_iter(
        spec.claims()
            .filter_map(|claim| conflict(app, &claim, desired, observed)),
    );
    if !conflicts.is_empty() {
        return Err(conflicts.join("; "));
    }
    let own = || {
        observed
            .iter()
            .filter(|container| container.belongs_to(app))
    };
    let is_current = |container: &Observed| {
        container.state != State::Created && container.declaration(spec).is_some()
    };
    let (mut outdated, dropped): (Vec<_>, Vec<_>) = own()
        .filter(|one| !is_current(one))
        .partition(|one| spec.containers.contains_key(&one.name));
    let mut steps = Vec::from_iter(
        dropped
            .into_iter()
            .flat_map(|one| [Step::Stop(one), Step::Remove(one)]),
    );
    for (name, container) in &spec.containers {
        if own().any(|one| one.name == *name && is_current(one)) {
            continue;
        }
        // A port may move here from a container that is replaced later in this loop, so remove that one now.
        let is_in_the_way = |one: &mut &Observed| {
            one.name == *name || container.port_claims().any(|port| one.holds(&port))
        };
        for old in outdated.extract_if(.., is_in_the_way) {
            steps.extend([Step::Stop(old), Step::Remove(old)]);
        }
        steps.extend([
            Step::Create(name, container),
            Step::Start(name),
            Step::Inspect(name),
        ]);
    }
    Ok(steps)
}

/// Returns the ports of the spec that must be free now, because no running container of the app has them.
pub fn new_ports(app: &str, spec: &AppSpec, observed: &[Observed]) -> Vec<Claim> {
    let is_own = |port: &Claim| {
        observed
            .iter()
            .any(|one| one.belongs_to(app) && one.holds(port))
    };
    let ports = spec.containers.values().flat_map(Container::port_claims);
    ports.filter(|port| !is_own(port)).collect()
}

fn conflict(app: &str, claim: &Claim, desired: &Desired, observed: &[Observed]) -> Option<String> {
    let declares = |other: &&String| {
        desired
            .spec(other)
            .is_some_and(|spec| spec.claims().any(|one| one == *claim))
    };
    if let Some(other) = desired
        .apps
        .keys()
        .filter(|other| *other != app)
        .find(declares)
    {
        return Some(format!("app {other} also declares {claim}"));
    }
    let holder = observed
        .iter()
        .find(|one| !one.belongs_to(app) && one.holds(claim))?;
    let name = &holder.name;
    Some(match &holder.app {
        Some(other) => format!("container {name} of app {other} has {claim}"),
        None => format!(
            "container {name} has {claim}, and homelab has not created it. Remove it, or change the app"
        ),
    })
}
