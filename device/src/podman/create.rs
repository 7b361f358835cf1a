//! Creates the containers and the network of an app, and copies files into and out of containers.

use std::io::{self, Read as _};

use domain::device::image::ImageName;
use domain::device::pass::STOP_GRACE;
use domain::device::spec::Container;
use hyper::Method;
use serde_json::{Value as Json, json};

use super::http::Call;
use super::{APP_LABEL, DEVICE_LABEL, HASH_LABEL, Podman, escape, failed};

/// Podman restarts a crashed container without a pause. After this many times the agent takes over, with pauses.
const RESTART_TRIES: u32 = 3;

const MAX_LOG_BYTES: u64 = 10 << 20;

/// The container from which the agent copies a file. No app can have this name.
const SCRATCH: &str = "homelab_download";

/// The names have an underscore, which the names of apps and volumes can't have. So no two of them collide.
fn network_name(app: &str) -> String {
    format!("homelab_{app}")
}

fn volume_name(app: &str, volume: &str) -> String {
    format!("homelab_{app}_{volume}")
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
    ) -> Result<(), String> {
        let what = format!("create container {name}");
        self.send(Call::post("containers/create").json(&self.settings(app, name, container)))
            .await
            .map_err(failed(&what))?;
        if !container.files.is_empty() {
            let archive = archive(container)
                .map_err(|error| format!("the files of container {name} are not valid: {error}"))?;
            let call = Call::new(
                Method::PUT,
                format!("containers/{name}/archive?path=/&copyUIDGID=false"),
            );
            self.send(call.body(archive)).await.map_err(failed(&what))?;
        }
        self.sync_storage().await
    }

    fn settings(&self, app: &str, name: &str, container: &Container) -> Json {
        let ports = container.ports.iter().map(|port| {
            json!({ "host_port": port.listen, "container_port": port.target, "protocol": port.protocol.as_str() })
        });
        let volumes = container
            .volumes
            .iter()
            .map(|(name, path)| json!({ "Name": volume_name(app, name), "Dest": path }));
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

fn archive(container: &Container) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, file) in &container.files {
        let content = file.source.bytes(&container.secrets).unwrap_or_default();
        let (mut header, (uid, gid)) = (tar::Header::new_gnu(), file.owner.ids());
        header.set_size(content.len() as u64);
        header.set_mode(file.mode.0);
        header.set_uid(uid.into());
        header.set_gid(gid.into());
        archive.append_data(
            &mut header,
            path.trim_start_matches('/'),
            content.as_slice(),
        )?;
    }
    archive.into_inner()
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
