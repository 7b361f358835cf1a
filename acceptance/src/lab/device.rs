//! A device in a lab: Debian's Podman in namespaces of its own, with a disk that survives a power cut. It has no
//! systemd, so Podman runs as root, and the scenario starts the agent.

use std::fs::{self, File};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::record::{Host, Record};
use super::{Incus, Lab, enter, lock, network, register_lab, teardown};
use crate::process::{self, run, spawn_logged, tool, wait_until};

/// The device's first process. It begins with an empty `/run`. Podman keeps its containers, and loses its networks.
const INIT: &str = r#"
for folder in containers homelab-device; do
    mkdir -p "$1/$folder" "/var/lib/$folder"
    mount --bind "$1/$folder" "/var/lib/$folder"
done
mount -t tmpfs tmpfs /dev/shm
mount -t tmpfs tmpfs /run
nft flush ruleset
for bridge in /sys/class/net/podman*; do [ ! -e "$bridge" ] || ip link delete "${bridge##*/}"; done
printf '[storage]\ndriver = "vfs"\nrunroot = "/run/containers"\ngraphroot = "/var/lib/containers/storage"\n' >/etc/containers/storage.conf
printf '[containers]\ndefault_ulimits = []\n[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\nruntime = "runc"\n' \
    >/etc/containers/containers.conf
touch "$1/booted"
while :; do sleep 1000; done
"#;

const START_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug)]
pub struct Device {
    place: Host,
    /// The process outside, and the first process inside.
    init: Option<(Child, u32)>,
    podman: Option<Child>,
}

impl Lab {
    /// Starts a lab without Incus, whose two hosts are for devices.
    pub fn up_for_devices(slug: &str) -> Result<Lab> {
        Incus::V7.check()?;
        let mut lab = Lab {
            record: Record::create(slug, &[Incus::V7; 2])?,
            members: Vec::new(),
            gateway: 0,
            guard: None,
        };
        lab.guard = Some(register_lab(&lab.record)?);
        let _alone = lock("network")?;
        network::create(&lab.record)?;
        lab.prepare_names()?;
        Ok(lab)
    }

    /// Boots the device on the host with this index.
    pub fn device(&self, index: usize) -> Result<Device> {
        let place = self
            .record
            .members
            .get(index)
            .context("the lab has no such host")?
            .clone();
        fs::create_dir_all(&place.directory)?;
        let mut device = Device {
            place,
            init: None,
            podman: None,
        };
        device.boot()?;
        Ok(device)
    }
}

impl Device {
    /// A folder that has the same path inside the device.
    pub fn folder(&self) -> &Path {
        &self.place.directory
    }

    pub fn address(&self) -> &str {
        &self.place.address
    }

    pub fn socket(&self) -> PathBuf {
        self.folder().join("podman.sock")
    }

    pub fn boot(&mut self) -> Result<()> {
        let booted = self.folder().join("booted");
        let _ = fs::remove_file(&booted);
        let mut command = enter::enter(&self.place, Incus::V7.rootfs());
        command
            .args([
                "unshare",
                "--pid",
                "--kill-child",
                "--mount-proc",
                "sh",
                "-ec",
                INIT,
                "sh",
            ])
            .arg(self.folder());
        let outside = spawn_logged(&mut command, self.log("out")?)?;
        wait_until("the device has booted", START_TIMEOUT, || {
            Ok(booted.exists())
        })
        .with_context(|| self.place.output_tail())?;
        let inside = process::all()
            .into_iter()
            .find(|pid| process::parent(*pid) == Some(outside.id()));
        self.init = Some((outside, inside.context("the device has no first process")?));
        self.start_podman()
    }

    pub fn cut_power(&mut self) -> Result<()> {
        teardown::power_off(&self.place)?;
        for mut child in self
            .podman
            .take()
            .into_iter()
            .chain(self.init.take().map(|(child, _)| child))
        {
            child.wait()?;
        }
        Ok(())
    }

    pub fn start_podman(&mut self) -> Result<()> {
        let mut command = self.command("podman")?;
        command.args([
            "system",
            "service",
            "--time=0",
            &format!("unix://{}", self.socket().display()),
        ]);
        self.podman = Some(spawn_logged(&mut command, self.log("out")?)?);
        let listens = wait_until("Podman listens", START_TIMEOUT, || {
            Ok(UnixStream::connect(self.socket()).is_ok())
        });
        listens.with_context(|| self.place.output_tail())
    }

    /// Kills the API of Podman. The containers keep running.
    pub fn stop_podman(&mut self) -> Result<()> {
        let mut podman = self.podman.take().context("Podman doesn't run")?;
        let service = Vec::from_iter(
            process::all()
                .into_iter()
                .filter(|pid| process::parent(*pid) == Some(podman.id())),
        );
        process::kill_and_wait(&service)?;
        Ok(podman.wait().map(drop)?)
    }

    /// Returns a command that runs inside the device.
    pub fn command(&self, program: &str) -> Result<Command> {
        let (_, init) = self.init.as_ref().context("the device is off")?;
        let mut command = tool(
            "nsenter",
            &[
                "--target",
                &init.to_string(),
                "--mount",
                "--net",
                "--pid",
                "--uts",
                program,
            ],
        );
        command
            .env_clear()
            .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
            .env("HOME", "/root")
            .env("PODMAN_IGNORE_CGROUPSV1_WARNING", "1");
        Ok(command)
    }

    pub fn shell(&self, line: &str) -> Result<String> {
        Ok(run(self.command("sh")?.args(["-ec", line]))?
            .trim()
            .to_owned())
    }

    /// Opens one of the device's logs for appending.
    pub fn log(&self, extension: &str) -> Result<File> {
        Ok(File::options()
            .create(true)
            .append(true)
            .open(self.folder().with_extension(extension))?)
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        if let Err(error) = self.cut_power() {
            eprintln!("{error:#}");
        }
    }
}
