//! In-process locks on images, so that one app does not delete an image that another app uses.
//! Other processes don't see these locks. If their image is deleted, they pull it again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use incus::image::{Image, kernel_name};
use tokio::time::{Duration, Instant};

use super::permits::PullPermits;

/// How long pulls from a server are suspended after it reported a rate limit.
const RATE_LIMIT_PAUSE: Duration = Duration::from_secs(60);

/// The running pulls and the image usage of this process for one cluster.
#[derive(Default)]
pub(crate) struct Pulls {
    pub(crate) permits: PullPermits,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// How many rollouts use an image, by its fingerprint.
    used: BTreeMap<String, usize>,
    /// The fingerprints of the images that are being deleted.
    deleting: BTreeSet<String>,
    /// When a server of images last refused a pull because of too many requests, by URL.
    limited: BTreeMap<String, Instant>,
}

/// An image that a rollout uses. This process neither replaces nor deletes it meanwhile.
#[derive(Default)]
pub(crate) struct InUse {
    pub(crate) fingerprint: String,
    /// The image's architecture, as the kernel names it.
    pub(crate) architecture: Option<String>,
    pulls: Option<Arc<Pulls>>,
}

/// An image that is being deleted. No rollout of this process begins to use it meanwhile.
pub(super) struct DeletionGuard {
    fingerprint: String,
    pulls: Arc<Pulls>,
}

impl Pulls {
    pub(crate) fn of(cluster: &crate::cluster::Cluster) -> &Arc<Self> {
        cluster.process_wide()
    }

    /// Locks an image against deletion. `None` if it is being deleted.
    pub(super) fn lock_for_use(self: &Arc<Self>, image: &Image) -> Option<InUse> {
        let mut state = self.state();
        if state.deleting.contains(&image.fingerprint) {
            return None;
        }
        *state.used.entry(image.fingerprint.clone()).or_default() += 1;
        let mut used = InUse::unguarded(image);
        used.pulls = Some(Arc::clone(self));
        Some(used)
    }

    /// Locks an image for deletion. `None` if a rollout uses it.
    pub(super) fn lock_for_deletion(self: &Arc<Self>, fingerprint: &str) -> Option<DeletionGuard> {
        let mut state = self.state();
        if state.used.contains_key(fingerprint) {
            return None;
        }
        state.deleting.insert(fingerprint.to_owned());
        Some(DeletionGuard {
            fingerprint: fingerprint.to_owned(),
            pulls: Arc::clone(self),
        })
    }

    /// Records that a server has reported a rate limit.
    pub(super) fn limit(&self, url: &str) {
        self.state().limited.insert(url.to_owned(), Instant::now());
    }

    /// Whether pulls from a server are still suspended after a rate limit.
    pub(super) fn is_limited(&self, url: &str) -> bool {
        self.state()
            .limited
            .get(url)
            .is_some_and(|at| at.elapsed() < RATE_LIMIT_PAUSE)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl InUse {
    /// Wraps an image that homelab didn't pull. Such an image needs no lock, because homelab never deletes it.
    pub(crate) fn unguarded(image: &Image) -> Self {
        Self {
            fingerprint: image.fingerprint.clone(),
            architecture: Some(kernel_name(&image.architecture).to_owned()),
            pulls: None,
        }
    }
}

impl Drop for InUse {
    fn drop(&mut self) {
        let Some(pulls) = &self.pulls else { return };
        let mut state = pulls.state();
        if let Some(rollouts) = state.used.get_mut(&self.fingerprint) {
            *rollouts -= 1;
            if *rollouts == 0 {
                state.used.remove(&self.fingerprint);
            }
        }
    }
}

impl Drop for DeletionGuard {
    fn drop(&mut self) {
        self.pulls.state().deleting.remove(&self.fingerprint);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn use_and_deletion_exclude_each_other() {
        let pulls = Arc::<Pulls>::default();
        let image = Image {
            fingerprint: "ab".to_owned(),
            architecture: "amd64".to_owned(),
            ..Image::default()
        };
        let first = pulls.lock_for_use(&image).expect("nobody deletes it");
        let second = pulls.lock_for_use(&image).expect("others may use it, too");
        assert_eq!(first.architecture.as_deref(), Some("x86_64"));
        drop(first);
        assert!(
            pulls.lock_for_deletion("ab").is_none(),
            "the second one uses it"
        );
        drop(second);
        let deletion = pulls
            .lock_for_deletion("ab")
            .expect("nobody uses it any more");
        assert!(pulls.lock_for_use(&image).is_none(), "it is being deleted");
        drop(deletion);
        assert!(pulls.lock_for_use(&image).is_some());
    }
}
