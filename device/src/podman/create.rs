//! Creates the containers and the network of an app, and copies a file out of an image.

use std::io::{self, Read as _};

use domain_devices::image::ImageName;
use domain_devices::pass::STOP_GRACE;
use domain_devices::spec::Container;
use domain_devices::volumes::Volume;
use hyper::Method;
use serde_json::{Value as Json, json};

use super::http::Call;
use super::{APP_LABEL, DEVICE_LABEL, HASH_LABEL, Podman, escape, failed};

/// Podman restarts a crashed container without a pause. After this many times the agent takes over, with pauses.
const RESTART_TRIES: u32 = 3;

const MAX_LOG_BYTES: u64 = 10 << 20;

/// The container from which the agent copies a file. No app can have this name.
const SCRATCH: &str = "homelab_download";

fn network_name(app: &str) -> String {
    format!("homelab_{app}")
}

impl Podman {
    /// Creates the network in which the containers of an app find each other by name.
    pub(crate) async fn create_network(&self, app: &str) -> Result<(), String> {
        let (name, failed) = (network_name(app), failed("create the app's network"));
        if !self
            .exists(&format!("networks/{name}"))
            .await
            .map_err(&failed)?
        {
            let network = json!({ "name": name, "dns_enabled": true });
            self.send(Call::post("networks/create").json(&network))
                .await
                .map_err(failed)?;
        }
        Ok(())
    }

    /// Podman keeps a network that a person's container uses. That does no harm, so this ignores errors.
    pub(crate) async fn remove_network(&self, app: &str) {
        let _ = self
            .send(Call::new(
                Method::DELETE,
                format!("networks/{}", escape(&network_name(app))),
            ))
            .await;
    }

    /// Creates a container with its files, and waits until they are on the disk.
    pub(crate) async fn create(
        &self,
        app: &str,
        name: &str,
        container: &Container,
        volumes: &[Volume],
    ) -> Result<(), String> {
        let what = format!("create container {name}");
        self.send(
            Call::post("containers/create").json(&self.settings(app, name, container, volumes)),
        )
        .await
        .map_err(failed(&what))?;
        self.populate(name, container, volumes)
            .await
            .map_err(failed(&format!("write the files of container {name}")))?;
        self.sync_storage().await
    }

    fn settings(&self, app: &str, name: &str, container: &Container, volumes: &[Volume]) -> Json {
        let ports = container.ports.iter().map(|port| {
            json!({ "host_port": port.listen, "container_port": port.target, "protocol": port.protocol.as_str() })
        });
        let volumes = volumes
            .iter()
            .map(|volume| json!({ "Name": volume.name, "Dest": volume.path }));
        let mounts = container.mounts.values().map(|mount| {
            let options = ["rbind", if mount.read_only { "ro" } else { "rw" }];
            json!({ "type": "bind", "source": mount.source, "destination": mount.path, "options": options })
        });
        let process = &container.process;
        json!({
            "name": name,
            "hostname": name,
            "image": container.image.name,
            "labels": { DEVICE_LABEL: self.device, APP_LABEL: app, HASH_LABEL: container.hash() },
            "env": container.variables(),
            "entrypoint": process.entrypoint,
            "command": process.command,
            "user": process.user.as_ref().map(ToString::to_string),
            "work_dir": process.working_dir,
            // A signal is stored as its number.
            "stop_signal": process.stop_signal,
            "stop_timeout": STOP_GRACE.as_secs(),
            "restart_policy": "on-failure",
            "restart_tries": RESTART_TRIES,
            "log_configuration": { "driver": "k8s-file", "size": MAX_LOG_BYTES },
            "netns": { "nsmode": "bridge" },
            "Networks": { network_name(app): {} },
            "portmappings": Vec::from_iter(ports),
            "volumes": Vec::from_iter(volumes),
            // Podman would add a volume with a random name at each attempt.
            "image_volume_mode": "ignore",
            "mounts": Vec::from_iter(mounts),
        })
    }

    /// Returns a file from the root of an image, without running the image. Podman checks the image's digest.
    pub(crate) async fn read_file(
        &self,
        image: &ImageName,
        file: &str,
        limit: usize,
    ) -> Result<Vec<u8>, String> {
        self.pull(image).await?;
        self.remove(SCRATCH).await?;
        let copy = async {
            let scratch = json!({ "name": SCRATCH, "image": image.name, "command": ["none"], "netns": { "nsmode": "none" } });
            self.send(Call::post("containers/create").json(&scratch))
                .await?;
            self.send(Call::get(format!("containers/{SCRATCH}/archive?path=/{file}")).limit(limit))
                .await
        };
        let archive = copy
            .await
            .map_err(failed(&format!("copy /{file} from the image")));
        self.remove(SCRATCH).await?;
        // An image that stays only takes space.
        let _ = self
            .send(Call::new(
                Method::DELETE,
                format!("images/{}", escape(&image.name)),
            ))
            .await;
        first_file(&archive?)
            .map_err(|error| format!("/{file} in the image is not a file: {error}"))
    }
}

fn first_file(archive: &[u8]) -> io::Result<Vec<u8>> {
    let (mut archive, mut content) = (tar::Archive::new(archive), Vec::new());
    archive
        .entries()?
        .next()
        .ok_or(io::ErrorKind::NotFound)??
        .read_to_end(&mut content)?;
    Ok(content)
}
