//! Warnings about the workloads and volumes that a destroy or a replacement keeps.

use domain_fleet::observation::ObservedVolume;
use tfplugin::Diagnostic;

/// Explains the replacement that OpenTofu plans after the first apply of an app failed.
pub(crate) fn unfinished(name: &str) -> Diagnostic {
    Diagnostic::warning(format!("The first apply of app {name} didn't finish")).detail(
        "OpenTofu shows the next apply as a replacement and prints \"Destroying\". If `name` and `type` stay the same, the app \
         keeps its healthy workloads and its volumes, and the apply continues the unfinished rollout.",
    )
}

/// Warns that a destroy kept the app's volumes, and lists the commands that delete them.
pub(crate) fn volumes_kept(name: &str, project: &str, volumes: &[ObservedVolume]) -> Diagnostic {
    let command = |one: &ObservedVolume| {
        if let Some(instance) = &one.instance {
            return format!("\n  incus delete {instance} --project {project}");
        }
        let target = one
            .member
            .as_ref()
            .map(|member| format!(" --target {member}"));
        format!(
            "\n  incus storage volume delete {} {} --project {project}{}",
            one.pool,
            one.name,
            target.unwrap_or_default()
        )
    };
    Diagnostic::warning(format!("The destroy kept the volumes of app {name}")).detail(format!(
        "A new app with the same name reuses these volumes, and `homelabctl files {name} /` reads them. \
         If you want to delete their data, run:\n{}\n\n\
         Standby copies and rescue volumes stay too. Their names in `incus storage volume list POOL` begin with `homelab`.",
        volumes.iter().map(command).collect::<String>()
    ))
}
