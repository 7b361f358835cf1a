//! Reads the JSON of `docker info` and `docker inspect`. Docker writes `null` for an empty list or map.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use convert::compose::{Running, RunningService};
use domain_automation::migrate::{self, MountKind, ServiceName, pinned_image};
use serde::Deserialize;
use serde_json::Value;

use super::Inventory;

pub(super) const PROJECT: &str = "com.docker.compose.project";
pub(super) const SERVICE: &str = "com.docker.compose.service";

type Texts = Option<BTreeMap<String, String>>;

/// It has the keys `HostIp` and `HostPort`.
type Binding = BTreeMap<String, String>;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Info {
    #[serde(rename = "ID")]
    pub(super) id: String,
    pub(super) name: String,
    security_options: Option<Vec<String>>,
    #[serde(default)]
    registry_config: Value,
}

impl Info {
    /// Fails unless the files of the machine `host_name` are those that the containers see.
    pub(super) fn check(&self, host_name: &str) -> Result<(), String> {
        let mut options = self.security_options.iter().flatten();
        if options.any(|one| one.contains("name=rootless") || one.contains("name=userns")) {
            return Err("this Docker gives its files other owners than its containers see, because it is rootless or has `userns-remap`. Use `homelabctl convert`, and copy the data with `homelabctl cp --chown`".to_owned());
        }
        if self.name != host_name {
            return Err(format!(
                "Docker runs on {}, so {host_name} doesn't have its files. Add `--from ssh://USER@HOST`. If you have renamed the machine, restart Docker",
                self.name
            ));
        }
        Ok(())
    }

    pub(super) fn insecure_registries(&self) -> Vec<String> {
        let registries = self.registry_config["IndexConfigs"].as_object();
        let registries = registries.into_iter().flatten();
        let insecure = registries.filter(|(_, registry)| registry["Secure"] == false);
        insecure.map(|(host, _)| host.clone()).collect()
    }
}

