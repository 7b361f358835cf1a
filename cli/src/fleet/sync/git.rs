//! The clone of a sync. It stores neither the URL nor its login.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use domain_automation::sync::Source;
use tokio::process::Command;

use crate::fleet::process::{self, Outcome};

const TIME_LIMIT: Duration = Duration::from_secs(2 * 60);

/// The local ref of the fetched commit.
const HEAD: &str = "refs/sync/head";

/// Gives git the login from the environment of that one command. `printf` is built into the shell, so no process has
/// the password as an argument.
const CREDENTIAL_HELPER: &str = r#"!f() { test "$1" != get || printf 'username=%s\npassword=%s\n' "$HOMELAB_GIT_USERNAME" "$HOMELAB_GIT_PASSWORD"; }; f"#;

/// Whose signatures count.
pub(super) enum Signers {
    /// Those that the user's git configuration and keyring accept.
    OfGit,
    /// Only those in this allowed signers file.
    SshKeys(PathBuf),
}

pub(super) struct Repository<'a> {
    folder: &'a Path,
    source: &'a Source,
    branch: Option<&'a str>,
    signers: Option<Signers>,
}

/// Checks that git is installed, and that it accepts the name of the branch.
pub(super) async fn check(branch: Option<&str>) -> Outcome {
    let mut command = process::command("git");
    command.args(["check-ref-format", "--allow-onelevel", &remote_ref(branch)]);
    match process::run("git", &mut command, TIME_LIMIT).await {
        Ok(output) if output.status.success() => Ok(()),
        Ok(_) => Err(format!(
            "--branch {:?} is not a valid name for a branch",
            branch.unwrap_or_default()
        )),
        Err(reason) => Err(format!("{reason}. Install git")),
    }
}

fn remote_ref(branch: Option<&str>) -> String {
    branch.map_or("HEAD".to_owned(), |branch| format!("refs/heads/{branch}"))
}

impl<'a> Repository<'a> {
    pub(super) fn new(
        folder: &'a Path,
        source: &'a Source,
        branch: Option<&'a str>,
        signers: Option<Signers>,
    ) -> Self {
        Self {
            folder,
            source,
            branch,
            signers,
        }
    }

    pub(super) fn work_tree(&self) -> PathBuf {
        self.folder.join("checkout")
    }

    /// Fetches the branch, also after a force push, and returns its newest commit.
    pub(super) async fn fetch(&self) -> Outcome<String> {
        self.prepare().await?;
        let mut git = self.git();
        // Give up early on an HTTP server that accepts the connection, and then doesn't answer.
        git.args(["-c", "http.lowSpeedLimit=1", "-c", "http.lowSpeedTime=30"]);
        if let Some(login) = &self.source.login {
            // The empty value turns off the user's own helpers, which could store the password.
            git.args(["-c", "credential.helper=", "-c"])
                .arg(format!(
                    "credential.{}.helper={CREDENTIAL_HELPER}",
                    login.origin
                ))
                .env("HOMELAB_GIT_USERNAME", &login.username)
                .env("HOMELAB_GIT_PASSWORD", &login.password);
        }
        let refspec = format!("+{}:{HEAD}", remote_ref(self.branch));
        self.run(
            git,
            &[
                "fetch",
                "--quiet",
                "--no-tags",
                "--no-recurse-submodules",
                "--",
                &self.source.url,
                &refspec,
            ],
        )
        .await?;
        self.run(
            self.git(),
            &["rev-parse", "--verify", &format!("{HEAD}^{{commit}}")],
        )
        .await
    }

    /// Checks the signature if that is required, and then makes the work tree equal to `commit`.
    pub(super) async fn check_out(&self, commit: &str) -> Outcome {
        if let Some(signers) = &self.signers {
            let mut git = self.git();
            if let Signers::SshKeys(file) = signers {
                let mut setting = OsString::from("gpg.ssh.allowedSignersFile=");
                setting.push(file);
                git.arg("-c").arg(setting);
                git.args([
                    "-c",
                    "gpg.openpgp.program=false",
                    "-c",
                    "gpg.x509.program=false",
                ]);
            }
            self.run(git, &["verify-commit", commit])
                .await
                .map_err(|reason| {
                    format!("the commit has no signature of an allowed key. {reason}")
                })?;
        }
        self.run(
            self.git(),
            &["checkout", "--quiet", "--force", "--detach", commit],
        )
        .await?;
        // Keep the installed providers, and any state: OpenTofu writes `errored.tfstate` if it can't reach its backend.
        self.run(
            self.git(),
            &["clean", "-ffdxq", "-e", ".terraform", "-e", "*.tfstate*"],
        )
        .await
        .map(drop)
    }

    /// Creates the clone if it is missing, and removes the locks that a killed git has left. No other git runs here.
    async fn prepare(&self) -> Outcome {
        let git_dir = self.folder.join("git");
        for lock in [
            "index.lock",
            "HEAD.lock",
            "config.lock",
            &format!("{HEAD}.lock"),
        ] {
            let _ = std::fs::remove_file(git_dir.join(lock));
        }
        std::fs::create_dir_all(self.work_tree())
            .map_err(|error| format!("can't create {}: {error}", self.work_tree().display()))?;
        self.run(self.git(), &["init", "--quiet", "--template="])
            .await
            .map(drop)
    }

    fn git(&self) -> Command {
        let mut git = process::command("git");
        git.env("GIT_DIR", self.folder.join("git"))
            .env("GIT_WORK_TREE", self.work_tree())
            // A collection in the background would outlive the sync's lock.
            .args(["-c", "gc.autoDetach=false"]);
        git
    }

    /// Runs the subcommand that `arguments` begin with, and returns what it has printed.
    async fn run(&self, mut git: Command, arguments: &[&str]) -> Outcome<String> {
        let name = format!("git {}", arguments[0]);
        // A fetch keeps the working directory, because the URL may be a relative path.
        if arguments[0] != "fetch" {
            git.current_dir(self.work_tree());
        }
        let output = process::run(&name, git.args(arguments), TIME_LIMIT).await?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
        }
        let printed = self.source.redact(&String::from_utf8_lossy(&output.stderr));
        Err(process::failure(&name, &output, &printed))
    }
}
