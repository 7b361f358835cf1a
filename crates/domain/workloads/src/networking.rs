//! Decides how apps reach each other on any member, and how they reach the LAN. `docs/contributing/decisions/networks.md` has the design.

pub mod addresses;
pub mod admit;
pub mod check;
pub mod docker;
pub mod hairpin;
pub mod hook_runner;
pub mod hosts_file;
pub mod names;
pub mod ports;
pub mod probe;
pub mod shared;
pub mod tunnels;
pub mod uplink;

#[cfg(test)]
mod tests;
