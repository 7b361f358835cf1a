//! Chooses the server if no flag, no variable and no project in the working folder names one.
//!
//! The Incus of this machine comes before a project further up, because scripts may rely on it.

use std::env;
use std::path::{Path, PathBuf};

use incus::Endpoint;

use super::local_socket;
use crate::project::{self, ClusterConfig};

#[derive(Default)]
pub(super) struct Surroundings {
    socket: Option<PathBuf>,
    incus_dir: Option<PathBuf>,
    /// The folder and the file of the project that contains the working folder.
    project: Option<(PathBuf, ClusterConfig)>,
}

impl Surroundings {
    pub(super) fn read() -> Result<Self, String> {
        let socket = match local_socket() {
            Some(Endpoint::Unix(path)) => Some(path),
            _ => None,
        };
        let here = env::current_dir().unwrap_or_default();
        let folder = project::above(&here).filter(|_| !project::exists(&here));
        let project = match folder.map(|folder| (folder.to_owned(), ClusterConfig::read(folder))) {
            Some((folder, Ok(config))) => Some((folder, config)),
            Some((folder, Err(error))) if socket.is_none() => {
                return Err(format!("in {}: {error}", folder.display()));
            }
            _ => None,
        };
        let incus_dir = env::var_os("INCUS_DIR").filter(|folder| !folder.is_empty());
        Ok(Self {
            socket,
            incus_dir: incus_dir.map(PathBuf::from),
            project,
        })
    }

    /// Returns the default settings, and the warnings for the user.
    pub(super) fn choose(self) -> (ClusterConfig, Vec<String>) {
        let Some(socket) = &self.socket else {
            let (_, config) = self.project.unwrap_or_default();
            // This is no error, because `status --watch` waits for a socket.
            let warning = "This machine has no Incus that you can reach. Run the command in your project's folder, or pass --remote NAME.";
            let warnings = Vec::from_iter((!config.names_server()).then(|| warning.to_owned()));
            return (config, warnings);
        };
        let instead = |other: &str, folder: &Path, advice: &str| {
            format!(
                "Warning: the command uses {}, and not {other} {}. {advice}",
                socket.display(),
                folder.display()
            )
        };
        let same = ClusterConfig {
            endpoints: vec![format!("unix://{}", socket.display())],
            ..ClusterConfig::default()
        };
        let project = self
            .project
            .iter()
            .filter(|(_, config)| ![&ClusterConfig::default(), &same].contains(&config));
        let of_project = project.map(|(folder, _)| {
            instead(
                "the project in",
                folder,
                "To use that project, run the command there.",
            )
        });
        let incus_dir = self
            .incus_dir
            .iter()
            .filter(|folder| socket.parent() != Some(folder));
        let of_variable = incus_dir.map(|folder| {
            instead(
                "INCUS_DIR",
                folder,
                "That folder has no socket that you can reach.",
            )
        });
        (
            ClusterConfig::default(),
            of_project.chain(of_variable).collect(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn remote() -> ClusterConfig {
        ClusterConfig {
            remote: Some("home".to_owned()),
            ..ClusterConfig::default()
        }
    }

    #[test]
    fn a_subfolder_uses_the_project_above_it() {
        let surroundings = Surroundings {
            project: Some(("/infra".into(), remote())),
            ..Surroundings::default()
        };
        assert_eq!(surroundings.choose(), (remote(), Vec::new()));
    }

    #[test]
    fn the_local_incus_stays_the_server_with_a_warning_for_each_other_one() {
        for (project, incus_dir, count) in [
            (remote(), "/lab", 2),
            (remote(), "/incus/", 1),
            (ClusterConfig::default(), "/incus", 0),
            (
                ClusterConfig {
                    endpoints: vec!["unix:///incus/unix.socket".to_owned()],
                    ..ClusterConfig::default()
                },
                "/incus",
                0,
            ),
        ] {
            let surroundings = Surroundings {
                socket: Some("/incus/unix.socket".into()),
                incus_dir: Some(incus_dir.into()),
                project: Some(("/infra".into(), project)),
            };
            let (config, warnings) = surroundings.choose();
            assert_eq!(
                (config, warnings.len()),
                (ClusterConfig::default(), count),
                "{warnings:?}"
            );
        }
    }
}
