//! Reads and writes the audit trail. It begins with the first key of the console.

use domain_fleet::store::audit::{AuditEntry, AuditOutcome, MAX_ENTRIES};

use super::log;
use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;

/// An entry that is in the trail.
pub struct Recorded {
    entry: AuditEntry,
    writer: String,
}

/// Returns the entries, oldest first; `None` if the trail has not begun.
pub async fn read(cluster: &Cluster) -> Result<Option<Vec<AuditEntry>>, Error> {
    let keys = log::read::<AuditEntry>(cluster).await?;
    Ok(keys.as_ref().map(AuditEntry::decode_all))
}

/// Returns an entry without an outcome, for an action of `homelabctl` that begins now.
pub fn entry(by: String, action: String) -> AuditEntry {
    AuditEntry {
        at: clock::unique(),
        by,
        console: None,
        action,
        command: None,
        outcome: None,
    }
}

/// Succeeds only if the trail has the entry.
pub async fn add(cluster: &Cluster, entry: AuditEntry) -> Result<Recorded, Error> {
    let writer = clock::writer();
    let recorded = Recorded { entry, writer };
    recorded.write(cluster).await?;
    Ok(recorded)
}

impl Recorded {
    pub async fn end(mut self, cluster: &Cluster, has_succeeded: bool) -> Result<(), Error> {
        self.entry.outcome = Some(if has_succeeded {
            AuditOutcome::Succeeded
        } else {
            AuditOutcome::Failed
        });
        self.write(cluster).await
    }

    async fn write(&self, cluster: &Cluster) -> Result<(), Error> {
        let added = self.entry.encode(&self.writer)?;
        Box::pin(log::append::<AuditEntry>(cluster, &added, MAX_ENTRIES)).await
    }
}
