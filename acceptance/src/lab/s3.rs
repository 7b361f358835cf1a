//! Runs SeaweedFS as an S3 server on a lab's LAN, and restic and curl as its clients. The server's data is in a folder of the
//! caller, so a later lab can serve the same backups.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use super::mirror::{Server, images};
use super::registry::ADDRESS;
use super::{Lab, enter};
use crate::process::{Missing, run, run_with_input, tool, wait_until};
use crate::tofu::repository;

const PORT: u16 = 8333;

/// A script that runs SeaweedFS with a private `/tmp`, because every server would put the same sockets there. The
/// program and its folder may be below `/tmp`, so the script opens the first, and mounts the second on `/mnt`.
const ENTER: &str = r#"
exec 3<"$1"
mount --bind "$2" /mnt
mount -t tmpfs tmpfs /tmp
cd /mnt
shift 2
exec /proc/self/fd/3 "$@"
"#;

/// The running server. Dropping this kills it, and keeps its data.
#[derive(Debug)]
pub struct S3 {
    _server: Server,
    /// The server's network namespace.
    namespace: String,
}

fn weed() -> PathBuf {
    repository().join("target/tools/bin/weed")
}

impl S3 {
    pub const KEY_ID: &str = "lab";
    pub const SECRET_KEY: &str = "key-of-the-lab";

    /// Fails with [`Missing`] if SeaweedFS is not installed.
    pub fn check() -> Result<()> {
        if weed().exists() {
            return Ok(());
        }
        let missing = format!(
            "{} (acceptance/prerequisites installs it with micromamba)",
            weed().display()
        );
        Err(Missing(missing).into())
    }

    /// Returns the repository as restic names it. `restic init` creates its bucket.
    pub fn repository() -> String {
        format!("s3:{}/backups", S3::endpoint())
    }

    pub fn endpoint() -> String {
        format!("http://{ADDRESS}:{PORT}")
    }

    /// Sends a signed request without a body for a bucket or an object, and returns the body of the answer.
    pub fn request(&self, method: &str, path: &str) -> Result<String> {
        self.send(&["--request", method], path)
    }

    /// Stores a file as an object.
    pub fn upload(&self, path: &str, file: &Path) -> Result<()> {
        self.send(&["--upload-file", &file.to_string_lossy()], path)
            .map(drop)
    }

    fn send(&self, options: &[&str], path: &str) -> Result<String> {
        let mut curl = self.beside(&["curl", "--silent", "--show-error", "--fail"]);
        curl.args(["--max-time", "60", "--config", "-"])
            .args(options)
            .args(["--aws-sigv4", "aws:amz:us-east-1:s3"])
            .args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
            .arg(format!("{}/{path}", S3::endpoint()));
        let login = format!("user = \"{}:{}\"", S3::KEY_ID, S3::SECRET_KEY);
        run_with_input(&mut curl, &login)
    }

    /// Runs restic beside the server, outside of Incus, and returns what it prints.
    pub fn restic(&self, password: &str, arguments: &[&str]) -> Result<String> {
        // restic retries most failures for a quarter of an hour.
        let mut command = self.beside(&["timeout", "120"]);
        run(command
            .arg(images().join("bin/restic"))
            .args(["--no-cache", "--no-lock", "--repo", &S3::repository()])
            .args(arguments)
            .env("RESTIC_PASSWORD", password)
            .env("AWS_ACCESS_KEY_ID", S3::KEY_ID)
            .env("AWS_SECRET_ACCESS_KEY", S3::SECRET_KEY))
    }

    /// Whether the server has a volume server. Without one it answers, but can't read or write an object.
    fn is_ready(&self) -> bool {
        let mut status = self.beside(&[
            "busybox",
            "wget",
            "-q",
            "-O",
            "-",
            "http://127.0.0.1:9333/dir/status",
        ]);
        run(&mut status).is_ok_and(|status| status.contains("127.0.0.1:8080"))
    }

    fn beside(&self, words: &[&str]) -> Command {
        let mut command = tool(
            "nsenter",
            &[&format!("--net=/run/netns/{}", self.namespace)],
        );
        let path = std::env::var_os("PATH").unwrap_or_default();
        command.args(words).env_clear().env("PATH", path);
        command
    }
}

impl Lab {
    /// Starts the server with the data in `folder`, in the namespace of the lab's helper servers. Enables NAT,
    /// so that workloads reach it.
    pub fn s3(&self, folder: &Path) -> Result<S3> {
        S3::check()?;
        self.enable_nat()?;
        let identity = json!({
            "name": "lab",
            "credentials": [{ "accessKey": S3::KEY_ID, "secretKey": S3::SECRET_KEY }],
            "actions": ["Admin", "Read", "Write", "List"],
        });
        fs::create_dir_all(folder)?;
        fs::write(
            folder.join("s3.json"),
            json!({ "identities": [identity] }).to_string(),
        )?;
        let place = self.helpers_place()?;
        let mut command = enter::enter(place, None);
        command
            .args(["sh", "-ec", ENTER, "sh"])
            .args([&weed(), folder])
            .args(["server", "-dir=/mnt", "-ip=127.0.0.1", "-ip.bind=127.0.0.1"])
            .args([
                "-master.telemetry=false",
                "-master.volumeSizeLimitMB=256",
                "-volume.max=64",
            ])
            .args(["-s3", "-s3.config=/mnt/s3.json"])
            .args([format!("-s3.ip.bind={ADDRESS}"), format!("-s3.port={PORT}")]);
        let s3 = S3 {
            _server: self.serve_by("weed", &mut command, PORT)?,
            namespace: place.namespace.clone(),
        };
        wait_until("SeaweedFS is ready", Duration::from_secs(60), || {
            Ok(s3.is_ready())
        })?;
        Ok(s3)
    }
}
