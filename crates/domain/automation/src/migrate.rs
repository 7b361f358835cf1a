//! The decisions of `homelabctl migrate`, which moves the Compose projects of a running Docker to Incus.

mod container;
mod group;
mod obstacles;
mod record;
#[cfg(test)]
mod tests;

pub use container::{Container, Mount, MountKind, OldContainer, ServiceName, pinned_image, stages};
pub use group::{FolderCopy, Group, lost_names, waves};
pub use obstacles::Surroundings;
pub use record::{FORMAT, Phase, Project, Record, Service, Volume};
