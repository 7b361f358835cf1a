//! Decides which image pulls of this process run at the same time.
//!
//! Different images download concurrently. Pulls of the same image are serialized, so only the first one downloads it.
//! A pull with an exclusive permit runs alone. It may delete an image, because no other pull can then have an image
//! that it has not marked and locked yet. A task that waits for an exclusive permit delays no other pull.

use std::collections::BTreeMap;

use tokio::sync::watch;

/// The permits that are held, by the digest of their image.
#[derive(Default)]
pub(crate) struct PullPermits(watch::Sender<BTreeMap<String, Running>>);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LockMode {
    Shared,
    Exclusive,
}

struct Running {
    mode: LockMode,
    has_overlapped: bool,
    operation: Option<String>,
}

/// The right to pull one image. Dropping the permit releases it.
pub(super) struct PullPermit<'a> {
    permits: &'a PullPermits,
    digest: &'a str,
}

impl PullPermits {
    pub(super) async fn acquire<'a>(&'a self, digest: &'a str, mode: LockMode) -> PullPermit<'a> {
        let mut changes = self.0.subscribe();
        loop {
            if let Some(permit) = self.try_acquire(digest, mode) {
                return permit;
            }
            // This can't fail, because `self` has the sender.
            let _ = changes.changed().await;
        }
    }

    /// Blocks new pulls until the permit is dropped. Returns `None` if a pull is running.
    pub(super) fn try_block(&self) -> Option<PullPermit<'_>> {
        self.try_acquire("", LockMode::Exclusive)
    }

    fn try_acquire<'a>(&'a self, digest: &'a str, mode: LockMode) -> Option<PullPermit<'a>> {
        let has_begun = self.0.send_if_modified(|all| {
            let is_in_the_way = |(other, running): (&String, &Running)| {
                other == digest || [mode, running.mode].contains(&LockMode::Exclusive)
            };
            if all.iter().any(is_in_the_way) {
                return false;
            }
            for other in all.values_mut() {
                other.has_overlapped = true;
            }
            let running = Running {
                mode,
                has_overlapped: !all.is_empty(),
                operation: None,
            };
            all.insert(digest.to_owned(), running);
            true
        });
        has_begun.then(|| PullPermit {
            permits: self,
            digest,
        })
    }

    /// Returns the id of the operation that downloads an image.
    pub(crate) fn operation(&self, digest: &str) -> Option<String> {
        self.0.borrow().get(digest)?.operation.clone()
    }
}

impl PullPermit<'_> {
    /// Whether another pull has run at any time during this one.
    pub(super) fn has_overlapped(&self) -> bool {
        self.permits
            .0
            .borrow()
            .get(self.digest)
            .is_some_and(|own| own.has_overlapped)
    }

    /// Upgrades the permit to an exclusive one. Returns false if another pull has overlapped with this one, because it
    /// may have changed the images that this one has read.
    pub(super) fn try_make_exclusive(&self) -> bool {
        self.permits
            .0
            .send_if_modified(|all| match all.get_mut(self.digest) {
                Some(own) if !own.has_overlapped => {
                    own.mode = LockMode::Exclusive;
                    true
                }
                _ => false,
            })
    }

    pub(super) fn set_operation(&self, id: &str) {
        self.permits.0.send_modify(|all| {
            if let Some(own) = all.get_mut(self.digest) {
                own.operation = Some(id.to_owned());
            }
        });
    }
}

impl Drop for PullPermit<'_> {
    fn drop(&mut self) {
        self.permits
            .0
            .send_modify(|all| drop(all.remove(self.digest)));
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn only_a_pull_of_the_same_image_waits() {
        let permits = PullPermits::default();
        let large = permits.try_acquire("large", LockMode::Shared);
        let mut same = Box::pin(permits.acquire("large", LockMode::Shared));
        assert!((&mut same).now_or_never().is_none());
        assert!(permits.try_acquire("small", LockMode::Shared).is_some());
        drop(large);
        assert!(same.now_or_never().is_some());
    }

    #[test]
    fn an_exclusive_permit_holds_up_others_only_once_it_is_held() {
        let permits = PullPermits::default();
        let large = permits.try_acquire("large", LockMode::Shared);
        let mut retry = Box::pin(permits.acquire("retry", LockMode::Exclusive));
        assert!((&mut retry).now_or_never().is_none() && permits.try_block().is_none());
        assert!(permits.try_acquire("small", LockMode::Shared).is_some());
        drop(large);
        let _retry = retry.now_or_never().expect("no other pull runs");
        assert!(permits.try_acquire("small", LockMode::Shared).is_none());
    }

    #[test]
    fn a_permit_becomes_exclusive_only_if_it_has_always_been_alone() {
        let permits = PullPermits::default();
        let acquire = |digest| permits.try_acquire(digest, LockMode::Shared);
        let red = acquire("red").expect("a permit");
        assert!(!acquire("blue").expect("a permit").try_make_exclusive());
        assert!(red.has_overlapped() && !red.try_make_exclusive());
        drop(red);
        let again = acquire("red").expect("a permit");
        assert!(again.try_make_exclusive() && acquire("blue").is_none());
    }
}
