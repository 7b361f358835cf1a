//! Measures each volume of the project. A count of files is too slow for the agent, so only `homelabctl df` does this.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_automation::usage::MemberUsage;
use domain_automation::usage::space::{Measurement, VolumeSpace};
use domain_fleet::volume_copy::StoredVolume;
use futures_util::stream::{self, StreamExt as _};
use incus::storage;
use tokio::time::{Instant, timeout};

use super::{CONCURRENT_READS, Meter, TIMEOUT};
use crate::cluster::Cluster;
use crate::error::Error;
use crate::snapshot::{self, Snapshot};
use crate::volume::copies::location;
use crate::volume::{file_bytes, used_bytes};

/// The time after which the count of one volume's files ends.
const COUNT_TIME: Duration = Duration::from_secs(20);

pub struct Space {
    /// Lacks the members that are not online.
    pub members: BTreeMap<String, MemberUsage>,
    pub silent_members: Vec<String>,
    pub volumes: Vec<VolumeSpace>,
}

pub async fn read(cluster: &Cluster) -> Result<Space, Error> {
    let snapshot = snapshot::read_basic(cluster).await?;
    let snapshot = snapshot.with_volumes(cluster).await?;
    let mut meter = Meter::new(cluster, &snapshot.view(&cluster.project), None);
    // A fleet without apps has no observation that names the server.
    if let Some(name) = &snapshot.listing.standalone {
        (meter.is_clustered, meter.machines) = (false, vec![name.clone()]);
    }
    let (members, volumes) = tokio::join!(meter.members(), meter.volume_spaces(&snapshot));
    let names = snapshot.listing.members.iter().map(|one| one.name.clone());
    Ok(Space {
        silent_members: names.filter(|name| !members.contains_key(name)).collect(),
        members,
        volumes: volumes?,
    })
}

impl Meter {
    async fn volume_spaces(&self, snapshot: &Snapshot) -> Result<Vec<VolumeSpace>, Error> {
        let pools = &self.cluster.client.send(storage::pools()).await?;
        let read = async |volume| {
            let mut volume_space = VolumeSpace::new(&snapshot.fleet, volume);
            let pool = pools.iter().find(|pool| pool.name == volume.pool);
            let measurement = Measurement::of(volume, pool.map_or("", |pool| &pool.driver));
            let began = Instant::now();
            volume_space.used_bytes = Box::pin(self.measure(volume, measurement, began)).await;
            volume_space.is_lower_bound = began.elapsed() >= COUNT_TIME;
            (volume_space, measurement)
        };
        let reads = stream::iter(snapshot.stored_volumes.iter().map(read));
        let all: Vec<_> = reads.buffer_unordered(CONCURRENT_READS).collect().await;
        let sizes = all
            .iter()
            .map(|(one, _)| (one.name.as_str(), (one.used_bytes, one.is_lower_bound)));
        let sizes = BTreeMap::from_iter(sizes.filter(|(_, (bytes, _))| bytes.is_some()));
        let with_size = |(one, measurement): &(VolumeSpace, Measurement<'_>)| {
            let mut one = one.clone();
            if let Measurement::LikeOrigin(origin) = measurement {
                (one.used_bytes, one.is_lower_bound) =
                    sizes.get(origin).copied().unwrap_or_default();
            }
            one
        };
        Ok(all.iter().map(with_size).collect())
    }

    async fn measure(
        &self,
        volume: &StoredVolume,
        measurement: Measurement<'_>,
        began: Instant,
    ) -> Option<u64> {
        (volume.member.is_empty() || self.machines.contains(&volume.member)).then_some(())?;
        let (cluster, at) = (&self.cluster, location(volume));
        let bytes = match measurement {
            Measurement::LikeOrigin(_) => return None,
            Measurement::AskIncus => timeout(TIMEOUT, used_bytes(cluster, at)).await,
            Measurement::CountFiles => {
                let count = file_bytes(cluster, at, |_| began.elapsed() < COUNT_TIME);
                timeout(COUNT_TIME + TIMEOUT, count).await
            }
        };
        bytes.ok()?.ok().filter(|bytes| *bytes > 0)
    }
}
