//! Tests the client against in-process mock servers that reproduce the failures seen with real Incus servers.

mod authorities;
mod certificates;
mod endpoints;
mod events;
mod exec;
mod https;
mod identities;
mod operations;
mod remotes;
mod server;
mod trust;
