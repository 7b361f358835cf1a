//! Makes an OCI container behave as it does under Docker. `docs/decisions/processes.md` gives the reasons.

mod container;
pub mod exit;
mod health;
pub mod home;
pub mod hosts;
pub mod init;
mod model;
pub(crate) mod raw_lxc;
#[cfg(test)]
mod tests;
mod user;
pub mod warnings;

pub use container::Container;
pub use health::ExecOptions;
pub use model::ProcessModel;
pub use user::{UnknownName, User, UserName};

/// The config keys of an Incus instance.
type Config = std::collections::BTreeMap<String, String>;
