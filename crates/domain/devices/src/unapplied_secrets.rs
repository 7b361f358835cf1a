//! Finds the secrets of a device app that have changed since its last apply.

use domain_fleet::unapplied_secrets::{differing, warning};
use domain_fleet::unit::Unit;
use domain_spec::value::issue::{Issue, element};

use crate::spec;

/// Like `unapplied`, for each container of an app on devices.
pub fn unapplied_on_devices(
    app: &str,
    given: &spec::AppSpec,
    stored: &spec::AppSpec,
) -> Vec<Issue> {
    let with_secrets = given
        .containers
        .iter()
        .filter(|(_, given)| !given.secrets.is_empty());
    let issues = with_secrets.filter_map(|(name, given)| {
        let stored = stored
            .containers
            .get(name)
            .filter(|stored| stored.secrets_version == given.secrets_version)?;
        let issue = warning(
            &Unit::App(app.to_owned()),
            "secrets_wo",
            differing(&given.secrets, &stored.secrets),
            stored.secrets_version?,
        )?;
        Some(Issue {
            path: [element("containers", name), issue.path].concat(),
            ..issue
        })
    });
    issues.collect()
}
