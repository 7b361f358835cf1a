//! Checks an automatic update for data loss in the image's `VOLUME` paths that the app doesn't persist. Unlike an
//! apply, an update has no plan that could warn about it.

use domain_fleet::facts::Facts;
use domain_spec::app::AppSpec;
use domain_workloads::preflight::image_volumes::{Loss, losses};

/// Returns why the agent must not replace `running` with `spec`.
pub fn check_volumes(spec: &AppSpec, running: &AppSpec, facts: &Facts) -> Result<(), String> {
    let losses = losses(spec, Some(running), facts).into_iter();
    let issues = losses
        .filter(Loss::needs_person)
        .map(|loss| loss.issue(&spec.name));
    let reasons =
        Vec::from_iter(issues.map(|issue| format!("{}. {}", issue.summary, issue.detail)));
    if reasons.is_empty() {
        Ok(())
    } else {
        Err(reasons.join(" "))
    }
}

/// Describes a finished update for the history: its image, and the VOLUMEs whose data it has reset.
pub fn describe_finished(spec: &AppSpec, facts: &Facts) -> String {
    let losses = losses(spec, None, facts).into_iter();
    let lost = losses.map(|loss| format!("; no volume keeps the data in {:?}", loss.path));
    spec.image.reference.as_str().to_owned() + &String::from_iter(lost)
}
