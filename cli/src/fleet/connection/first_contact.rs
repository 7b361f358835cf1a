//! Stores the fingerprint of a project's cluster at the first contact, as SSH does. `init --new-cluster` can't know it.

use std::fs;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::OnceLock;

use reconcile::cluster::Cluster;
use reconcile::store;

use crate::fleet::Result;
use crate::project::{ClusterConfig, FILE};

/// The cluster of this command, if the project's file names it without a fingerprint.
static UNPINNED: OnceLock<Cluster> = OnceLock::new();

pub(super) fn watch(config: &ClusterConfig, cluster: &Cluster) {
    if ClusterConfig::read(Path::new("")).is_ok_and(|file| lacks_pin(config, &file)) {
        UNPINNED.get_or_init(|| cluster.clone());
    }
}

fn lacks_pin(config: &ClusterConfig, file: &ClusterConfig) -> bool {
    config.server_fingerprints.is_empty()
        && config.endpoints == file.endpoints
        && !file.endpoints.is_empty()
        && file.endpoints.iter().all(|one| !one.starts_with("unix:"))
}

/// Writes the fingerprint, if the command has reached a cluster that an apply has formed. Until then it may change.
pub(in crate::fleet) async fn pin() -> Result<()> {
    let Some(cluster) = UNPINNED.get() else {
        return Ok(());
    };
    // A certificate from a CA changes with each renewal.
    let known = cluster.client.known_cluster();
    let Some(known) = known.filter(|known| known.host.is_none()) else {
        return Ok(());
    };
    let fleet = store::known_fleet(cluster).await;
    if !fleet.is_ok_and(|fleet| fleet.members.values().any(|entry| entry.created.is_some())) {
        return Ok(());
    }
    let mut file = ClusterConfig::read(Path::new(""))?;
    file.server_fingerprints = vec![known.certificate.to_string()];
    fs::write(FILE, serde_json::to_string_pretty(&file)? + "\n")?;
    let fingerprint = known.certificate;
    writeln!(
        io::stderr(),
        "{FILE} now accepts only the cluster with the certificate {fingerprint}. Commit that change."
    )?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_unpinned_https_endpoints_of_the_file_get_a_pin() {
        let config = |endpoint: &str, pins: &[&str]| ClusterConfig {
            endpoints: vec![endpoint.to_owned()],
            server_fingerprints: pins.iter().map(|pin| (*pin).to_owned()).collect(),
            ..ClusterConfig::default()
        };
        let (file, local) = (config("https://m1:8443", &[]), config("unix:///s", &[]));
        assert!(lacks_pin(&file, &file));
        assert!(!lacks_pin(&config("https://m1:8443", &["aa"]), &file));
        assert!(!lacks_pin(&config("https://other:8443", &[]), &file));
        assert!(!lacks_pin(&local, &local));
    }
}
