//! Asks Docker what runs, and stops and starts its containers.

mod inspect;

use std::collections::{BTreeMap, BTreeSet};

use convert::compose::Running;
use domain_automation::migrate::{Container, OldContainer, stages};
use serde::de::DeserializeOwned;

use super::host::Host;
use crate::fleet::Result;
use inspect::{Details, Info};

pub(super) struct Docker {
    pub(super) host: Host,
    /// The value of `docker --host`, for another socket than the default one.
    socket: Option<String>,
    /// The id of the engine.
    pub(super) id: String,
    /// The name of its machine.
    pub(super) name: String,
    insecure_registries: Vec<String>,
}

/// All containers, and the Compose projects that have one.
pub(super) struct Inventory {
    pub(super) containers: Vec<Container>,
    pub(super) projects: BTreeMap<String, Running>,
}

impl Docker {
    /// `from` is an address as in `DOCKER_HOST`.
    pub(super) async fn connect(from: Option<&str>) -> Result<Self> {
        let with = |scheme| {
            from.filter(|url| url.starts_with(scheme))
                .map(str::to_owned)
        };
        let (url, socket) = (with("ssh://"), with("unix://"));
        if from.is_some() && url.is_none() && socket.is_none() {
            return Err("the command reads the files of the Docker host, so it needs `--from ssh://USER@HOST` or `--from unix:///PATH`".into());
        }
        let mut docker = Self {
            host: Host::new(url),
            socket,
            id: String::new(),
            name: String::new(),
            insecure_registries: Vec::new(),
        };
        let info = docker.run(&["info", "--format", "{{json .}}"], &[]).await;
        let info = info.map_err(|error| {
            format!("{error}\nIf Docker runs on another machine, add `--from ssh://USER@HOST`.")
        })?;
        let info: Info = parse(&info)?;
        info.check(docker.host.run(&["uname", "-n"]).await?.trim())?;
        docker.insecure_registries = info.insecure_registries();
        (docker.id, docker.name) = (info.id, info.name);
        Ok(docker)
    }

    pub(super) async fn read(&self) -> Result<Inventory> {
        let ids = self.run(&["ps", "-aq", "--no-trunc"], &[]).await?;
        let containers: Vec<inspect::Container> = self.inspect("container", ids.lines()).await?;
        let images = containers.iter().map(|one| one.image.as_str());
        let volumes = containers.iter().flat_map(inspect::Container::volumes);
        let details = Details {
            images: self.inspect("image", images).await?,
            volumes: self.inspect("volume", volumes).await?,
            insecure_registries: &self.insecure_registries,
        };
        let mut inventory = details.inventory(&containers);
        // Two containers may name one folder through different links.
        let mounts = inventory
            .containers
            .iter_mut()
            .flat_map(|one| &mut one.mounts);
        let mounts = Vec::from_iter(mounts.filter(|mount| mount.source.starts_with('/')));
        if !mounts.is_empty() {
            let mut words = vec!["realpath", "-mz", "--"];
            words.extend(mounts.iter().map(|mount| mount.source.as_str()));
            let paths = self.host.run(&words).await?;
            for (mount, path) in mounts.into_iter().zip(paths.split('\0')) {
                path.clone_into(&mut mount.source);
            }
        }
        Ok(inventory)
    }

    /// Stops the containers so that neither a boot nor a restart of Docker starts them.
    pub(super) async fn stop(&self, containers: &[OldContainer]) -> Result<()> {
        let stages = stages(containers);
        if !stages.is_empty() {
            let ids = stages.concat();
            self.run(&["update", "--restart", "no"], &ids).await?;
        }
        for ids in stages.iter().rev() {
            self.run(&["stop"], ids).await?;
        }
        Ok(())
    }

    /// Undoes [`Self::stop`].
    pub(super) async fn start(&self, containers: &[OldContainer]) -> Result<()> {
        let ids = self.run(&["ps", "-aq", "--no-trunc"], &[]).await?;
        // The user may have created a container again, with its restart policy.
        let containers = containers.iter().filter(|one| ids.contains(&one.id));
        // A container that fails must not keep the others off.
        let mut result = Ok(String::new());
        for container in containers.clone() {
            let words = ["update", "--restart", &container.restart_policy];
            result = result.and(self.run(&words, &[&container.id]).await);
        }
        for ids in stages(containers.filter(|one| one.was_running)) {
            result = result.and(self.run(&["start"], &ids).await);
        }
        result.map(drop)
    }

    /// Returns a text that changes when one of the containers starts.
    pub(super) async fn last_starts(&self, containers: &[OldContainer]) -> Result<String> {
        let ids = Vec::from_iter(containers.iter().map(|one| one.id.as_str()));
        let words = ["container", "inspect", "--format", "{{.State.StartedAt}}"];
        Ok(self.run(&words, &ids).await?.replace('\n', " "))
    }

    /// Returns the names of the running containers of a Compose project, each with its service.
    pub(super) async fn running(&self, project: &str) -> Result<Vec<(String, String)>> {
        let filter = format!("label={}={project}", inspect::PROJECT);
        let format = format!("{{{{.Names}}}} {{{{.Label {:?}}}}}", inspect::SERVICE);
        let words = ["ps", "--filter", &filter, "--format", &format];
        let lines = self.run(&words, &[]).await?;
        let pairs = lines.lines().filter_map(|line| line.split_once(' '));
        Ok(Vec::from_iter(pairs.map(|(name, service)| {
            (name.to_owned(), service.to_owned())
        })))
    }

    async fn inspect<'a, T: DeserializeOwned>(
        &self,
        kind: &str,
        names: impl Iterator<Item = &'a str>,
    ) -> Result<Vec<T>> {
        // The order stays, because `docker ps` lists the newest container first.
        let mut seen = BTreeSet::new();
        let names = Vec::from_iter(names.filter(|name| seen.insert(*name)));
        if names.is_empty() {
            return Ok(Vec::new());
        }
        parse(&self.run(&[kind, "inspect"], &names).await?)
    }

    async fn run(&self, arguments: &[&str], objects: &[&str]) -> Result<String> {
        let mut words = vec!["docker"];
        words.extend(self.socket.iter().flat_map(|socket| ["--host", socket]));
        self.host.run(&[&words, arguments, objects].concat()).await
    }
}

/// An error of the parser could quote a secret.
fn parse<T: DeserializeOwned>(text: &str) -> Result<T> {
    let unknown = "Docker has printed JSON that this version of homelabctl can't read";
    Ok(serde_json::from_str(text).or(Err(unknown))?)
}
