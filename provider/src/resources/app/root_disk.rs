//! The attribute `root_disk`, and what a plan says about it.

use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::{AppSpec, AppType};
use domain_workloads::preflight::root_disk::{
    check_change, check_disk, undeclared_files, unused_image,
};
use tfplugin::{Attribute, Diagnostic, Diagnostics, Value};

use super::model;
use super::private::Private;
use crate::diagnose;
use crate::strict::Rule;

pub(super) fn attribute() -> Attribute {
    Attribute::single(ROOT_DISK, [
        Attribute::bool("keep").required().describe(
            "Whether the root disk outlives all changes. A change is then a snapshot and an edit in place, and the image \
             counts only at the creation. Moves, `standby` and `backup` cover the disk. With `false`, each generation \
             begins with the image.",
        ),
        Attribute::string("size").optional().describe(
            "The size of a kept disk, such as `32GiB`. It can only grow. The guest of a virtual machine must enlarge its \
             partition itself. By default, the root device or the pool decides.",
        ),
    ])
    .optional()
    .describe(
        "The root disk of a [virtual machine or a system container](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-storage.md#virtual-machines-and-kept-root-disks). Only a \
         `generic-exclusive` app with one replica and without an OCI image can keep it.",
    )
}

/// Announces the refusals of the apply. An error would also stop `-replace` and `tofu destroy`, which are the ways out.
pub(super) fn warnings(spec: &AppSpec, prior: &AppSpec, seen: &Private) -> Diagnostics {
    let mut issues = check_change(spec, prior, &seen.observation);
    issues.extend(check_disk(spec, &seen.observation));
    for issue in &mut issues {
        issue
            .detail
            .insert_str(0, "Without `-replace`, the apply refuses this change. ");
    }
    issues.extend(unused_image(spec, prior));
    issues.extend(undeclared_files(spec, prior));
    diagnose::warnings(&issues)
}

/// Warns in the plan of a destroy that deletes a kept disk.
pub(super) fn deletion(prior: &Value) -> Option<Diagnostic> {
    let is_set = |block, flag| prior.attr(block).attr(flag).as_bool() == Some(true);
    let app = prior.attr("name").as_str()?;
    (is_set(ROOT_DISK, "keep") && is_set("on_destroy", "delete_volumes")).then(|| {
        Diagnostic::warning(format!("The apply will erase the root disk of app {app}")).detail(
            "The app is destroyed, and `on_destroy.delete_volumes` also covers its kept disk. To keep the disk, set that to \
             `false`, and apply before you destroy the app.",
        )
    })
}

/// The plan of a new app has not seen the cluster, so it names both ways.
pub(super) fn creation_step(spec: &AppSpec) -> Option<String> {
    spec.keeps_root_disk().then(|| "replica 0: if an earlier app of this name has left its root disk, boot that instead of the image".to_owned())
}

/// Returns the refusal of strict mode for an exclusive machine that doesn't say whether it keeps its root disk.
pub(crate) fn undeclared(config: &Value) -> Option<Diagnostic> {
    let spec = model::declared(config).spec().ok()?;
    let is_machine = !spec.image.is_oci();
    (is_machine && spec.r#type == AppType::GenericExclusive && config.attr(ROOT_DISK).is_null()).then(|| {
        let warning = Diagnostic::warning(format!("App {} doesn't say whether it keeps its root disk", spec.name))
            .detail("Most changes replace its workload, and erase all data outside `volumes`.")
            .at("image");
        Rule::UndeclaredRootDisk.refuse(
            warning,
            "To keep the disk, set:\n\n  root_disk = { keep = true }\n\nTo start each generation from the image, set:\n\n  root_disk = { keep = false }",
        )
    })
}
