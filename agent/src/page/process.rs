//! The processes that face visitors: that of the status page, and the front of the console. Each runs as a user who can't
//! open the Incus socket, and has limits of its own. It knows only what the agent writes to its standard input.

use core::time::Duration;
use std::os::fd::AsFd as _;
use std::process::Stdio;
use std::{fs, io};

use rustix::process::{Resource, Rlimit, setrlimit};
use serde::de::DeserializeOwned;
use status::Server;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::net::unix::pipe;
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::time::sleep;

/// The name under which the agent's program serves the page.
pub const STATUS_PAGE: &str = "status-page";

/// The address in the agent's container that the member's port leads to.
pub(super) const ADDRESS: &str = "127.0.0.1:9440";

/// The user and group `nobody`.
const NOBODY: u32 = 65534;

const LIMITS: [(Resource, u64); 3] = [
    (Resource::Data, 32 << 20),
    (Resource::Nofile, 256),
    (Resource::Core, 0),
];

/// The pause after a failed accept, for example without a free file descriptor.
pub(crate) const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Returns the command that starts the agent's own program under another name.
pub(crate) fn command(name: &str) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0(name).stdin(Stdio::piped()).kill_on_drop(true);
    command
}

pub(crate) fn command_without_rights(name: &str) -> Command {
    let mut command = command(name);
    command.env_clear().uid(NOBODY).gid(NOBODY);
    command
}

/// If the container runs out of memory, the kernel ends the process with the highest score first. The agent has 0.
pub(crate) fn set_oom_score(score: u16) -> io::Result<()> {
    fs::write("/proc/self/oom_score_adj", score.to_string())
}

pub(crate) fn input() -> io::Result<Lines<BufReader<pipe::Receiver>>> {
    let input = pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?)?;
    Ok(BufReader::new(input).lines())
}

/// Serves the page until the standard input ends.
pub async fn serve_page() -> io::Result<()> {
    let server = Server::default();
    serve(
        ADDRESS,
        |status| server.update(status),
        |connection| server.serve(connection),
    )
    .await
}

/// Passes each line of the standard input to `update`, and each connection to `accept`, until the input ends.
pub(crate) async fn serve<T: DeserializeOwned>(
    address: &str,
    update: impl Fn(T),
    accept: impl Fn(TcpStream),
) -> io::Result<()> {
    for (resource, limit) in LIMITS {
        setrlimit(
            resource,
            Rlimit {
                current: Some(limit),
                maximum: Some(limit),
            },
        )?;
    }
    rustix::thread::set_no_new_privs(true)?;
    set_oom_score(1000)?;
    let (listener, mut lines) = (TcpListener::bind(address).await?, input()?);
    loop {
        tokio::select! {
            line = lines.next_line() => match line? {
                Some(line) => update(serde_json::from_str(&line)?),
                None => return Ok(()),
            },
            accepted = listener.accept() => match accepted {
                Ok((connection, _)) => accept(connection),
                Err(_) => sleep(ACCEPT_PAUSE).await,
            },
        }
    }
}
