//! Converts the projects that Docker runs, and leaves out those that must stay. It changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use convert::compose::{
    self, Batch, ConvertedService, Destination, DockerHost, Layout, Options, Running,
};
use convert::{Report, Severity, outline};
use domain_automation::migrate::{
    Container, Group, Phase, Project, Record, Service, Surroundings, Volume,
};
use reconcile::snapshot::Snapshot;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

use super::docker::Inventory;
use super::files::HostFiles;
use super::{Migrate, Migration, data};
use crate::convert::destination;
use crate::fleet::Result;
use crate::secret::Import;

/// The projects that stay with Docker, each with its reasons.
type Staying = BTreeMap<String, Vec<String>>;

pub(super) struct Plan {
    /// The conversion of the projects that the folder doesn't have yet.
    pub(super) batch: Batch,
    /// The record with those projects.
    pub(super) record: Record,
    /// The groups that move, each with the bytes of its data.
    pub(super) groups: Vec<(Group, u64)>,
    pub(super) staying: Staying,
}

pub(super) struct Planner<'a> {
    pub(super) migration: &'a Migration<'a>,
    pub(super) args: &'a Migrate,
    pub(super) inventory: &'a Inventory,
    pub(super) snapshot: &'a Snapshot,
    pub(super) import: Option<&'a Import>,
}

