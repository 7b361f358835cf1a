//! Runs Debian's OCI registry for a lab, and pushes test images to it. The registry is installed in the root file
//! system of Incus 7.0, not on the host. A `registries.conf` entry there lets Incus pull from it over plain HTTP.

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::enter;
use super::oci::{self, Blob, INDEX, Image, Kind, MANIFEST};
use super::record::Host;
use super::{Incus, Lab};
use crate::http::{self, Head};
use crate::process::{self, Missing, spawn_logged, wait_until};

/// The registry's IP address in every lab. Keep it equal to the address in `acceptance/rootfs-7.0`.
pub(super) const ADDRESS: &str = "10.99.0.254";

const PORT: u16 = 5000;

const PROGRAM: &str = "/usr/bin/docker-registry";

/// The read timeout, which is generous for an image of two megabytes.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// A registry on a lab's network. Dropping this stops it. Pushed images are deleted with the lab.
#[derive(Debug)]
pub struct Registry {
    place: Host,
    tree: PathBuf,
    daemon: Option<Child>,
    login: Option<Login>,
}

/// A login that a registry can require.
#[derive(Clone, Copy, Debug)]
pub struct Login {
    pub username: &'static str,
    pub password: &'static str,
    /// The bcrypt hash of the password, from `htpasswd -B`.
    pub hash: &'static str,
}

impl Lab {
    /// Starts an empty registry. A lab can run only one.
    pub fn registry(&self) -> Result<Registry> {
        let place = self.record.registry.clone();
        let mut registry = Registry {
            place: place.context("this lab has no namespace for a registry")?,
            tree: Registry::tree()?,
            daemon: None,
            login: None,
        };
        registry.start()?;
        Ok(registry)
    }
}

impl Registry {
    /// Fails with [`Missing`] if the registry program is not installed.
    pub fn check() -> Result<()> {
        Registry::tree().map(drop)
    }

    fn tree() -> Result<PathBuf> {
        let tree = Incus::V7
            .rootfs()
            .context("Incus 7.0 has no file system of its own")?;
        let program = tree.join(PROGRAM.trim_start_matches('/'));
        if program.exists() {
            return Ok(tree);
        }
        let missing = format!("{} (acceptance/rootfs-7.0 makes it)", program.display());
        Err(Missing(missing).into())
    }

    /// Returns the registry's URL, for the `server` field of an image source.
    pub fn server(&self) -> String {
        format!("http://{ADDRESS}:{PORT}")
    }

    /// Returns `address:port`.
    pub fn host(&self) -> String {
        format!("{ADDRESS}:{PORT}")
    }

    /// Starts the registry and waits until it responds. Pushed images survive a [`Registry::stop`].
    pub fn start(&mut self) -> Result<()> {
        self.daemon = Some(self.launch().context("launching the registry")?);
        let waited = self.wait_ready();
        waited.with_context(|| format!("waiting for the registry: {}", self.place.output_tail()))
    }

    /// Restarts the registry so that it requires this login.
    pub fn require(&mut self, login: Login) -> Result<()> {
        self.stop()?;
        self.login = Some(login);
        self.start()
    }

    fn launch(&self) -> Result<Child> {
        let folder = &self.place.directory;
        fs::create_dir_all(folder)?;
        let mut config = json!({
            "version": 0.1,
            "log": { "level": "warn", "accesslog": { "disabled": true } },
            "storage": { "filesystem": { "rootdirectory": folder.join("pushed") } },
            "http": { "addr": format!("{ADDRESS}:{PORT}"), "relativeurls": true },
        });
        if let Some(Login { username, hash, .. }) = self.login {
            let path = folder.join("htpasswd");
            fs::write(&path, format!("{username}:{hash}\n"))?;
            config["auth"] = json!({ "htpasswd": { "realm": "lab", "path": path } });
        }
        // The registry expects YAML, and JSON is valid YAML.
        let file = folder.join("config.yml");
        fs::write(&file, config.to_string())?;
        let output = folder.with_extension("out");
        let output = File::options().create(true).append(true).open(output)?;
        let mut command = enter::enter(&self.place, Some(self.tree.clone()));
        command.args([Path::new(PROGRAM), Path::new("serve"), &file]);
        Ok(spawn_logged(&mut command, output)?)
    }

    fn wait_ready(&mut self) -> Result<()> {
        wait_until("the registry responds", Duration::from_secs(20), || {
            let ended = self.daemon.as_mut().map(Child::try_wait).transpose()?;
            if let Some(status) = ended.flatten() {
                bail!("the registry has exited ({status})");
            }
            Ok(self.ask(("GET", "/v2/"), &[], &[], 200).is_ok())
        })
    }

    /// Kills the registry, so that its port refuses connections.
    pub fn stop(&mut self) -> Result<()> {
        if let Some(mut daemon) = self.daemon.take() {
            process::kill_and_wait(&[daemon.id()]).context("ending the registry")?;
            daemon.wait().context("reaping the registry")?;
        }
        Ok(())
    }

    /// Pushes an image under `tag`, and returns the image's digest. A workload of this image prints `line`, and answers
    /// requests with `version`, such as `v1`.
    pub fn push(&self, repository: &str, tag: &str, version: &str, line: &str) -> Result<String> {
        let image = self.upload(repository, Kind::App, version, line)?;
        self.put_manifest(repository, tag, MANIFEST, &image.manifest)
    }

    /// Pushes an image under the tag `version`, and returns its digest. The image's workload prints `version`.
    pub fn push_kind(&self, repository: &str, kind: Kind, version: &str) -> Result<String> {
        self.push_as(repository, version, kind, version)
    }

