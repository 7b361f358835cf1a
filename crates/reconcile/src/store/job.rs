//! Publishes the entry of a job. Each revision holds its own secrets, because the profiles `secret.<name>.r<N>` belong
//! to apps.

use domain_fleet::store::entry::Entry;
use domain_fleet::store::entry::keys::secret_keys;
use domain_fleet::store::record::Keys;
use domain_spec::app::secret::Secrets;
use domain_spec::job::JobSpec;

use crate::cluster::Cluster;
use crate::error::Error;

pub(crate) async fn publish(
    cluster: &Cluster,
    name: &str,
    entry: &Entry<JobSpec>,
    secrets: &Secrets,
) -> Result<(), Error> {
    let keys = if secrets.is_empty() {
        Keys::new()
    } else {
        secret_keys(secrets)
    };
    super::publish_with(cluster, name, entry, keys).await
}
