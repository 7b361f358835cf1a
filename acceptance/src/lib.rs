//! End-to-end tests of the product with real OpenTofu and real Incus. This crate imports no product crate, because a
//! test that shared the product's types would also share their mistakes.
//!
//! A [`scenario`] starts a [`lab`] of Incus daemons and runs `tofu` in a [`workspace`]. It checks the result through
//! the [`observer`], a plain HTTP client for Incus. The [`proxy`] records the provider's requests, and can kill it at a
//! chosen one. The [`simulator`] replaces the lab for large clusters and virtual machines. The [`runner`] starts a
//! process for each scenario.

pub mod alike;
pub mod bench;
pub mod chaos;
pub mod demo;
pub mod http;
pub mod interrupt;
pub mod lab;
pub mod listener;
pub mod logs;
pub mod observer;
pub mod pair;
pub mod process;
pub mod proxy;
pub mod runner;
pub mod scenario;
pub mod scenarios;
pub mod simulator;
pub mod soak;
pub mod suite;
pub mod tofu;
pub mod watch;
pub mod workspace;
