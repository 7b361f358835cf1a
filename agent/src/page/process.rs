//! The process that serves the status page. It runs as a user who can't open the Incus socket, and has limits of its
//! own. It knows only what the agent writes to its standard input: one status in each line.

use core::time::Duration;
use std::os::fd::AsFd as _;
use std::process::Stdio;
use std::{fs, io};

use rustix::process::{Resource, Rlimit, setrlimit};
use status::Server;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};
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
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(super) fn spawn() -> io::Result<Child> {
    crate::netlink::up("lo")?;
    let mut command = Command::new("/proc/self/exe");
    command
        .arg0(STATUS_PAGE)
        .env_clear()
        .uid(NOBODY)
        .gid(NOBODY)
        .stdin(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
}

/// Serves the page until the standard input ends.
pub async fn serve_page() -> io::Result<()> {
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
    // If the container runs out of memory, the kernel ends this process, and not the agent.
    fs::write("/proc/self/oom_score_adj", "1000")?;
    let listener = TcpListener::bind(ADDRESS).await?;
    let input = pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?)?;
    let (server, mut lines) = (Server::default(), BufReader::new(input).lines());
    loop {
        tokio::select! {
            line = lines.next_line() => match line? {
                Some(line) => server.update(serde_json::from_str(&line)?),
                None => return Ok(()),
            },
            accepted = listener.accept() => match accepted {
                Ok((connection, _)) => server.serve(connection),
                Err(_) => sleep(ACCEPT_PAUSE).await,
            },
        }
    }
}
