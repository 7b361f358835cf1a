//! Stores a note that says which image download a rollout waits for, so that `homelabctl status` can show its progress.
//!
//! The note is only for display, so errors are ignored.

use std::time::Duration;

use domain_fleet::store::pull::PullRecord;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::Rollout;
use crate::store::note;

/// How often the rollout checks for a new download. A download that ends sooner gets no note.
const INTERVAL: Duration = Duration::from_secs(3);

/// The timeout for a write, so that an unresponsive cluster doesn't delay Ctrl-C.
const WRITE_LIMIT: Duration = Duration::from_secs(10);

impl Rollout<'_> {
    /// Keeps the note up to date until `pulling` ends. Then deletes it, also if a killed process has left it.
    pub(super) async fn with_pull_note<T>(&self, pulling: impl Future<Output = T>) -> T {
        let ended = CancellationToken::new();
        let pulling = async {
            let result = pulling.await;
            ended.cancel();
            result
        };
        // The end of the pull must not cancel a write, which could then arrive after the delete.
        let noting = async {
            let (mut stored, mut may_exist) = (None, self.found.pull.is_some());
            while timeout(INTERVAL, ended.cancelled()).await.is_err() {
                let current = self.current_pull();
                if current != stored {
                    may_exist = true;
                    if self.store_pull(current.as_ref()).await {
                        stored = current;
                    }
                }
            }
            if may_exist {
                self.store_pull(None).await;
            }
        };
        tokio::join!(pulling, noting).0
    }

    fn current_pull(&self) -> Option<PullRecord> {
        let digest = self.spec.image.digest.clone()?;
        let operation = crate::image::Pulls::of(self.cluster())
            .permits
            .operation(&digest)?;
        Some(PullRecord { digest, operation })
    }

    /// Writes the note, or with `None` deletes it. Returns whether that has worked.
    async fn store_pull(&self, pull: Option<&PullRecord>) -> bool {
        let (cluster, app) = (self.cluster(), self.spec.name.as_str());
        let write = async {
            self.fence().check_role().await?;
            match pull {
                Some(pull) => note::write(cluster, app, pull).await,
                None => note::delete::<PullRecord>(cluster, app).await,
            }
        };
        matches!(timeout(WRITE_LIMIT, Box::pin(write)).await, Ok(Ok(())))
    }
}
