//! Builds the requests that add and remove single devices of an instance.

pub mod agent;

use std::collections::BTreeMap;

use incus::Request;
use incus::instance::{self, Instance};
use incus::operation::Operation;

use crate::cluster::Cluster;
use crate::error::Error;

/// Returns the request that adds `device` to an instance. Incus does nothing if the instance has the same device.
pub(crate) fn addition(
    cluster: &Cluster,
    (name, description): (&str, &str),
    device: &str,
    settings: &[(&str, &str)],
) -> Request<()> {
    let settings = settings
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    let devices = [(device.to_owned(), settings.collect())].into();
    let instance = Instance {
        name: name.to_owned(),
        description: description.to_owned(),
        ..Instance::default()
    };
    instance::patch_devices(&cluster.project, &instance, &devices, &BTreeMap::new())
}

/// Returns the request that removes the chosen devices, or `None` if the instance has none of them.
pub(crate) async fn removal(
    cluster: &Cluster,
    name: &str,
    is_chosen: impl Fn(&str) -> bool,
) -> Result<Option<Request<Operation>>, Error> {
    let whole = cluster
        .client
        .send(instance::get_with_etag(&cluster.project, name))
        .await?;
    let names = whole
        .instance
        .devices
        .iter()
        .flatten()
        .map(|(name, _)| name.as_str());
    let chosen: Vec<&str> = names.filter(|name| is_chosen(name)).collect();
    Ok((!chosen.is_empty()).then(|| instance::remove_devices(&cluster.project, &whole, &chosen)))
}
