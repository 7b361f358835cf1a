//! Serves real programs over HTTPS under the names of their official images, such as `postgres:17`. A hosts file and a
//! lab CA redirect the public registries to this mirror, so examples run unchanged and no request leaves the lab.

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::json;

use super::record::Host;
use super::registry::ADDRESS;
use super::{Lab, enter};
use crate::process::{self, Missing, spawn_logged, wait_until};
use crate::tofu::repository;

pub(super) const NTFY_HOST: &str = "ntfy.lab.test";

/// The host names that members with Incus 7.0 resolve to the helper servers.
const NAMES: [&str; 4] = ["docker.io", "registry-1.docker.io", "ghcr.io", NTFY_HOST];

/// The lab's OCI registry, which imitates official images such as `postgres:17`. Dropping this stops the registry.
#[derive(Debug)]
pub struct Mirror {
    _server: Server,
}

impl Mirror {
    /// Fails with [`Missing`] if the images are not built.
    pub fn check() -> Result<()> {
        let images = images();
        if images.join("sum").exists() {
            return Ok(());
        }
        let missing = format!("{} (acceptance/images/build makes it)", images.display());
        Err(Missing(missing).into())
    }

    /// Builds the large images of a folder of `acceptance/images`, unless they are up to date.
    pub fn add(folder: &str) -> Result<()> {
        let build = repository().join("acceptance/images/build");
        process::run(Command::new(build).arg(folder)).map(drop)
    }
}

pub(crate) fn images() -> PathBuf {
    repository().join("target/images")
}

impl Lab {
    /// Starts the registry that imitates official images. Only members with Incus 7.0 can pull from it.
    pub fn mirror(&self) -> Result<Mirror> {
        Mirror::check()?;
        let config = json!({
            "version": 0.1,
            "log": { "level": "error", "accesslog": { "disabled": true } },
            "storage": {
                "filesystem": { "rootdirectory": images().join("registry") },
                // The registry is read-only, because all labs share its storage folder.
                "maintenance": { "readonly": { "enabled": true }, "uploadpurging": { "enabled": false } },
            },
            "http": {
                "addr": format!("{ADDRESS}:443"),
                "tls": { "certificate": self.public("server.crt"), "key": self.public("server.key") },
            },
        });
        let file = self.public("registry.yml");
        fs::write(&file, config.to_string())?;
        let arguments = ["serve", &file.to_string_lossy()];
        let server = self.serve("docker-registry", &arguments, &[], 443)?;
        Ok(Mirror { _server: server })
    }

    /// Returns the path of a script that runs a command on the lab's network, where the command can reach the first
    /// member's Incus and the [`Mirror`]. Without arguments, the script starts a shell.
    pub fn enter_script(&self) -> PathBuf {
        self.directory().join("enter")
    }

    /// Returns the path of `name` in the lab's folder `public`, which holds the mirror's hosts file and certificates.
    pub(super) fn public(&self, name: &str) -> PathBuf {
        self.directory().join("public").join(name)
    }

    /// Writes the hosts file, the certificates and the [`Lab::enter_script`] script. Members read the hosts file and
    /// the certificates when they start.
    pub(super) fn prepare_names(&self) -> Result<()> {
        fs::create_dir_all(self.public(""))?;
        let hosts = format!("127.0.0.1 localhost\n{ADDRESS} {}\n", NAMES.join(" "));
        fs::write(self.public("hosts"), hosts)?;

        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let name = &mut authority.distinguished_name;
        name.push(DnType::CommonName, self.id());
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
        let key = KeyPair::generate()?;
        let mut names = NAMES.map(str::to_owned).to_vec();
        names.push(ADDRESS.to_owned());
        let certificate = CertificateParams::new(names)?.signed_by(&key, &authority)?;
        fs::write(self.public("ca.crt"), authority.pem())?;
        fs::write(self.public("server.crt"), certificate.pem())?;
        fs::write(self.public("server.key"), key.serialize_pem())?;

        let script = format!(
            r#"export INCUS_DIR='{incus}' SSL_CERT_FILE='{authority}'
exec unshare --mount sh -ec 'mount --bind "$0" /etc/hosts; exec nsenter "$@"' '{hosts}' --net=/run/netns/{lan} "$@"
"#,
            incus = self.record.members[0].directory.display(),
            authority = self.public("ca.crt").display(),
            hosts = self.public("hosts").display(),
            lan = self.operator()?,
        );
        Ok(fs::write(self.enter_script(), script)?)
    }

    /// Starts a program of `target/images/bin` in the registry's namespace, and waits until it listens on `port`.
    pub(super) fn serve(
        &self,
        program: &str,
        arguments: &[&str],
        environment: &[(&str, &str)],
        port: u16,
    ) -> Result<Server> {
        let mut command = enter::enter(self.helpers_place()?, None);
        command
            .arg(images().join("bin").join(program))
            .args(arguments)
            .envs(environment.iter().copied());
        self.serve_by(program, &mut command, port)
    }

    /// Starts a DNS server at the registry's address, which it gives for `name`.
    pub fn name_server(&self, name: &str) -> Result<Server> {
        let mut command = enter::enter(self.helpers_place()?, None);
        command.args([
            "dnsmasq",
            "--no-daemon",
            "--conf-file=/dev/null",
            "--no-resolv",
            "--no-hosts",
            &format!("--host-record={name},{ADDRESS}"),
            &format!("--local=/{name}/"),
        ]);
        self.serve_by("dnsmasq", &mut command, 53)
    }

    pub(super) fn helpers_place(&self) -> Result<&Host> {
        let place = self.record.registry.as_ref();
        place.context("this lab has no namespace for helper servers")
    }

    /// Like [`Lab::serve`], with a command that enters the namespace by itself.
    pub(super) fn serve_by(
        &self,
        program: &str,
        command: &mut Command,
        port: u16,
    ) -> Result<Server> {
        let place = self.helpers_place()?;
        let log = self.public(&format!("{program}.out"));
        let mut server = Server(spawn_logged(command, File::create(&log)?)?);
        let listens = format!("{program} listens");
        wait_until(&listens, Duration::from_secs(60), || {
            if let Some(status) = server.0.try_wait()? {
                bail!(
                    "{program} has exited ({status}): {}",
                    fs::read_to_string(&log)?
                );
            }
            Ok(connect(place, port).is_ok())
        })?;
        Ok(server)
    }
}

fn connect(place: &Host, port: u16) -> Result<TcpStream> {
    let network = Path::new("/run/netns").join(&place.namespace);
    process::in_network(&network, || Ok(TcpStream::connect((ADDRESS, port))?))
}

/// A helper process of the lab. Dropping this kills it.
#[derive(Debug)]
pub struct Server(pub(super) Child);

impl Drop for Server {
    fn drop(&mut self) {
        // The lab's teardown may have killed the process already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
