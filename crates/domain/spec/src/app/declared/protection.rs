//! Checks that an app can have the data protection that it declares: snapshots, copies to a standby member and backups.

use super::Declared;
use crate::app::Replicas;
use crate::protection::Protection;
use crate::value::given::Given;
use crate::value::issue::{Issue, attribute};

pub(super) fn read(
    declared: &Declared,
    replicas: Option<Replicas>,
    issues: &mut Vec<Issue>,
) -> Option<Protection> {
    let volumes = || declared.volumes.known().into_iter().flatten();
    for name in declared.protection.active() {
        let is_replicated = |(_, volume): (_, &Given<super::DeclaredVolume>)| {
            volume
                .known()
                .and_then(|volume| volume.class.known())
                .is_some_and(|class| class == "replicated")
        };
        let (summary, detail) = if declared.stack.known().is_some() {
            (
                "An app in a stack can't have",
                "Set it on the `homelab_stack`, where it covers all volumes at one moment.",
            )
        } else if !declared.volumes.is_unknown()
            && volumes().next().is_none()
            && !declared.may_keep_root_disk()
        {
            (
                "An app without volumes can't have",
                "Only volumes are protected. Put the app's data into `volumes`. For a virtual machine or a system container, set `root_disk = { keep = true }`.",
            )
        } else if replicas.is_some_and(|replicas| replicas != Replicas::Count(1)) {
            (
                "An app with several replicas can't have",
                "Set `replicas = 1`, and declare one app for each replica.",
            )
        } else if name == "standby" && volumes().any(is_replicated) {
            (
                "An app with replicated volumes can't have",
                "It restarts on another member without a copy. Remove `standby`.",
            )
        } else {
            continue;
        };
        issues.push(Issue::new(
            attribute(name),
            format!("{summary} `{name}`"),
            detail,
        ));
    }
    for (name, volume) in
        volumes().filter(|(name, _)| declared.protection.volumes.contains_key(*name))
    {
        if volume
            .known()
            .is_some_and(|volume| volume.from_stack.known().is_some())
        {
            let detail = "Set `backup` on the volume in the `homelab_stack`.";
            issues.push(Issue::new(
                super::parse::at("volumes", name, "backup"),
                "The volume belongs to the stack",
                detail,
            ));
        }
    }
    let home = declared
        .placement
        .known()
        .and_then(|placement| placement.member.known());
    declared.protection.read(home, issues)
}
