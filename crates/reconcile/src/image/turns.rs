//! In-process locks on images, so that one app does not delete an image that another uses. Other processes are not
//! covered: they pull a missing image again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use incus::image::{Image, kernel_name};
use tokio::time::{Duration, Instant};

/// How long pulls from a server are suspended after it reported a rate limit.
const RATE_LIMIT_PAUSE: Duration = Duration::from_secs(60);

/// The pull lock and the image usage of this process for one cluster.
#[derive(Default)]
pub(crate) struct Pulls {
    /// An app holds this during its pull, which may take long.
    pub(super) turn: tokio::sync::Mutex<()>,
    held: Mutex<Held>,
}

#[derive(Default)]
struct Held {
    /// How many rollouts use an image, by its fingerprint.
    used: BTreeMap<String, usize>,
    /// The fingerprints of the images that are being deleted.
    going: BTreeSet<String>,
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
pub(super) struct Going {
    fingerprint: String,
    pulls: Arc<Pulls>,
}

impl Pulls {
    /// Locks an image against deletion. `None` if it is being deleted.
    pub(super) fn take(self: &Arc<Self>, image: &Image) -> Option<InUse> {
        let mut held = self.held();
        if held.going.contains(&image.fingerprint) {
            return None;
        }
        *held.used.entry(image.fingerprint.clone()).or_default() += 1;
        let mut used = InUse::unguarded(image);
        used.pulls = Some(Arc::clone(self));
        Some(used)
    }

    /// Locks an image for deletion. `None` if a rollout uses it.
    pub(super) fn let_go(self: &Arc<Self>, fingerprint: &str) -> Option<Going> {
        let mut held = self.held();
        if held.used.contains_key(fingerprint) {
            return None;
        }
        held.going.insert(fingerprint.to_owned());
        Some(Going {
            fingerprint: fingerprint.to_owned(),
            pulls: Arc::clone(self),
        })
    }

    /// Records that a server has reported a rate limit.
    pub(super) fn limit(&self, url: &str) {
        self.held().limited.insert(url.to_owned(), Instant::now());
    }

    /// Whether pulls from a server are still suspended after a rate limit.
    pub(super) fn is_limited(&self, url: &str) -> bool {
        self.held()
            .limited
            .get(url)
            .is_some_and(|at| at.elapsed() < RATE_LIMIT_PAUSE)
    }

    fn held(&self) -> MutexGuard<'_, Held> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl InUse {
    /// An image that we have not pulled, and so never delete.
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
        let mut held = pulls.held();
        if let Some(rollouts) = held.used.get_mut(&self.fingerprint) {
            *rollouts -= 1;
            if *rollouts == 0 {
                held.used.remove(&self.fingerprint);
            }
        }
    }
}

impl Drop for Going {
    fn drop(&mut self) {
        self.pulls.held().going.remove(&self.fingerprint);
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
        let first = pulls.take(&image).expect("nobody deletes it");
        let second = pulls.take(&image).expect("others may use it, too");
        assert_eq!(first.architecture.as_deref(), Some("x86_64"));
        drop(first);
        assert!(pulls.let_go("ab").is_none(), "the second one uses it");
        drop(second);
        let going = pulls.let_go("ab").expect("nobody uses it any more");
        assert!(pulls.take(&image).is_none(), "it is being deleted");
        drop(going);
        assert!(pulls.take(&image).is_some());
    }
}
