//! The entry of a job. Each revision has its own secrets, because `secret.<name>.r<N>` belongs to an app.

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
