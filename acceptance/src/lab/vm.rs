//! Emulated machines with their own kernel and one shared disk. The script `acceptance/vm` runs them.

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::Lab;
use super::network::ip;
use crate::observer::Observer;
use crate::process::{run, tool, wait_until};
use crate::tofu::repository;

/// An emulated machine needs minutes to boot.
const BOOT_TIMEOUT: Duration = Duration::from_secs(900);

/// The machines `m1` to `m3`. Dropping this removes them.
pub struct Machines {
    folder: PathBuf,
    /// Removes the machines when its input ends, which also happens if this process is killed.
    guard: Child,
}

impl Machines {
    /// Builds the image `stock` or `zfs` if necessary, and starts no machine.
    pub fn new(image: &str) -> Result<Machines> {
        run(&mut tool(
            &script().with_file_name("vm-image").to_string_lossy(),
            &[image],
        ))
        .context("building the image of the emulated machines")?;
        let folder = tempfile::Builder::new()
            .prefix("validate-vm-")
            .tempdir()?
            .keep();
        std::os::unix::fs::symlink(
            repository().join("target/vm").join(image),
            folder.join("image"),
        )?;
        let guard = Command::new(script())
            .arg(&folder)
            .arg("guard")
            .stdin(Stdio::piped())
            .process_group(0)
            .spawn()?;
        Ok(Machines { folder, guard })
    }

    /// Boots the machines with AppArmor from now on, as Debian does. That costs the emulator time.
    pub fn enable_apparmor(&self) -> Result<()> {
        Ok(std::fs::write(self.folder.join("apparmor"), "")?)
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub fn namespace(&self) -> String {
        self.folder()
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }

    /// Runs a command of the script, such as `cut 2`.
    pub fn control(&self, line: &str) -> Result<()> {
        run(self.command().args(line.split(' '))).map(drop)
    }

    pub fn wait_for_boot(&self, machine: u8) -> Result<()> {
        wait_until(&format!("m{machine} has booted"), BOOT_TIMEOUT, || {
            Ok(self.shell(machine, "true").is_ok())
        })
    }

    /// Connects the switch of the machines to the LAN of a lab.
    pub fn connect(&self, lab: &Lab) -> Result<()> {
        let (own, hub) = (self.namespace(), &lab.record.hub);
        ip(&[
            "-n", &own, "link", "add", "lab", "master", "br0", "up", "type", "veth", "peer",
            "name", "machines", "netns", hub,
        ])?;
        ip(&["-n", hub, "link", "set", "machines", "master", "hub", "up"])?;
        Ok(())
    }

    /// Lets a running machine pull from the lab's mirror.
    pub fn use_mirror(&self, machine: u8, lab: &Lab) -> Result<()> {
        let (hosts, authority) = (
            std::fs::read_to_string(lab.public("hosts"))?,
            lab.authority()?,
        );
        let script =
            format!("echo '{hosts}' >>/etc/hosts; echo '{authority}' >/etc/ssl/certs/lab.crt");
        self.shell(machine, &script).map(drop)
    }

    /// Connects a running machine to the LAN of a lab, also after its next boot. It then pulls from the lab's mirror.
    pub fn join_lan(&self, machine: u8, lab: &Lab, address: &str) -> Result<()> {
        self.connect(lab)?;
        self.use_mirror(machine, lab)?;
        // Rootless Podman needs a default route. Nothing answers at this gateway.
        let script = format!(
            "printf 'Address={address}/24\\nGateway=10.99.0.1\\n' >>/etc/systemd/network/50-m{machine}.network
             networkctl reload"
        );
        self.shell(machine, &script).map(drop)
    }

    /// Forms a cluster of m1 and m2, with the test images. m1 is the only voter, so the cluster survives m2.
    pub fn form_cluster(&self) -> Result<Observer> {
        self.shell(
            1,
            "incus config set core.https_address 10.98.0.1:8443 && incus cluster enable m1",
        )?;
        let observer = self.observer(1)?;
        super::give_images(&observer, self.folder())?;
        let token = self.shell(1, "incus cluster add m2 --quiet")?;
        let preseed = serde_json::json!({ "cluster": { "enabled": true, "server_address": "10.98.0.2:8443", "cluster_token": token.trim() } });
        self.shell(2, &format!("echo '{preseed}' | incus admin init --preseed"))?;
        Ok(observer)
    }

    /// Runs a shell command as root, and returns its output.
    pub fn shell(&self, machine: u8, line: &str) -> Result<String> {
        run(self
            .command()
            .args(["ssh", &machine.to_string(), line])
            .stdin(Stdio::null()))
    }

    /// Makes a machine's Incus socket available on this host, until the machine or the lab ends.
    pub fn observer(&self, machine: u8) -> Result<Observer> {
        let socket = self.folder().join(format!("m{machine}.socket"));
        let forward = format!("{}:/var/lib/incus/unix.socket", socket.display());
        let mut ssh = self
            .command()
            .args(["ssh", &machine.to_string(), "-N", "-L", &forward])
            .stdin(Stdio::null())
            .spawn()?;
        std::thread::spawn(move || ssh.wait());
        wait_until("the socket is forwarded", BOOT_TIMEOUT, || {
            Ok(socket.exists())
        })?;
        Ok(Observer::new(&socket))
    }

    fn command(&self) -> Command {
        tool(
            &script().to_string_lossy(),
            &[&self.folder().to_string_lossy()],
        )
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        // This closes the input first.
        let _ = self.guard.wait();
    }
}

fn script() -> PathBuf {
    repository().join("acceptance/vm")
}
