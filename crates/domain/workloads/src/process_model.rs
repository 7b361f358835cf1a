//! Chooses the process model that an apply publishes. The model determines whether an OCI container's program starts as
//! it would under Docker, or with Incus's defaults.

use domain_fleet::store::AppRecord;
use domain_spec::app::AppSpec;
use domain_spec::app::oci::ProcessModel;
use domain_spec::value::issue::{Issue, attribute};

/// Returns the process model with which an apply publishes `spec`. The image digest of `spec` must be resolved.
///
/// If `spec` keeps the workloads of an earlier spec, it inherits that spec's model. Repaired, moved and new replicas
/// then behave like the workloads that are already running.
pub fn for_apply(spec: &AppSpec, before: &AppRecord) -> ProcessModel {
    ProcessModel::after(spec, earlier(before))
}

/// Returns whether the workloads of `spec` get the launcher. Like the model, that changes only with a new generation.
///
/// `launchers` lists the architectures that have one, and says whether this build contains it.
pub fn has_launcher(
    spec: &AppSpec,
    before: &AppRecord,
    architectures: &[String],
    launchers: &[(&str, bool)],
) -> Result<bool, Issue> {
    let hash = spec.unsized_hash();
    if let Some(same) = earlier(before).find(|one| one.unsized_hash() == hash) {
        return Ok(same.image.has_launcher);
    }
    let of_members = architectures
        .iter()
        .map(|architecture| launchers.iter().find(|(name, _)| name == architecture));
    let Some(needed) = of_members
        .collect::<Option<Vec<_>>>()
        .filter(|_| spec.image.process_model == ProcessModel::Docker)
    else {
        return Ok(false);
    };
    match needed.into_iter().find(|(_, is_built)| !is_built) {
        Some((architecture, _)) => Err(Issue::new(
            attribute("image"),
            format!("This provider was built without the launcher for {architecture}"),
            format!(
                "A member has that architecture, and the launcher starts each OCI program there. In homelab's source \
                 folder, run `rustup target add {architecture}-unknown-linux-musl` and `make install`. Nothing was changed."
            ),
        )),
        None => Ok(true),
    }
}

fn earlier(before: &AppRecord) -> impl Iterator<Item = &AppSpec> {
    let specs = [before.last_good(), before.spec()].into_iter().flatten();
    specs.filter(|_| !before.is_destroyed())
}
