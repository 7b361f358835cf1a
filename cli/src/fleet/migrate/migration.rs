//! Moves the planned groups: creates their apps stopped, copies their data, and switches them wave by wave.

use std::sync::Arc;

use domain_automation::migrate::{Group, Phase, Service, waves};
use futures_util::future::join_all;
use reconcile::app::power::first_stop;
use reconcile::cluster::Cluster;
use reconcile::context::Context;
use reconcile::store;
use tokio::sync::Mutex;

use super::data::Copier;
use super::docker::Docker;
use super::journal::{self, Journal};
use super::preview::title;
use super::switch::{Outcome, Switch};
use crate::fleet::cp::Remote;
use crate::fleet::steps::Steps;
use crate::fleet::tofu::{SavedPlan, Tofu};
use crate::fleet::{Result, text};

pub(super) struct Migration<'a> {
    pub(super) cluster: &'a Cluster,
    /// The address of Docker, unless it is the default one.
    pub(super) from: Option<String>,
    pub(super) docker: Docker,
    /// The files of the Docker host.
    pub(super) files: Arc<Remote>,
    pub(super) journal: Journal,
    pub(super) tofu: Tofu<'a>,
    pub(super) tofu_lock: Mutex<()>,
}

impl Migration<'_> {
    /// Returns the recorded groups of this Docker, except those that wait.
    pub(super) async fn groups_that_have_left(&self) -> Result<Vec<Group>> {
        let record = self.journal.record();
        let projects = record.projects.iter();
        let projects = Vec::from_iter(projects.filter(|(_, project)| {
            project.engine == self.docker.id && project.phase != Phase::Waiting
        }));
        if projects.is_empty() {
            return Ok(Vec::new());
        }
        Ok(Group::all(projects, &self.docker.read().await?.containers))
    }

    /// Makes the next apply create the apps of `groups` stopped. Any apply could start them otherwise.
    pub(super) async fn keep_stopped(&self, groups: &[Group]) -> Result<()> {
        for unit in groups.iter().flat_map(Group::units) {
            first_stop::set(self.cluster, &unit).await?;
        }
        Ok(())
    }

    /// Creates the apps. Returns the error of the apply, after which some groups may still be complete.
    pub(super) async fn create(&self, groups: &[Group]) -> Result<Option<String>> {
        text::print([
            "Pulling the images, and creating the new apps stopped. Docker still serves."
                .to_owned(),
        ])?;
        let _spinner =
            Steps::begin("Waiting for OpenTofu; `homelabctl status --watch` shows the downloads");
        let projects = || groups.iter().flat_map(|group| &group.projects);
        self.tofu.init().await?;
        // A plan with the ports finds their conflicts while Docker still serves.
        projects().try_for_each(|(_, project)| journal::open_ports(project))?;
        let with_ports = self.plan(&[]).await;
        projects().try_for_each(|(_, project)| journal::close_ports(project))?;
        with_ports?;
        let Some(plan) = self.plan(&[]).await? else {
            return Ok(None);
        };
        Ok(self.apply(plan).await.err().map(|error| error.to_string()))
    }

    /// Copies the data of all groups, and then switches them. It begins nothing more after Ctrl-C has stopped `context`.
    pub(super) async fn move_all(&self, groups: Vec<Group>, context: &Context) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        let check = || {
            let is_stopped = context.deadline.stop.is_cancelled();
            (!is_stopped)
                .then_some(())
                .ok_or("the command was interrupted")
        };
        for wave in waves(groups) {
            let mut ready = Vec::new();
            for group in wave {
                let copied = async {
                    check()?;
                    self.copy_early(&group).await
                };
                match copied.await.and_then(|()| Ok(check()?)) {
                    Ok(()) => ready.push(group),
                    Err(error) => {
                        let errors = vec![crate::describe(&*error)];
                        outcomes.push(Outcome { group, errors });
                    }
                }
            }
            let switches = ready.into_iter();
            let switches = switches.map(|group| Switch::run(self, group, Phase::Switching));
            outcomes.extend(join_all(switches).await);
        }
        outcomes
    }

    async fn copy_early(&self, group: &Group) -> Result<()> {
        let fleet = store::read_fleet(self.cluster).await?;
        let is_missing = |one: &&Service| !one.is_job && fleet.app(&one.name).last_good().is_none();
        if let Some(Service { name, .. }) = group.services().find(is_missing) {
            return Err(format!("the apply has not created app {name}").into());
        }
        text::print([format!(
            "{}: copying the data while Docker serves.",
            title(group)
        )])?;
        let copier = self.copier(group);
        if !group.has_only_copies() {
            copier.prepare().await?;
            self.journal.update(|record| {
                for name in group.names() {
                    record
                        .projects
                        .entry(name)
                        .and_modify(|one| one.has_only_copies = true);
                }
            })?;
        }
        copier.copy_early().await?;
        let containers = self.docker.read().await?.containers;
        match group
            .containers
            .iter()
            .find(|one| !containers.contains(one))
        {
            Some(changed) => Err(format!(
                "the container {} has changed since the command began",
                changed.name
            )
            .into()),
            None => Ok(()),
        }
    }

    pub(super) fn copier<'a>(&'a self, group: &'a Group) -> Copier<'a> {
        Copier {
            cluster: self.cluster,
            host: &self.docker.host,
            source: &self.files,
            group,
        }
    }

    /// Fails if a person or a program has started a container of the group.
    pub(super) async fn check_old_are_stopped(&self, group: &Group) -> Result<()> {
        let mut names = Vec::new();
        for (name, project) in &group.projects {
            let running = self.docker.running(name).await?.into_iter();
            let is_own =
                |service: &String| project.services.iter().any(|one| one.service == *service);
            names.extend(running.filter_map(|(name, service)| is_own(&service).then_some(name)));
        }
        if names.is_empty() {
            return Ok(());
        }
        Err(format!(
            "something has started these old containers again: {}",
            names.join(" ")
        )
        .into())
    }

    /// Plans `targets`, or all. Fails if the plan has the user's other edits.
    pub(super) async fn plan(&self, targets: &[&str]) -> Result<Option<SavedPlan>> {
        let (saved, record) = (self.tofu.plan(targets).await?, self.journal.record());
        let own = record
            .projects
            .values()
            .filter(|one| one.phase != Phase::Moved);
        let own = own.flat_map(|one| &one.services);
        let own = Vec::from_iter(own.map(|one| one.address.as_str()));
        let others = saved.iter().flat_map(|one| one.plan.beyond_migration(&own));
        match Vec::from_iter(others).join("; ") {
            others if others.is_empty() => Ok(saved),
            others => Err(format!("the project has other changes, which this command doesn't apply: {others}. Run `tofu apply`, and then this command again").into()),
        }
    }

    pub(super) async fn apply(&self, plan: SavedPlan) -> Result<()> {
        Ok(self.tofu.apply(plan).await.map_err(|(_, reason)| reason)?)
    }
}
