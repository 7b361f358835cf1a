//! Runs the agent's program as the server of the status page, without an agent and without Incus.

use std::io::{self, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::fs::symlink;
use std::process::{Child, Stdio};
use std::thread;

use anyhow::{Context as _, Result};
use serde_json::Value;

use super::TIMEOUT;
use super::network::network_of;
use crate::http;
use crate::process::{in_network, tool, wait_until};
use crate::scenario::Context;
use crate::tofu::on_path;

/// The server, in a network namespace of its own. Dropping this kills it.
pub(crate) struct PageProcess {
    child: Child,
}

/// Connects to the server in this thread's network namespace, as Incus does for a visitor from the LAN.
pub(crate) fn connect() -> Result<TcpStream> {
    let mut stream = TcpStream::connect("127.0.0.1:9440")?;
    stream.set_nodelay(true)?;
    stream.write_all(b"PROXY TCP4 10.0.0.2 10.0.0.1 50000 9440\r\n")?;
    Ok(stream)
}

impl PageProcess {
    pub(crate) fn start(context: &Context) -> Result<PageProcess> {
        // The program serves the page if it is called by this name.
        let folder = tempfile::tempdir()?;
        symlink(
            context.programs.agent_program()?,
            folder.path().join("status-page"),
        )?;
        let unshare = on_path("unshare").context("unshare")?;
        let mut command = tool(&unshare.to_string_lossy(), &["--net", "status-page"]);
        let child = command
            .env("PATH", folder.path())
            .stdin(Stdio::piped())
            .spawn()?;
        let process = PageProcess { child };
        wait_until("the page's process listens", TIMEOUT, || {
            let name = std::fs::read_to_string(format!("/proc/{}/comm", process.pid()))?;
            let listens = || {
                crate::process::run(&mut tool("ip", &["link", "set", "lo", "up"]))?;
                connect()
            };
            Ok(name == "status-page\n" && process.inside(listens).is_ok())
        })?;
        Ok(process)
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Runs `work` in the server's network namespace.
    pub(crate) fn inside<T: Send>(&self, work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        in_network(&network_of(self.pid()), work)
    }

    /// Gives the server a status, as the agent does after a pass.
    pub(crate) fn feed(&self, status: &Value) -> Result<()> {
        let mut input = self.child.stdin.as_ref().context("a pipe")?;
        Ok(input.write_all(format!("{status}\n").as_bytes())?)
    }

    /// Waits until the page has `text` in its HTML, and returns the HTML.
    pub(crate) fn wait_for(&self, text: &str) -> Result<String> {
        let mut page = String::new();
        wait_until(&format!("the page has {text}"), TIMEOUT, || {
            page = String::from_utf8(http::ask(self.inside(connect)?, ("GET", "/"), &[], &[])?.1)?;
            Ok(page.contains(text))
        })?;
        Ok(page)
    }

    /// Forwards a new port of the caller's network to the server, like Incus's proxy device. Returns the address.
    pub(super) fn publish(&self) -> Result<String> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let (address, network) = (listener.local_addr()?.to_string(), network_of(self.pid()));
        thread::spawn(move || {
            for visitor in listener.incoming().flatten() {
                let Ok(server) = in_network(&network, connect) else {
                    return;
                };
                thread::spawn(move || forward(&visitor, &server));
            }
        });
        Ok(address)
    }
}

/// Copies both directions until one side closes. The other side reports any error.
fn forward(visitor: &TcpStream, server: &TcpStream) {
    thread::scope(|scope| {
        scope.spawn(|| {
            let _ = io::copy(&mut &*visitor, &mut &*server);
            let _ = server.shutdown(Shutdown::Both);
        });
        let _ = io::copy(&mut &*server, &mut &*visitor);
        let _ = visitor.shutdown(Shutdown::Both);
    });
}

impl Drop for PageProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
