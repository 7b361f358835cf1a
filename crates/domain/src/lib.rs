//! The pure logic of homelab: it validates declarations and decides the next steps. The `reconcile` crate reads the
//! observations from Incus and executes the steps.
//!
//! This crate uses no async, clocks, randomness, files, sockets, Incus JSON or plugin protocol. Time, ids and key
//! material are passed in as arguments.

pub mod address;
pub mod agent;
pub mod app;
pub mod device;
pub mod doctor;
pub mod health;
pub mod helper;
pub mod image;
pub mod install;
pub mod interruption;
pub mod job;
pub mod logs;
pub mod member;
pub mod moves;
pub mod network_lease;
pub mod notify;
pub mod operation;
pub mod power;
pub mod protection;
pub mod reboot;
pub mod recovery;
pub mod service;
pub mod shutdown;
pub mod stack;
pub mod store;
pub mod sync;
pub mod trust;
pub mod uninstall;
pub mod update;
pub mod usage;
pub mod value;
pub mod volume_config;
pub mod volume_copy;
