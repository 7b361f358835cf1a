//! Decides why a group of projects must stay with Docker.

use domain_fleet::store::Fleet;
use domain_spec::app::mount::is_within;

use super::container::{Container, MountKind};
use super::group::Group;
use super::record::{Phase, Record, Service};

/// What a group's move depends on.
pub struct Surroundings<'a> {
    pub record: &'a Record,
    pub fleet: &'a Fleet,
    /// All containers of the Docker host.
    pub containers: &'a [Container],
    /// Whether the Docker host is a server of the cluster.
    pub is_member: bool,
    /// The folders of `--mount`, which the user has put on a member.
    pub mounts: &'a [String],
    /// The text of all `.tf` files.
    pub hcl: &'a str,
}

impl Surroundings<'_> {
    /// Returns a reason with its remedy for each obstacle. Each completes "The project stays with Docker:".
    pub fn obstacles(&self, group: &Group) -> Vec<String> {
        let mut reasons = Vec::new();
        for (name, project) in &group.projects {
            for Service { service, .. } in project.services.iter().filter(|one| !one.is_job) {
                match group.containers.iter().filter(|one| one.is(name, service)).count() {
                    0 => reasons.push(format!("{service} has no container any more. Run `docker compose up -d` for it.")),
                    1 => {}
                    _ => reasons.push(format!("{service} has several containers. Run `docker compose up -d --scale {service}=1`.")),
                }
            }
        }
        for (service, container) in group.pairs() {
            reasons.extend(self.changed_image(service, container));
            reasons.extend(unreachable_data(service, container));
        }
        let missing = group.mounts_in_place().find(|mount| {
            let mut named = self.mounts.iter();
            !self.is_member && !named.any(|folder| is_within(&mount.source, folder))
        });
        reasons.extend(missing.map(|mount| {
            let source = &mount.source;
            format!("it mounts {source}, and the Docker host is no server of the cluster. To copy the folder, add `--volume {source}`. If a member has it, add `--mount {source}`.")
        }));
        for other in self.others(group) {
            reasons.extend(group.what_it_shares_with(other).map(|what| {
                let name = &other.name;
                format!("it shares {what} with the container {name}, which doesn't move now. Move both, or run `docker rm --force {name}` if you no longer need it.")
            }));
        }
        let units = group.units();
        let started = units
            .iter()
            .find(|unit| self.fleet.check_first_stop(unit).is_err());
        reasons.extend(started.map(|unit| {
            format!("the {unit} runs in Incus already. If its data is outdated, run `homelabctl stop {}`.", unit.argument())
        }));
        reasons.dedup();
        reasons
    }

    /// Returns the containers outside of `group` whose data is in use, under Docker or as a copy in Incus.
    fn others(&self, group: &Group) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(move |container| {
            let project = container.project();
            let project = project.and_then(|name| self.record.projects.get(name));
            let has_left = project.is_some_and(|project| project.phase != Phase::Waiting);
            (container.is_running || has_left) && !group.containers.contains(container)
        })
    }

    /// An older image must not run on the data of a newer one.
    fn changed_image(&self, service: &Service, container: &Container) -> Option<String> {
        let Service {
            service: name,
            address,
            ..
        } = service;
        match &container.image {
            Some(image) if *image == service.image || self.hcl.contains(image) => None,
            Some(image) => Some(format!(
                "{name} has got another image since its conversion. Set `image.reference` of {address} to \"{image}\"."
            )),
            None => Some(format!(
                "no registry has the image of {name}. Push it, name it in the Compose file, and run `docker compose up -d`."
            )),
        }
    }
}

/// Returns a reason if the new app would lack data that the container has in a volume.
fn unreachable_data(service: &Service, container: &Container) -> Option<String> {
    container.mounts.iter().find_map(|mount| {
        let (name, target) = (&service.service, &mount.target);
        let is_copied = service.volumes.iter().any(|one| one.target == *target);
        let is_left = !is_copied && !service.member_paths.contains(target);
        match mount.kind {
            MountKind::DriverVolume if is_copied => Some(format!(
                "the data of {name} in {target} is in no folder of the Docker host. Convert the project, and copy that data with `homelabctl cp`."
            )),
            // A job starts empty in each run.
            MountKind::AnonymousVolume if service.is_job => None,
            MountKind::NamedVolume | MountKind::AnonymousVolume if is_left => Some(format!(
                "the container of {name} has a volume at {target}, but its declaration has none. Run `docker compose up -d`, so that both agree."
            )),
            _ => None,
        }
    })
}
