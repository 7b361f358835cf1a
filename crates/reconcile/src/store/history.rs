//! Adds events to the profile `history`.

use domain_fleet::store::history::{Event, MAX_EVENTS};
use domain_fleet::store::record::Record as _;
use incus::profile::{self, ProfilePut};

use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;

/// Incus can lose one of two concurrent changes to a profile, so a writer reads its event back and tries again.
const ATTEMPTS: usize = 3;

/// Stores an event, and deletes the oldest ones. A failure is only logged, because no change depends on the history.
pub async fn add(cluster: &Cluster, event: Event) {
    if let Err(error) = Box::pin(write(cluster, &event)).await {
        tracing::warn!(
            "could not add {:?} to the history: {}",
            event.text,
            error.describe()
        );
    }
}

async fn write(cluster: &Cluster, event: &Event) -> Result<(), Error> {
    let (client, project) = (&cluster.client, &cluster.fleet_project);
    let added = event.encode(&clock::writer())?;
    for _ in 0..ATTEMPTS {
        let stored = match client.send(profile::get(project, Event::PROFILE)).await {
            Ok(profile) => profile.config,
            Err(error) if error.is_not_found() => {
                let description = "The history of the fleet, kept by homelab.".to_owned();
                let put = ProfilePut {
                    description,
                    config: added.clone(),
                    ..ProfilePut::default()
                };
                // If another writer was faster, the next attempt finds its profile.
                let _ = client
                    .send(profile::create(project, Event::PROFILE, &put))
                    .await;
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        if added.keys().all(|key| stored.contains_key(key)) {
            break;
        }
        let events = stored
            .into_keys()
            .rev()
            .filter(|key| key.starts_with(Event::KEY));
        let expired = events.skip(MAX_EVENTS - 1).map(|key| (key, String::new()));
        client
            .send(profile::patch(
                project,
                Event::PROFILE,
                &expired.chain(added.clone()).collect(),
            ))
            .await?;
    }
    Ok(())
}
