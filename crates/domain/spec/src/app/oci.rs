//! Makes an OCI container behave as it does under Docker. `docs/contributing/decisions/processes.md` gives the reasons.

mod container;
pub mod exit;
mod health;
pub mod home;
pub mod init;
pub mod launcher;
mod model;
pub mod raw_lxc;
pub mod user;

pub use container::{Container, RunAs};
pub use health::ExecOptions;
pub use model::ProcessModel;
pub use user::{IdentityError, User, UserName};

/// The config keys of an Incus instance.
pub type Config = std::collections::BTreeMap<String, String>;
