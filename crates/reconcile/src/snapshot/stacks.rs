//! Derives the observed state of stacks from the lists that a snapshot already has.

use std::collections::BTreeMap;

use domain_fleet::store::Progress;
use domain_fleet::volume_scope::VolumeScope;
use domain_spec::app::key;
use domain_spec::stack::{self, StackSpec};
use domain_spec::value::issue::{Issue, element};
use domain_spec::value::size;
use domain_workloads::stack::observed::{Located, ObservedStack, ObservedVolume};
use incus::storage::volume::Volume;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe;
use crate::snapshot::Snapshot;

/// The volumes that belong to stacks, and foreign volumes whose names could conflict with them.
#[derive(Debug, Default)]
pub struct SharedVolumes {
    by_stack: BTreeMap<String, Vec<ObservedVolume>>,
    /// For each stack, the volumes that its apps created for themselves, as pairs of app name and volume.
    of_apps: BTreeMap<String, Vec<(String, Located)>>,
    /// The pool and name of volumes that belong to another project or lack homelab's keys.
    foreign: Vec<(String, String)>,
}

impl SharedVolumes {
    /// Selects the shared volumes from `volumes`, which pairs each volume with its pool.
    pub(crate) fn of(project: &str, volumes: &[(String, Volume)]) -> Self {
        let mut shared = Self::default();
        for (pool, one) in volumes
            .iter()
            .filter(|(_, one)| one.name.starts_with("stack."))
        {
            let keys = one.config.get(stack::KEY).zip(one.config.get(key::VOLUME));
            // Skip copied volumes. A copy has the original's config keys, but not the name that those keys imply.
            let keys = keys.filter(|(stack, volume)| one.name == stack::volume_name(stack, volume));
            let Some((stack, volume)) =
                keys.filter(|_| observe::other_project(project, one).is_none())
            else {
                shared.foreign.push((pool.clone(), one.name.clone()));
                continue;
            };
            let (owner, mode) = observe::last_owner_and_mode(&one.config);
            let of_stack = shared.by_stack.entry(stack.clone()).or_default();
            of_stack.push(ObservedVolume {
                name: one.name.clone(),
                volume: volume.clone(),
                pool: pool.clone(),
                member: Some(one.location.clone())
                    .filter(|member| !matches!(member.as_str(), "" | "none")),
                size: one
                    .config
                    .get("size")
                    .and_then(|size| size::parse_size(size)),
                owner,
                mode,
                is_new: one
                    .config
                    .get(key::NEW)
                    .is_some_and(|text| !text.is_empty()),
            });
        }
        for (pool, one) in volumes
            .iter()
            .filter(|(_, one)| observe::other_project(project, one).is_none())
        {
            if let Some(stack) = one.config.get(stack::KEY)
                && let Some((app, seen)) = observe::app_volume(pool, one.clone())
            {
                let (name, member) = (seen.name, seen.member);
                let of_stack = shared.of_apps.entry(stack.clone()).or_default();
                of_stack.push((app, Located { name, member }));
            }
        }
        shared
    }

    /// Returns an issue for each volume of `spec` whose name a foreign volume already has.
    pub(crate) fn taken(&self, spec: &StackSpec) -> Vec<Issue> {
        let taken = spec.volumes.iter().filter_map(|(volume, declared)| {
            let place = (declared.pool.clone()?, stack::volume_name(&spec.name, volume));
            let (pool, name) = self.foreign.iter().find(|other| **other == place)?;
            Some(Issue::new(
                element("volumes", volume),
                format!("The pool {pool} has another volume called {name}"),
                "The provider didn't create that volume for this project, and has left it alone. Choose another name for the stack or for \
                 the volume, or rename the existing volume (`incus storage volume rename`).",
            ))
        });
        taken.collect()
    }
}

/// Reads only the shared volumes of a stack.
pub(crate) async fn volumes(cluster: &Cluster, stack: &str) -> Result<ObservedStack, Error> {
    let all = observe::custom_volumes(cluster, &VolumeScope::live(stack)).await?;
    let mut shared = SharedVolumes::of(&cluster.project, &all);
    Ok(ObservedStack {
        volumes: shared.by_stack.remove(stack).unwrap_or_default(),
        ..ObservedStack::default()
    })
}

impl Snapshot {
    /// Returns the observed state of one stack.
    pub fn stack(&self, name: &str) -> ObservedStack {
        let can_set_owners = self
            .server
            .api_extensions
            .iter()
            .any(|one| one == domain_spec::app::Extension::VOLUME_SFTP.name);
        let version = &self.server.environment.server_version;
        let mut observed = ObservedStack {
            volumes: self
                .shared_volumes
                .by_stack
                .get(name)
                .cloned()
                .unwrap_or_default(),
            members: self.listing.members.clone(),
            standalone: self.listing.standalone.clone(),
            version_without_sftp: (!can_set_owners).then(|| version.clone()),
            ..ObservedStack::default()
        };
        for (app, _) in self.fleet.apps_of(name) {
            let observation = self.app(app);
            let workloads = observation
                .workloads
                .into_iter()
                .map(|one| (one.name, one.member));
            let volumes = observation
                .volumes
                .into_iter()
                .map(|one| (one.name, one.member));
            let located = |(name, member)| Located { name, member };
            observed.workloads.extend(workloads.map(located));
            observed.app_volumes.extend(volumes.map(located));
        }
        // Include the volumes of destroyed apps, because a later app with the same name reuses them.
        let is_gone = |app: &str| {
            self.fleet
                .apps
                .get(app)
                .is_none_or(|record| record.progress() == Progress::Gone)
        };
        let kept = self.shared_volumes.of_apps.get(name).into_iter().flatten();
        let kept = kept.filter(|(app, _)| is_gone(app));
        observed
            .app_volumes
            .extend(kept.map(|(_, volume)| volume.clone()));
        observed
    }
}
