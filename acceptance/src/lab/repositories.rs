//! Runs servers for restic's `rest:` and `sftp:` repositories on a lab's LAN.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use super::mirror::Server;
use super::registry::ADDRESS;
use super::{Lab, enter};
use crate::process::{run, tool};

/// Runs Dropbear with the folder `$1` as the home of root. Only this process sees the mount.
const SSH_SERVER: &str = r#"mount --bind "$1" /root; exec /usr/sbin/dropbear -F -E -s -r /root/host -P /root/pid -p "$2:22""#;

/// A running server. Dropping this kills it.
pub struct Repository {
    _server: Server,
    pub url: String,
    secrets: Value,
}

impl Repository {
    pub const PASSWORD: &str = "password-of-the-repository";

    /// Returns the attributes of an app or a stack with daily backups here. `more` goes into `backup`.
    pub fn hcl(&self, more: &str) -> String {
        let Repository { url, secrets, .. } = self;
        format!(
            r#"backup = {{
    repository = "{url}"
    every      = "24h"
    image      = {{ reference = "docker.io/restic/restic:0.18.0" }}
    {more}
  }}
  backup_secrets_wo         = {secrets}
  backup_secrets_wo_version = 1
"#
        )
    }
}

/// How `ssh` logs in to the server of [`Lab::ssh_server`].
pub struct SshClient {
    pub url: String,
    pub options: String,
}

impl Lab {
    /// Starts an SSH server whose shells have these variables.
    pub fn ssh_server(&self, environment: &[(&str, String)]) -> Result<(Repository, SshClient)> {
        let (server, home) = (self.sftp_server()?, self.public("sftp"));
        let exports = environment.iter();
        let exports = exports.map(|(name, value)| format!("export {name}='{value}'\n"));
        fs::write(home.join(".bashrc"), String::from_iter(exports))?;
        let known_hosts = server.secrets["/root/.ssh/known_hosts"].as_str();
        fs::write(home.join("known_hosts"), known_hosts.unwrap_or_default())?;
        let home = home.display();
        let client = SshClient {
            url: format!("ssh://root@{ADDRESS}"),
            options: format!("-F none -i {home}/user -o UserKnownHostsFile={home}/known_hosts"),
        };
        Ok((server, client))
    }

    pub fn rest_server(&self) -> Result<Repository> {
        self.rest_server_in(&self.public("rest"))
    }

    /// Keeps the backups in `folder`, which may outlast the lab.
    pub fn rest_server_in(&self, folder: &Path) -> Result<Repository> {
        let address = format!("{ADDRESS}:8000");
        let arguments = [
            "--no-auth",
            "--listen",
            &address,
            "--path",
            &folder.to_string_lossy(),
        ];
        Ok(Repository {
            _server: self.serve("restic-rest-server", &arguments, &[], 8000)?,
            url: format!("rest:http://{address}/backups"),
            secrets: json!({ "RESTIC_PASSWORD": Repository::PASSWORD }),
        })
    }

    pub fn sftp_server(&self) -> Result<Repository> {
        let home = self.public("sftp");
        fs::create_dir_all(home.join(".ssh"))?;
        run(tool("ssh-keygen", &["-q", "-t", "ed25519", "-N", "", "-f"]).arg(home.join("user")))?;
        fs::copy(home.join("user.pub"), home.join(".ssh/authorized_keys"))?;
        let printed = run(tool("dropbearkey", &["-t", "ed25519", "-f"]).arg(home.join("host")))?;
        let host_key = printed
            .lines()
            .find(|line| line.starts_with("ssh-"))
            .context("dropbearkey has printed no key")?;
        let mut command = enter::enter(self.helpers_place()?, None);
        command
            .args(["sh", "-ec", SSH_SERVER, "sh"])
            .arg(&home)
            .arg(ADDRESS);
        Ok(Repository {
            _server: self.serve_by("dropbear", &mut command, 22)?,
            url: format!("sftp:root@{ADDRESS}:backups"),
            secrets: json!({
                "RESTIC_PASSWORD": Repository::PASSWORD,
                "/root/.ssh/id_ed25519": fs::read_to_string(home.join("user"))?,
                "/root/.ssh/known_hosts": format!("{ADDRESS} {host_key}\n"),
            }),
        })
    }
}
