//! Reads the snapshot for `homelabctl status`.

use crate::cluster::Cluster;
use crate::error::Error;
use crate::snapshot::{Snapshot, read_basic};

/// Reads a full snapshot. Lists the volumes even if no app declares one. An earlier app may have left some.
///
/// Probes the private networks, unless an agent records their faults.
pub async fn read(cluster: &Cluster) -> Result<Snapshot, Error> {
    let mut snapshot = read_basic(cluster)
        .await?
        .with_forwards(cluster)
        .await?
        .with_volumes(cluster)
        .await?;
    if snapshot.fleet.agent().is_none() {
        Box::pin(crate::networking::private_network::probe::refresh(
            cluster,
            &mut snapshot,
        ))
        .await;
    }
    Ok(snapshot)
}
