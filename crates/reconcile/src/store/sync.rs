//! The records of `homelabctl sync`.

use domain_fleet::store::sync::SyncRecord;

use super::note;
use crate::cluster::Cluster;
use crate::error::Error;

pub async fn write(cluster: &Cluster, name: &str, record: &SyncRecord) -> Result<(), Error> {
    note::write(cluster, name, record).await
}

pub async fn delete(cluster: &Cluster, name: &str) -> Result<(), Error> {
    note::delete::<SyncRecord>(cluster, name).await
}
