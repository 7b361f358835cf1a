//! Checks a declaration against the version of Incus and the restrictions of the project.

use domain_fleet::facts::{Facts, ServerInfo};
use domain_spec::app::noun::Noun;
use domain_spec::app::{AppSpec, Extension, Replicas};
use domain_spec::value::issue::{Issue, Step, attribute, element};

use crate::render::Target;
use crate::render::files::hidden_files;

/// Reports the settings that this server doesn't support. This check can run during a plan, because it depends only on
/// the Incus version and on whether Incus is clustered, and an apply changes neither.
pub fn unsupported(spec: &AppSpec, noun: Noun, server: &ServerInfo) -> Vec<Issue> {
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
                setting.extension,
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
                format!("{} with a mount needs a member", noun.indefinite()),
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
            spec.workload.logs == Some(domain_spec::logs::LogMode::Kept),
            "logs",
            "A kept log",
        ),
        (process.hostname.is_some(), "hostname", "A host name"),
        (
            !process.extra_hosts.is_empty(),
            "extra_hosts",
            "An entry in the hosts file",
        ),
        (!process.groups.is_empty(), "groups", "A further group"),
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
