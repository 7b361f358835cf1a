//! Runs the HEALTHCHECK of an image as an `exec` check.

use super::init::Init;
use super::{Container, RunAs};
use crate::app::{AppSpec, Check};
use crate::value::issue::{Issue, Step};

/// How a health command runs in a workload.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExecOptions {
    /// Empty for root's home.
    pub working_dir: String,
    pub run_as: RunAs,
    /// Whether PID 1 is the app's program, which may not reap orphaned processes and so leave zombies.
    pub lacks_reaper: bool,
}

impl AppSpec {
    /// Gives an app without a declared check the HEALTHCHECK of its image, as Docker does. Workloads that an earlier
    /// release started never had to pass that check, so it applies only from their next generation. `before` is the
    /// last good spec.
    ///
    /// An app that overrides `command` or `entrypoint` doesn't get the check. A worker often runs its server's image
    /// with another command, and would never pass it.
    pub fn imply_check(&mut self, has_declared_check: bool, before: Option<&AppSpec>) {
        self.health = self.health.declared();
        let config = self.image.config.as_ref();
        let process = &self.workload.process;
        if !has_declared_check
            && process.command.is_none()
            && process.entrypoint.is_none()
            && self.adopts.is_empty()
            && self.health.check == (Check::Running {})
            && config.is_some_and(|config| config.healthcheck.is_some())
            && before.is_none_or(|before| {
                before.health.is_implied || before.unsized_hash() != self.unsized_hash()
            })
        {
            (self.health.check, self.health.is_implied) = (Check::Image {}, true);
        }
    }

    /// Returns the check to run, with the image's HEALTHCHECK resolved to an `exec` check. The result is
    /// [`Check::Image`] only if the image has no HEALTHCHECK.
    pub fn effective_check(&self) -> Check {
        let of_image = self
            .image
            .config
            .as_ref()
            .and_then(|image| image.healthcheck.as_ref());
        match (&self.health.check, of_image) {
            (Check::Image {}, Some(check)) => Check::Exec {
                command: check.command.clone(),
                timeout: check.timeout,
            },
            (declared, _) => declared.clone(),
        }
    }

    /// Returns how to run the health command. It runs as the user of the app's process, as under Docker. In a workload
    /// without the launcher, a declared command runs as root, because it has passed its trial that way.
    pub fn exec_options(&self, container: Option<&Container>) -> ExecOptions {
        container.map_or_else(ExecOptions::default, |container| ExecOptions {
            working_dir: container.working_dir.clone(),
            run_as: if container.has_launcher || self.health.check == (Check::Image {}) {
                container.as_program()
            } else {
                RunAs::default()
            },
            lacks_reaper: container.init == Init::Program,
        })
    }

    /// Whether the app can't run without the image's configuration, which only the registry has.
    pub fn needs_image_config(&self) -> bool {
        self.workload.process.needs_image_config() || self.health.check == Check::Image {}
    }

    /// Refuses `health.check.image` if the image has no HEALTHCHECK.
    pub fn check_image_healthcheck(&self) -> Option<Issue> {
        (self.effective_check() == Check::Image {} && !self.health.is_implied).then(|| {
            Issue::new(
                ["health", "check", "image"].map(Step::Attribute),
                format!("The image {} has no HEALTHCHECK", self.image.reference.as_str()),
                "Choose another check, such as `http = { port = 80 }` or `exec = { command = [\"…\"] }`. Nothing was changed.",
            )
        })
    }
}
