//! Checks a declaration against the version of Incus and the restrictions of the project.

use domain_fleet::facts::{Facts, ServerInfo};
use domain_spec::app::noun::Noun;
use domain_spec::app::oci::{launcher, raw_lxc};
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

/// Refuses `workload.groups` if the launcher lacks the capabilities to set them.
pub(super) fn check_groups(spec: &AppSpec, facts: &Facts) -> Option<Issue> {
    spec.workload.process.groups.first()?;
    let target = Target::new(spec, facts);
    let own = spec
        .workload
        .config
        .get(raw_lxc::KEY)
        .filter(|text| !text.is_empty());
    let lines = own.or(target.profile_config.get(raw_lxc::KEY))?;
    (!launcher::has_capabilities(lines)).then(|| {
        Issue::new(
            [attribute("workload"), attribute("groups")].concat(),
            "The process can't get its groups",
            "`raw.lxc` drops one of the capabilities chown, setgid and setuid. Keep them, or remove `groups`. Nothing was changed.",
        )
    })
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

#[cfg(test)]
mod tests {
    use domain_spec::app::{AppType, Replicas};

    use super::*;

    #[test]
    fn groups_without_their_capabilities_are_refused_before_the_app_stops() {
        let image = "redis:7".parse().expect("a reference");
        let mut spec = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
        spec.workload.process.groups = vec!["44".to_owned()];
        for (lines, is_refused) in [
            ("lxc.cap.drop = mknod", false),
            ("lxc.cap.keep = none", true),
        ] {
            spec.workload.config = [(raw_lxc::KEY.to_owned(), lines.to_owned())].into();
            assert_eq!(check_groups(&spec, &Facts::default()).is_some(), is_refused);
        }
    }
}
