//! Reads the open connections of a workload from its kernel. This needs no program in the workload.

use core::time::Duration;

use domain_workloads::service::drain::{self, SOCKET_TABLES};
use incus::{file, instance};

use crate::cluster::Cluster;

/// The size limit of one socket table, enough for 50,000 sockets.
const LONGEST_TABLE: usize = 8 << 20;

const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Whether a workload may have open connections. Also true if they can't be read, as in a virtual machine without the
/// Incus agent.
pub async fn has_open_connections(cluster: &Cluster, workload: &str) -> bool {
    let Cluster {
        client, project, ..
    } = cluster;
    // Incus would mount the disk of a stopped instance to read a file, and so delay a move of that instance.
    match client.send(instance::state(project, workload)).await {
        Ok(state) if state.status == "Stopped" => return false,
        Ok(_) => {}
        Err(error) => return !error.is_not_found(),
    }
    let mut tables = String::new();
    for path in SOCKET_TABLES {
        let request = file::read_to_end(project, workload, path);
        let request = request
            .with_size_limit(LONGEST_TABLE)
            .with_timeout(READ_TIMEOUT);
        match client.send(request).await {
            Ok(table) => tables.push_str(&table),
            // A kernel without IPv6 has no second table.
            Err(error) if error.is_not_found() && !tables.is_empty() => {}
            Err(_) => return true,
        }
    }
    drain::has_open_connections(&tables)
}
