//! The processes of the console. None of its work runs in the agent's own process, whose single thread renews the network
//! leases.
//!
//! ```text
//! agent ── hosts ──> front   as the user `nobody`: TLS and HTTP
//!   │                  │ one call on each connection
//!   └──── Feed ────> gate    checks keys and roles, writes the audit trail, renders pages, follows logs
//!                      │
//!                    worker  one command of `homelabctl` for each action
//! ```

mod gate;
mod keys;
mod log;
mod lookups;
mod reply;
mod worker;

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use domain_fleet::store::access::Access;
use domain_spec::agent::console::ConsoleSettings;
use serde::{Deserialize, Serialize};
use status::AgentStatus;
use status::console::Front;
use tokio::net::UnixListener;
use tokio::time::sleep;

use crate::Config;
use crate::page::process;
use gate::Gate;

/// The names under which the agent's program runs as each process.
pub const FRONT: &str = "console-front";
pub const GATE: &str = "console-gate";
pub const WORKER: &str = "homelabctl";

/// The address in the agent's container that the member's port leads to.
pub(crate) const FRONT_ADDRESS: &str = "127.0.0.1:9441";

/// An abstract socket, which exists only in the agent's container.
const GATE_SOCKET: &str = "\0homelab-console";

/// What the gate learns from each pass of the agent.
#[derive(Serialize, Deserialize)]
pub(crate) struct Feed {
    pub(crate) status: AgentStatus,
    pub(crate) settings: ConsoleSettings,
    /// The declared host names, and those of the members.
    pub(crate) hosts: Vec<String>,
    pub(crate) keys: BTreeMap<String, Access>,
}

/// Serves browsers until the standard input ends.
pub async fn serve_front() -> io::Result<()> {
    rustix::process::setpriority_process(None, 10)?;
    let front = Front::new(GATE_SOCKET.into());
    let accept = |connection: tokio::net::TcpStream| {
        // Otherwise the second part of an answer waits for the acknowledgement of the first.
        let _ = connection.set_nodelay(true);
        front.serve(connection);
    };
    process::serve(FRONT_ADDRESS, |hosts| front.set_hosts(hosts), accept).await
}

/// Answers the front until the standard input ends.
pub async fn serve_gate(config: Config) -> io::Result<()> {
    process::set_oom_score(500)?;
    let mut lines = process::input()?;
    let Some(first) = lines.next_line().await? else {
        return Ok(());
    };
    let gate = Rc::new(Gate::new(config, serde_json::from_str(&first)?));
    let listener = UnixListener::bind(GATE_SOCKET)?;
    // The futures of the gate need not be `Send`.
    let tasks = tokio::task::LocalSet::new();
    let early = Rc::clone(&gate);
    tasks.spawn_local(async move { early.load_authority().await.is_some() });
    let serving = async {
        loop {
            tokio::select! {
                line = lines.next_line() => match line? {
                    Some(line) => gate.update(serde_json::from_str(&line)?),
                    None => return Ok(()),
                },
                accepted = listener.accept() => match accepted {
                    Ok((connection, _)) => drop(tokio::task::spawn_local(Rc::clone(&gate).serve(connection))),
                    Err(_) => sleep(process::ACCEPT_PAUSE).await,
                },
            }
        }
    };
    tasks.run_until(serving).await
}

/// Lets the kernel end a worker before the gate and the agent.
pub fn prepare_worker() -> io::Result<()> {
    process::set_oom_score(1000)
}