/// Its variables may be secrets, so it has no `Debug`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Container {
    id: String,
    name: String,
    /// The id of the image.
    pub(super) image: String,
    state: State,
    config: Config,
    host_config: HostConfig,
    mounts: Option<Vec<Mount>>,
    network_settings: NetworkSettings,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct State {
    running: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Config {
    image: String,
    env: Option<Vec<String>>,
    labels: Texts,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct HostConfig {
    restart_policy: RestartPolicy,
    network_mode: String,
    port_bindings: Option<BTreeMap<String, Option<Vec<Binding>>>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RestartPolicy {
    name: String,
    maximum_retry_count: u32,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Mount {
    r#type: String,
    name: Option<String>,
    #[serde(default)]
    source: String,
    destination: String,
    #[serde(rename = "RW")]
    is_writable: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct NetworkSettings {
    networks: Option<BTreeMap<String, Value>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Image {
    id: String,
    repo_digests: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Volume {
    name: String,
    driver: String,
    mountpoint: String,
    options: Texts,
}

impl Container {
    pub(super) fn volumes(&self) -> impl Iterator<Item = &str> {
        let mounts = self.mounts.iter().flatten();
        mounts.filter_map(|mount| mount.name.as_deref().filter(|_| mount.r#type == "volume"))
    }

    fn binds(&self) -> BTreeMap<String, String> {
        let binds = self
            .mounts
            .iter()
            .flatten()
            .filter(|one| one.r#type == "bind");
        binds
            .map(|one| (one.destination.clone(), one.source.clone()))
            .collect()
    }

    fn ports(&self) -> BTreeMap<String, String> {
        let bindings = self.host_config.port_bindings.iter().flatten();
        let single = bindings.filter_map(|(port, bindings)| match bindings.as_deref()? {
            [binding] => Some((port.clone(), binding.get("HostPort")?.clone())),
            _ => None,
        });
        single.collect()
    }

    fn label(&self, key: &str) -> &str {
        let labels = self.config.labels.as_ref();
        labels
            .and_then(|all| all.get(key))
            .map_or("", String::as_str)
    }

    /// Returns the items of a label, which are separated by commas.
    fn list(&self, key: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.label(key).split(',').filter(|item| !item.is_empty())
    }

    fn service(&self) -> Option<ServiceName> {
        // An image that Compose has built has the first two labels, and passes them on to any container.
        (self.label("com.docker.compose.oneoff") == "False").then(|| ServiceName {
            project: self.label(PROJECT).to_owned(),
            service: self.label(SERVICE).to_owned(),
        })
    }

    /// Returns the container's project, without services.
    fn project(&self) -> Running {
        let working_dir = Path::new(self.label("com.docker.compose.project.working_dir"));
        let paths = |key| Vec::from_iter(self.list(key).map(|path| working_dir.join(path)));
        let mut files = paths("com.docker.compose.project.config_files").into_iter();
        Running {
            name: self.label(PROJECT).to_owned(),
            file: files
                .next()
                .unwrap_or_else(|| working_dir.join("compose.yaml")),
            overrides: files.collect(),
            env_files: paths("com.docker.compose.project.environment_file"),
            working_dir: PathBuf::from(working_dir),
            services: BTreeMap::new(),
        }
    }
}

/// What Docker says about the images and the volumes of its containers.
pub(super) struct Details<'a> {
    pub(super) images: Vec<Image>,
    pub(super) volumes: Vec<Volume>,
    pub(super) insecure_registries: &'a [String],
}

impl Details<'_> {
    /// A project gets the files with which the first of its `containers` was created.
    pub(super) fn inventory(&self, containers: &[Container]) -> Inventory {
        let mut inventory = Inventory {
            containers: Vec::new(),
            projects: BTreeMap::new(),
        };
        for raw in containers {
            let container = self.container(raw);
            if let Some(ServiceName { project, service }) = container.service.clone() {
                let variables = raw.config.env.iter().flatten();
                let variables = variables.filter_map(|line| line.split_once('='));
                let mounts = container.mounts.iter();
                let anonymous = mounts.filter(|one| one.kind == MountKind::AnonymousVolume);
                let running = RunningService {
                    image: container
                        .image
                        .as_ref()
                        .unwrap_or(&raw.config.image)
                        .clone(),
                    environment: variables
                        .map(|(key, value)| (key.into(), value.into()))
                        .collect(),
                    binds: raw.binds(),
                    ports: raw.ports(),
                    anonymous_volumes: anonymous.map(|one| one.target.clone()).collect(),
                };
                let project = inventory.projects.entry(project);
                let project = project.or_insert_with(|| raw.project());
                project.services.entry(service).or_insert(running);
            }
            inventory.containers.push(container);
        }
        inventory
    }

    fn container(&self, raw: &Container) -> migrate::Container {
        let (config, policy) = (&raw.host_config, &raw.host_config.restart_policy);
        let image = self.images.iter().find(|image| image.id == raw.image);
        let digests = image.and_then(|image| image.repo_digests.as_deref());
        let networks = raw
            .network_settings
            .networks
            .iter()
            .flat_map(BTreeMap::keys);
        let networks = networks.filter(|name| !["bridge", "host", "none"].contains(&name.as_str()));
        let needs = raw.list("com.docker.compose.depends_on");
        let bindings = config.port_bindings.iter().flat_map(BTreeMap::values);
        let mut ports = bindings
            .flatten()
            .flatten()
            .filter_map(|one| one.get("HostPort"));
        let mounts = raw.mounts.iter().flatten();
        let mut mounts = Vec::from_iter(mounts.filter_map(|one| self.mount(one)));
        // Docker lists them in another order each time.
        mounts.sort_by(|one, other| one.target.cmp(&other.target));
        migrate::Container {
            id: raw.id.clone(),
            name: raw.name.trim_start_matches('/').to_owned(),
            service: raw.service(),
            is_running: raw.state.running,
            restart_policy: match (policy.name.as_str(), policy.maximum_retry_count) {
                ("", _) => "no".to_owned(),
                (name, 0) => name.to_owned(),
                (name, retries) => format!("{name}:{retries}"),
            },
            image: pinned_image(
                &raw.config.image,
                digests.unwrap_or_default(),
                self.insecure_registries,
            ),
            mounts,
            networks: networks.cloned().collect(),
            network_owner: config
                .network_mode
                .strip_prefix("container:")
                .map(str::to_owned),
            needs: needs
                .filter_map(|need| Some(need.split(':').next()?.to_owned()))
                .collect(),
            publishes_web_port: ports.any(|port| port == "80" || port == "443"),
        }
    }

    fn mount(&self, mount: &Mount) -> Option<migrate::Mount> {
        let (kind, source) = if mount.r#type == "bind" {
            (MountKind::Bind, &mount.source)
        } else {
            let name = mount.name.as_ref()?;
            let volume = self.volumes.iter().find(|one| one.name == *name)?;
            let option = |key| volume.options.as_ref()?.get(key);
            let is_bind =
                option("o").is_some_and(|flags| flags.split(',').any(|one| one.ends_with("bind")));
            let is_random = name.len() == 64 && name.bytes().all(|one| one.is_ascii_hexdigit());
            match (volume.driver.as_str(), option("device")) {
                ("local", Some(folder)) if is_bind => (MountKind::Bind, folder),
                ("local", None) if is_random => (MountKind::AnonymousVolume, &volume.mountpoint),
                ("local", None) => (MountKind::NamedVolume, &volume.mountpoint),
                _ => (MountKind::DriverVolume, &volume.mountpoint),
            }
        };
        Some(migrate::Mount {
            target: mount.destination.clone(),
            source: source.clone(),
            kind,
            is_writable: mount.is_writable,
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_folder_that_outlasts_the_container_is_a_source() {
        let random = "ab".repeat(32);
        for (name, driver, options, expected) in [
            ("db", "local", json!(null), (MountKind::NamedVolume, "/v")),
            (
                &random,
                "local",
                json!({}),
                (MountKind::AnonymousVolume, "/v"),
            ),
            (
                "db",
                "local",
                json!({ "o": "bind", "device": "/srv" }),
                (MountKind::Bind, "/srv"),
            ),
            (
                "db",
                "local",
                json!({ "o": "addr=nas", "device": ":/x" }),
                (MountKind::DriverVolume, "/v"),
            ),
            ("db", "rclone", json!(null), (MountKind::DriverVolume, "/v")),
        ] {
            let volume =
                json!({ "Name": name, "Driver": driver, "Mountpoint": "/v", "Options": options });
            let details = Details {
                images: Vec::new(),
                volumes: vec![serde_json::from_value(volume).expect("a volume")],
                insecure_registries: &[],
            };
            let mount =
                json!({ "Type": "volume", "Name": name, "Destination": "/data", "RW": true });
            let mount = details.mount(&serde_json::from_value(mount).expect("a mount"));
            let mount = mount.expect("a known volume");
            assert_eq!((mount.kind, mount.source.as_str()), expected);
        }
    }

    #[test]
    fn a_docker_whose_files_differ_from_those_of_the_host_is_refused() {
        for (name, option, is_ok) in [
            ("nas", "name=apparmor", true),
            ("docker-desktop", "name=apparmor", false),
            ("nas", "name=rootless", false),
            ("nas", "name=userns", false),
        ] {
            let info = json!({ "ID": "1", "Name": name, "SecurityOptions": [option] });
            let info: Info = serde_json::from_value(info).expect("JSON");
            assert_eq!(info.check("nas").is_ok(), is_ok, "{name} {option}");
        }
    }
}
