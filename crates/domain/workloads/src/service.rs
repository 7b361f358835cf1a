//! Decides the network forwards and bridges that implement the `service` of an app.

pub mod bridge;
pub mod check;
pub mod check_proxy;
pub mod detour;
pub mod drain;
pub mod pins;
pub mod routes;