    /// Like [`Registry::push_kind`], under another tag.
    pub fn push_as(
        &self,
        repository: &str,
        tag: &str,
        kind: Kind,
        version: &str,
    ) -> Result<String> {
        let image = self.upload(repository, kind, version, version)?;
        self.put_manifest(repository, tag, MANIFEST, &image.manifest)
    }

    /// Like [`Registry::push`], but wraps the image in a multi-architecture index. Returns the digest of the index.
    pub fn push_list(
        &self,
        repository: &str,
        tag: &str,
        version: &str,
        line: &str,
    ) -> Result<String> {
        let own = self.upload(repository, Kind::App, version, line)?;
        let other = self.upload(repository, Kind::App, &format!("{version}-other"), line)?;
        for image in [&own, &other] {
            self.put_manifest(
                repository,
                &image.manifest.digest,
                MANIFEST,
                &image.manifest,
            )?;
        }
        self.put_manifest(repository, tag, INDEX, &oci::list(&own, &other)?)
    }

    /// Pushes an OCI archive with skopeo, and returns the reference with its digest. The archive must be in the lab's folder.
    pub fn push_archive(&self, archive: &Path, repository: &str, tag: &str) -> Result<String> {
        let name = format!("{}/{repository}:{tag}", self.host());
        let mut skopeo = enter::enter(&self.place, Some(self.tree.clone()));
        process::run(skopeo.args([
            "skopeo",
            "copy",
            &format!("oci-archive:{}", archive.display()),
            &format!("docker://{name}"),
        ]))?;
        Ok(format!("http://{name}@{}", self.digest(repository, tag)?))
    }

    /// Builds an image and pushes its layer and configuration.
    fn upload(&self, repository: &str, kind: Kind, version: &str, line: &str) -> Result<Image> {
        let pushing = || format!("pushing {version} to {repository}");
        let folder = self.place.directory.join("images");
        let image = Image::build(&folder, kind, version, line).with_context(pushing)?;
        let uploads = format!("/v2/{repository}/blobs/uploads/");
        for part in &image.parts {
            let (begun, _) = self.ask(("POST", &uploads), &[], &[], 202)?;
            let location = begun.header("location").with_context(pushing)?;
            let separator = if location.contains('?') { '&' } else { '?' };
            let whole = format!("{location}{separator}digest={}", part.digest);
            let bytes = ("Content-Type", "application/octet-stream");
            self.ask(("PUT", &whole), &[bytes], &part.content, 201)?;
        }
        Ok(image)
    }

    /// Pushes a manifest under a tag or a digest. Returns its digest.
    fn put_manifest(
        &self,
        repository: &str,
        name: &str,
        kind: &str,
        manifest: &Blob,
    ) -> Result<String> {
        let path = format!("/v2/{repository}/manifests/{name}");
        self.ask(
            ("PUT", &path),
            &[("Content-Type", kind)],
            &manifest.content,
            201,
        )?;
        Ok(manifest.digest.clone())
    }

    /// Resolves a tag or digest to its current digest with a HEAD request.
    pub fn digest(&self, repository: &str, reference: &str) -> Result<String> {
        let (head, _) = self.manifest_by("HEAD", repository, reference)?;
        let digest = head.header("docker-content-digest");
        let digest = digest.with_context(|| format!("the digest of {repository}:{reference}"))?;
        Ok(digest.to_owned())
    }

    /// Returns the current manifest of a tag or digest.
    pub fn manifest(&self, repository: &str, reference: &str) -> Result<Value> {
        let (_, content) = self.manifest_by("GET", repository, reference)?;
        serde_json::from_slice(&content)
            .with_context(|| format!("parsing the manifest of {repository}:{reference}"))
    }

    fn manifest_by(&self, method: &str, repository: &str, by: &str) -> Result<(Head, Vec<u8>)> {
        let path = format!("/v2/{repository}/manifests/{by}");
        self.ask((method, &path), &[("Accept", MANIFEST)], &[], 200)
    }

    /// Sends a request from the registry's own namespace, and checks the status.
    fn ask(
        &self,
        (method, path): (&str, &str),
        headers: &[(&str, &str)],
        body: &[u8],
        expected: u16,
    ) -> Result<(Head, Vec<u8>)> {
        let network = Path::new("/run/netns").join(&self.place.namespace);
        let basic = self.login.map(|login| {
            let both = format!("{}:{}", login.username, login.password);
            format!("Basic {}", STANDARD.encode(both))
        });
        let mut headers = headers.to_vec();
        headers.extend(basic.as_deref().map(|basic| ("Authorization", basic)));
        let asked = process::in_network(&network, || {
            let stream = TcpStream::connect((ADDRESS, PORT))?;
            stream.set_read_timeout(Some(READ_TIMEOUT))?;
            Ok(http::ask(stream, (method, path), &headers, body)?)
        });
        let (head, content) = asked.with_context(|| format!("{method} {path} at the registry"))?;
        ensure!(
            head.status() == expected,
            "{method} {path} at the registry: status {}, {}",
            head.status(),
            String::from_utf8_lossy(&content)
        );
        Ok((head, content))
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        if let Err(error) = self.stop() {
            eprintln!("{error:#}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tofu::repository;

    #[test]
    fn the_rootfs_script_has_the_same_registry_address() {
        let recipe = fs::read_to_string(repository().join("acceptance/rootfs-7.0"));
        let line = format!("\nregistry={ADDRESS}:{PORT}\n");
        assert!(recipe.expect("the recipe").contains(&line), "{line}");
    }
}
