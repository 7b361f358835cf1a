//! A folder in which tests make and judge disk images with QEMU's own tools, and a web server for it.

use std::path::PathBuf;
use std::process::{Child, Stdio};

use anyhow::{Context as _, Result};
use tempfile::TempDir;

use super::image::BUSYBOX;
use super::{Incus, Lab};
use crate::process::{run, tool};

/// Dropping this stops the server and deletes the folder.
pub(crate) struct Disks {
    tree: PathBuf,
    folder: TempDir,
    server: Child,
}

impl Disks {
    /// The address of the folder in the operator's network namespace.
    pub(crate) const URL: &str = "http://127.0.0.1:8074";

    /// `lab` must run virtual machines.
    pub(crate) fn new(lab: &Lab) -> Result<Self> {
        let tree = Incus::Vms.rootfs().context("no root file system")?;
        let folder = tempfile::tempdir_in(tree.join("var/tmp"))?;
        let namespace = format!("--net=/run/netns/{}", lab.operator()?);
        let address = Self::URL.trim_start_matches("http://");
        let server = tool(
            "nsenter",
            &[&namespace, BUSYBOX, "httpd", "-f", "-p", address],
        )
        .current_dir(&folder)
        .stdin(Stdio::null())
        .spawn()
        .context("starting a web server")?;
        Ok(Self {
            tree,
            folder,
            server,
        })
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs a script in the folder. The lab's images are in `/guests`.
    pub(crate) fn sh(&self, script: &str) -> Result<String> {
        let folder = self.folder.path().strip_prefix(&self.tree)?.display();
        run(tool("chroot", &[]).arg(&self.tree).args([
            "sh",
            "-ec",
            &format!("cd /{folder}; {script}"),
        ]))
    }

    /// `algorithm` is `sha256` or `sha512`.
    pub(crate) fn checksum(&self, algorithm: &str, name: &str) -> Result<String> {
        let digits = self.sh(&format!("{algorithm}sum {name} | cut -d ' ' -f 1"))?;
        Ok(format!("{algorithm}:{}", digits.trim()))
    }

    /// Checks that the first member has stored a sound qcow2 file with the content of the disk `name`.
    pub(crate) fn expect_stored(&self, lab: &Lab, fingerprint: &str, name: &str) -> Result<()> {
        let images = lab.first().observer().socket().with_file_name("images");
        run(tool("cp", &[])
            .arg(images.join(format!("{fingerprint}.rootfs")))
            .arg(self.path("stored")))?;
        self.sh(&format!(
            "qemu-img check -f qcow2 stored; qemu-img compare stored {name}; rm stored"
        ))
        .map(drop)
    }
}

impl Drop for Disks {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}
