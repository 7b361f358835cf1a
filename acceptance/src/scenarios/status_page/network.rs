//! Gives a scenario a network of its own, and starts servers in it. Threads and processes inherit the network of the
//! thread that starts them.

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use anyhow::{Result, bail};
use tempfile::TempDir;

use super::TIMEOUT;
use crate::http::{self, Head};
use crate::process::{self, in_network, spawn_logged, tool, wait_until};

/// Runs `work` in a new network namespace that has only a loopback device.
pub(super) fn isolated(work: impl FnOnce() -> Result<()> + Send) -> Result<()> {
    let holder = Daemon::start(
        tool(
            "unshare",
            &[
                "--net",
                "sh",
                "-ec",
                "ip link set lo up; echo up; exec sleep 1d",
            ],
        ),
        tempfile::tempdir()?,
    )?;
    wait_until("the network is up", TIMEOUT, || Ok(holder.log()? == "up\n"))?;
    let pids = process::with_descendants(&[holder.child.id()]);
    in_network(&network_of(pids[pids.len() - 1]), work)
}

pub(super) fn network_of(pid: u32) -> PathBuf {
    PathBuf::from(format!("/proc/{pid}/ns/net"))
}

/// Sends one request to an address such as `127.0.0.1:9090`.
pub(super) fn ask(
    address: &str,
    request: (&str, &str),
    content_type: &str,
    body: &str,
) -> Result<(Head, String)> {
    let connection = TcpStream::connect_timeout(&address.parse()?, TIMEOUT)?;
    connection.set_read_timeout(Some(TIMEOUT))?;
    let headers = [("Host", address), ("Content-Type", content_type)];
    let (head, body) = http::ask(connection, request, &headers, body.as_bytes())?;
    Ok((head, String::from_utf8(body)?))
}

/// A program with a temporary folder. It ends with all its children when this is dropped, or when its thread ends.
pub(super) struct Daemon {
    child: Child,
    folder: TempDir,
}

impl Daemon {
    /// Takes only the program and the arguments of `command`. The program gets `folder` as its home.
    pub(super) fn start(command: Command, folder: TempDir) -> Result<Daemon> {
        let mut wrapped = tool(
            "setpriv",
            &[
                "--pdeathsig",
                "KILL",
                "unshare",
                "--pid",
                "--kill-child",
                "--mount-proc",
            ],
        );
        wrapped
            .arg(command.get_program())
            .args(command.get_args())
            .current_dir(&folder);
        wrapped
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default());
        wrapped
            .env("HOME", folder.path())
            .env("TMPDIR", folder.path());
        let child = spawn_logged(&mut wrapped, File::create(log_file(folder.path()))?)?;
        Ok(Daemon { child, folder })
    }

    /// Waits until a `GET` of `path` succeeds.
    pub(super) fn wait_until_ready(&mut self, address: &str, path: &str) -> Result<()> {
        wait_until(&format!("{address} is ready"), TIMEOUT, || {
            if let Some(status) = self.child.try_wait()? {
                bail!("the server has exited ({status}): {}", self.log()?);
            }
            Ok(ask(address, ("GET", path), "text/plain", "")
                .is_ok_and(|(head, _)| head.status() == 200))
        })
    }

    fn log(&self) -> Result<String> {
        Ok(fs::read_to_string(log_file(self.folder.path()))?)
    }
}

fn log_file(folder: &Path) -> PathBuf {
    folder.join("output.log")
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if let Err(error) = process::kill_and_wait(&process::with_descendants(&[self.child.id()])) {
            eprintln!("{error:#}");
        }
        let _ = self.child.wait();
    }
}
