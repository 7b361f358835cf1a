//! Appends to a profile in which each entry has a config key of its own, such as the history.

use domain_fleet::store::record::{Keys, Record};
use incus::profile::{self, ProfilePut};

use crate::cluster::Cluster;
use crate::error::Error;

/// Incus can lose one of two concurrent changes to a profile, so a writer reads its entry back and tries again.
const ATTEMPTS: usize = 3;

/// Stores `added`, and keeps the newest `count` entries. Succeeds only once a read has shown the entry.
pub(super) async fn append<R: Record>(
    cluster: &Cluster,
    added: &Keys,
    count: usize,
) -> Result<(), Error> {
    let (client, project) = (&cluster.client, &cluster.fleet_project);
    for attempt in 0..=ATTEMPTS {
        let stored = read::<R>(cluster).await?;
        let has = |stored: &Keys| {
            added
                .iter()
                .all(|(key, text)| stored.get(key) == Some(text))
        };
        match stored {
            Some(stored) if has(&stored) => return Ok(()),
            _ if attempt == ATTEMPTS => {}
            Some(stored) => {
                let others = stored.into_keys().rev();
                let others =
                    others.filter(|key| key.starts_with(R::KEY) && !added.contains_key(key));
                let expired = others.skip(count - 1).map(|key| (key, String::new()));
                let change = expired.chain(added.clone()).collect();
                client
                    .send(profile::patch(project, R::PROFILE, &change))
                    .await?;
            }
            None => {
                let put = ProfilePut {
                    description: format!("The {} of the fleet, kept by homelab.", R::PROFILE),
                    config: added.clone(),
                    ..ProfilePut::default()
                };
                // If another writer was faster, the next attempt finds its profile.
                let _ = client
                    .send(profile::create(project, R::PROFILE, &put))
                    .await;
            }
        }
    }
    Err(Error::refused(format!(
        "the profile `{}` has not kept the entry",
        R::PROFILE
    )))
}

/// Returns `None` if the profile doesn't exist.
pub(super) async fn read<R: Record>(cluster: &Cluster) -> Result<Option<Keys>, Error> {
    let request = profile::get(&cluster.fleet_project, R::PROFILE);
    match cluster.client.send(request).await {
        Err(error) if error.is_not_found() => Ok(None),
        profile => Ok(Some(profile?.config)),
    }
}
