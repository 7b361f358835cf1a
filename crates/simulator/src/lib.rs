//! An in-memory Incus cluster that serves any number of clients over sockets.
//!
//! It tests what a real cluster cannot: ten thousand workloads, an hour of rollouts in milliseconds, or a process that
//! dies at any request.

pub mod server;