impl Planner<'_> {
    pub(super) async fn plan(&self) -> Result<Plan> {
        let hcl = String::from_iter(outline::read_folder(Path::new("."))?.into_values());
        let (mut chosen, mut staying) = self.choose()?;
        let (mut destination, mut sizes) = (None, BTreeMap::new());
        // A conversion depends on all of its projects, so it starts again without those that stay.
        loop {
            chosen.retain(|name| !staying.contains_key(name));
            let (count, mut record) = (staying.len(), self.migration.journal.record());
            let new = chosen
                .iter()
                .filter(|name| !record.projects.contains_key(*name));
            let new = Vec::from_iter(new.map(|name| self.inventory.projects[name].clone()));
            let batch = self.convert(&new, &chosen, destination.clone()).await?;
            for (running, (_, report)) in new.iter().zip(&batch.projects) {
                let reasons = errors(report, &running.name);
                staying.extend((!reasons.is_empty()).then(|| (running.name.clone(), reasons)));
            }
            for converted in &batch.services {
                self.add(&mut record, converted);
            }
            let moving = record
                .projects
                .iter()
                .filter(|(name, _)| chosen.contains(*name));
            let mut groups = Vec::new();
            for group in Group::all(moving, &self.inventory.containers) {
                let surroundings = Surroundings {
                    record: &record,
                    fleet: &self.snapshot.fleet,
                    containers: &self.inventory.containers,
                    is_member: self.is_member(),
                    mounts: &self.args.mounts,
                    hcl: &hcl,
                };
                let mut reasons = surroundings.obstacles(&group);
                let copies = group.copies();
                if reasons.is_empty() && !sizes.contains_key(&copies) {
                    match self.measure(&group).await {
                        Ok(bytes) => drop(sizes.insert(copies.clone(), bytes)),
                        Err(error) => reasons.push(error.to_string()),
                    }
                }
                if reasons.is_empty() {
                    groups.push((group, sizes[&copies]));
                } else {
                    staying.extend(
                        group
                            .names()
                            .into_iter()
                            .map(|name| (name, reasons.clone())),
                    );
                }
            }
            if staying.len() > count {
                continue;
            }
            if destination.is_some() || new.is_empty() {
                return Ok(Plan {
                    batch,
                    record,
                    groups,
                    staying,
                });
            }
            let images = batch.conversion.images;
            let read = spawn_blocking(|| destination::read(Path::new("."), images, ""));
            destination = Some(Arc::new(read.await??));
        }
    }

    /// Returns the projects that the user wants to move. Also returns reasons for those that can't, whatever they declare.
    fn choose(&self) -> Result<(BTreeSet<String>, Staying)> {
        let (record, named) = (self.migration.journal.record(), &self.args.projects);
        let (mut chosen, mut staying) = (BTreeSet::new(), BTreeMap::new());
        self.args.check_names(self.inventory)?;
        for name in self.inventory.projects.keys() {
            let mut containers = self.inventory.containers.iter();
            let runs = containers.any(|one| one.is_running && one.project() == Some(name));
            let reason = match record.projects.get(name) {
                _ if !named.is_empty() && !named.contains(name) => continue,
                Some(project) if project.engine != self.migration.docker.id => {
                    "this folder has a project of that name from another Docker. Use `homelabctl convert --name`."
                }
                Some(project) if project.phase != Phase::Waiting => continue,
                _ if !runs => "none of its containers runs. Start it, or use `homelabctl convert`.",
                _ => {
                    chosen.insert(name.clone());
                    continue;
                }
            };
            staying.insert(name.clone(), vec![reason.to_owned()]);
        }
        Ok((chosen, staying))
    }

    async fn convert(
        &self,
        projects: &[Running],
        chosen: &BTreeSet<String>,
        destination: Option<Arc<Destination>>,
    ) -> Result<Batch> {
        let (args, containers) = (self.args, &self.inventory.containers);
        // Each service as `PROJECT/SERVICE`, with whether it runs.
        let services = Vec::from_iter(containers.iter().filter_map(|container| {
            let name = container.service.as_ref()?;
            let is_new = projects.iter().any(|one| one.name == name.project);
            is_new.then(|| (format!("{}/{}", name.project, name.service), container))
        }));
        let named = |flags: &[String]| {
            let all = services
                .iter()
                .filter(|(_, one)| Migrate::names(flags, one));
            Vec::from_iter(all.map(|(name, _)| name.clone()))
        };
        let (skip, jobs) = (named(&args.skip), named(&args.jobs));
        let apps = services.iter().filter(|(name, container)| {
            container.is_running && !skip.contains(name) && !jobs.contains(name)
        });
        let options = Options {
            apps: apps.map(|(name, _)| name.clone()).collect(),
            skip,
            jobs,
            mounts: args.mounts.clone(),
            volumes: args.volumes.clone(),
            layout: Layout::Shared,
            out: Some(".".into()),
            stored_secrets: self.import.map(Import::names),
            destination: destination.unwrap_or_default(),
            ..Options::default()
        };
        let stays = |container: &&Container| {
            let is_chosen = container
                .project()
                .is_some_and(|name| chosen.contains(name));
            container.is_running && (!is_chosen || Migrate::names(&args.skip, container))
        };
        let host = DockerHost {
            files: Arc::new(HostFiles {
                remote: Arc::clone(&self.migration.files),
                runtime: Handle::current(),
            }),
            member: self.member(),
            keeps_web_ports: self.is_member()
                && containers
                    .iter()
                    .filter(stays)
                    .any(|one| one.publishes_web_port),
        };
        let projects = projects.to_vec();
        let batch = spawn_blocking(move || compose::convert_running(&projects, &host, &options));
        Ok(batch
            .await?
            .map_err(|report| errors(&report, "PROJECT").join("\n"))?)
    }

    fn add(&self, record: &mut Record, converted: &ConvertedService) {
        let project = record.projects.entry(converted.project.clone());
        let project = project.or_insert_with(|| Project {
            engine: self.migration.docker.id.clone(),
            from: self.migration.from.clone(),
            file: converted.file.clone(),
            ..Project::default()
        });
        let running = &self.inventory.projects[&converted.project].services[&converted.service];
        let volumes = converted.volumes.iter().map(|volume| Volume {
            target: volume.target.clone(),
            name: volume.name.clone(),
            subpath: volume.subpath.clone(),
        });
        project.services.push(Service {
            service: converted.service.clone(),
            name: converted.name.clone(),
            address: converted.address.clone(),
            is_job: converted.is_job,
            stack: converted.stack.clone(),
            has_ports: converted.has_service,
            image: running.image.clone(),
            volumes: volumes.collect(),
            member_paths: converted.member_paths.clone(),
        });
    }

    /// Returns the bytes of the group's data, or why the group must stay.
    async fn measure(&self, group: &Group) -> Result<u64> {
        let host = &self.migration.docker.host;
        if !self.args.drop_xattrs
            && let Some((folder, name)) = data::extended_attribute(host, group).await?
        {
            return Err(format!("a file in {folder} has the extended attribute {name}, which Incus can't receive. If the app doesn't need it, add `--drop-xattrs`.").into());
        }
        data::bytes(host, group).await
    }

    /// Returns the member of a cluster that has the name of the Docker host.
    fn member(&self) -> Option<String> {
        let mut members = self.snapshot.listing.members.iter();
        let found = members.find(|one| one.name == self.migration.docker.name);
        found.map(|one| one.name.clone())
    }

    fn is_member(&self) -> bool {
        let standalone = self.snapshot.listing.standalone.as_ref();
        self.member().is_some() || standalone == Some(&self.migration.docker.name)
    }
}

/// Returns the errors of a project. Their `--skip` names only that project's service.
fn errors(report: &Report, project: &str) -> Vec<String> {
    let errors = report.iter().filter(|one| one.severity == Severity::Error);
    let lines = errors.map(|one| format!("{}: {}", one.location, one.message));
    let flag = format!("`--skip {project}/");
    lines.map(|line| line.replace("`--skip ", &flag)).collect()
}
