//! Supplies registry credentials, and tests a new login before the provider stores it for the agent.

use std::sync::Arc;

use domain_spec::app::AppSpec;
use domain_spec::image::{ImageServer, OciName};
use domain_spec::value::issue::{Issue, attribute};
use incus::image_server::Credentials;
use incus::image_server::oci::Repository;

use crate::cluster::Cluster;
use crate::error::{Error, ImageError};
use crate::store::AppRecord;

/// The first Incus version with safe registry logins. Older versions would expose the password on the command line of
/// `skopeo`.
const FIRST_VERSION: (u32, u32) = (6, 15);

/// Returns the credentials that are configured for the image server, if any.
pub(super) fn credentials(cluster: &Cluster, server: &ImageServer) -> Option<Credentials> {
    let login = cluster.logins.get(server)?;
    Some(Credentials::new(
        login.username.expose(),
        login.password.expose(),
    ))
}

/// Returns a client for the repository `name`, with the registry's credentials if any are configured.
pub(super) fn repository(cluster: &Cluster, server: &ImageServer, name: &str) -> Repository {
    Repository::new(&server.url, name).with_credentials(credentials(cluster, server))
}

/// Returns the registry of the app's image if our login for that registry differs from the login stored in `record`.
pub fn changed_login(cluster: &Cluster, spec: &AppSpec, record: &AppRecord) -> Option<String> {
    let stored = record.resume_info().map(|resume_info| &resume_info.logins);
    cluster.logins.changed_for(spec, stored)
}

/// Tests a new or changed login against the registry. An apply that already knows the image's digest may not contact
/// the registry. Without this test, a wrong password would go unnoticed until the agent pulls the image.
pub(crate) async fn check_login(
    cluster: &Cluster,
    spec: &AppSpec,
    record: &AppRecord,
) -> Result<(), Error> {
    let image = &spec.image;
    let written = image.reference.as_str();
    let (Some(server), Some(digest), Some(name)) =
        (&image.server, &image.digest, OciName::parse(written))
    else {
        return Ok(());
    };
    if cluster.logins.get(server).is_none() || changed_login(cluster, spec, record).is_none() {
        return Ok(());
    }
    if let Some(issue) = too_old(&cluster.server().await?.environment.server_version) {
        let (app, issues) = (spec.name.clone(), vec![issue]);
        return Err(Error::Preflight { app, issues });
    }
    let mut repository = repository(cluster, server, &name.repository);
    let checked = repository.check_access(digest).await;
    checked.map_err(|cause| {
        Error::Image(ImageError::ImageServer {
            written: written.to_owned(),
            server: server.url.clone(),
            cause: Arc::new(cause),
        })
    })
}

fn too_old(version: &str) -> Option<Issue> {
    let mut numbers = version.split('.').map(|number| number.parse().unwrap_or(0));
    let mut next = || numbers.next().unwrap_or(0);
    let (major, minor) = FIRST_VERSION;
    ((next(), next()) < FIRST_VERSION).then(|| {
        Issue::new(
            attribute("image"),
            format!("Incus {version} can't log in to a registry"),
            format!(
                "The provider block has a login for this image's registry. Registry logins need Incus {major}.{minor} or newer. \
                 Upgrade Incus, or remove the login from `registries` if the image is public."
            ),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logins_need_incus_6_15() {
        for (version, is_refused) in [
            ("6.3", true),
            ("6.14", true),
            ("6.15", false),
            ("7.0.2", false),
        ] {
            assert_eq!(too_old(version).is_some(), is_refused, "{version}");
        }
    }
}
