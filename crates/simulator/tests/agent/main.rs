//! Runs the real agent against the simulator, on a paused tokio clock. Every test also checks that an exclusive app
//! never runs twice and that no member has three agents. `AGENT_LOG=1` prints the log of agents and applies.

#[path = "../server/archive.rs"]
mod archive;
#[path = "../executor/fixtures.rs"]
mod fixtures;
mod lan;
mod machines;
mod site;

mod applies;
mod autostart;
mod first_apply;
mod hardware;
mod health;
mod household;
mod images;
mod jobs;
mod logs;
mod members;
mod moves;
mod needs;
mod network_leases;
mod network_of;
mod people;
mod placement;
mod power;
mod private_networks;
mod protection;
mod reads;
mod reboots;
mod recovery;
mod shares;
mod shutdown;
mod spreading;
mod stacks;
mod updates;
mod upgrades;
mod versions;

/// Returns the step of a sweep over requests. Only `make sim` plays every request.
fn stride(usual: usize) -> usize {
    std::env::var_os("AGENT_THOROUGH").map_or(usual, |_| 1)
}
