//! Decides what happens between applies: the agent's passes, scheduled jobs, updates, reboots, notifications and the status report.

pub mod agent;
pub mod console;
pub mod doctor;
pub mod health;
pub mod job;
pub mod maintenance;
pub mod migrate;
pub mod notify;
pub mod reboot;
pub mod self_test;
pub mod shutdown;
pub mod sync;
pub mod uninstall;
pub mod update;
pub mod usage;
