//! Checks a declaration against the version of Incus and the restrictions of the project.

use std::collections::BTreeSet;

use super::Facts;
use crate::app::render::{Target, hidden_files};
use crate::app::spec::{AppSpec, Extension, Replicas};
use crate::value::issue::{Issue, Step, attribute, element};

/// The version and capabilities of an Incus server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerInfo {
    pub version: String,
    pub extensions: BTreeSet<String>,
    /// The ports in `core.https_address` and `cluster.https_address`.
    pub api_ports: BTreeSet<u16>,
    pub is_clustered: bool,
    /// Whether the client's certificate is restricted to some projects of a cluster.
    pub is_restricted: bool,
}

impl ServerInfo {
    /// Returns the major, minor and patch number of the version.
    pub fn version_numbers(&self) -> [u32; 3] {
        let mut numbers = self.version.split(|letter: char| !letter.is_ascii_digit());
        [(); 3].map(|()| numbers.next().and_then(|one| one.parse().ok()).unwrap_or(0))
    }
}

/// Reports the settings that this server doesn't support. This check can run during a plan, because it depends only on
/// the Incus version and on whether Incus is clustered, and an apply changes neither.
pub fn unsupported(spec: &AppSpec, server: &ServerInfo) -> Vec<Issue> {
    let lacks = |path: Vec<Step>, what: &str, extension: Extension| {
        (!server.extensions.contains(extension.name)).then(|| {
            Issue::new(
                path,
                format!("Incus {} doesn't support {what}", server.version),
                format!(
                    "Upgrade to Incus {} or newer, or remove the setting. Nothing was changed.",
                    extension.since
                ),
            )
        })
    };
    let settings = spec.settings().into_iter();
    let mut issues: Vec<Issue> = settings
        .filter_map(|setting| {
            lacks(
                setting.path(),
                &format!("`{}`", setting.name),
                setting.extension?,
            )
        })
        .collect();
    let has_member =
        spec.member().is_some() || spec.stack.is_some() || spec.replicas == Replicas::PerNode;
    if server.is_clustered && !has_member {
        let local = spec
            .mounts
            .iter()
            .filter(|(_, mount)| !mount.same_everywhere);
        issues.extend(local.map(|(name, mount)| {
            Issue::new(
                element("mounts", name),
                "An app with a mount needs a member",
                format!(
                    "The folder {} is local to each member. Set `placement = {{ member = \"…\" }}`, or set `same_everywhere = true` if all members see the same folder.",
                    mount.source
                ),
            )
        }));
    }
    issues
}

/// Refuses the declared settings that need `raw.lxc` in a project that forbids it.
pub(super) fn check_low_level(spec: &AppSpec, facts: &Facts, issues: &mut Vec<Issue>) {
    if !facts.forbids_low_level() {
        return;
    }
    let process = &spec.workload.process;
    let settings = [
        (
            process.stop_signal.is_some(),
            "stop_signal",
            "A stop signal",
        ),
        (
            spec.workload.logs == Some(crate::logs::LogMode::Kept),
            "logs",
            "A kept log",
        ),
        (process.hostname.is_some(), "hostname", "A host name"),
        (
            process.init == Some(false),
            "init",
            "A program as process 1",
        ),
    ];
    let settings = settings.into_iter().filter(|(is_set, ..)| *is_set);
    let settings =
        settings.map(|(_, name, what)| ([attribute("workload"), attribute(name)].concat(), what));
    let files = hidden_files(spec, &Target::new(spec, facts)).into_iter();
    let files = files.map(|path| (element("files", path), "A file inside a volume or a mount"));
    let shares = spec
        .shares()
        .map(|(name, ..)| (element("mounts", name), "A share"));
    for (path, what) in settings.chain(files).chain(shares) {
        issues.push(Issue::new(
            path,
            format!("The project {:?} forbids raw.lxc", facts.project),
            format!(
                "{what} needs `raw.lxc`. Remove the setting, or run `incus project set {} restricted.containers.lowlevel=allow`. Nothing was changed.",
                facts.project
            ),
        ));
    }
}
