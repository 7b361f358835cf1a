//! Decides which pulls of this process run at the same time.
//!
//! Different images download side by side. Apps with the same image take turns, so only the first one downloads it.
//! An exclusive turn runs alone. It may delete an image, because no other pull has one that is still unmarked or
//! unlocked. A task that waits for an exclusive turn delays no other pull.

use std::collections::BTreeMap;

use tokio::sync::watch;

/// The turns that have begun, by the digest of their image.
#[derive(Default)]
pub(crate) struct Turns(watch::Sender<BTreeMap<String, Running>>);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Shared,
    Exclusive,
}

struct Running {
    access: Access,
    has_overlapped: bool,
    operation: Option<String>,
}

/// The right to pull one image. It ends when it is dropped.
pub(super) struct Turn<'a> {
    turns: &'a Turns,
    digest: &'a str,
}

impl Turns {
    pub(super) async fn begin<'a>(&'a self, digest: &'a str, access: Access) -> Turn<'a> {
        let mut changes = self.0.subscribe();
        loop {
            if let Some(turn) = self.try_begin(digest, access) {
                return turn;
            }
            // This can't fail, because `self` has the sender.
            let _ = changes.changed().await;
        }
    }

    /// Keeps all pulls from beginning. `None` if one is running.
    pub(super) fn try_block(&self) -> Option<Turn<'_>> {
        self.try_begin("", Access::Exclusive)
    }

    fn try_begin<'a>(&'a self, digest: &'a str, access: Access) -> Option<Turn<'a>> {
        let has_begun = self.0.send_if_modified(|all| {
            let is_in_the_way = |(other, running): (&String, &Running)| {
                other == digest || [access, running.access].contains(&Access::Exclusive)
            };
            if all.iter().any(is_in_the_way) {
                return false;
            }
            for other in all.values_mut() {
                other.has_overlapped = true;
            }
            let running = Running {
                access,
                has_overlapped: !all.is_empty(),
                operation: None,
            };
            all.insert(digest.to_owned(), running);
            true
        });
        has_begun.then(|| Turn {
            turns: self,
            digest,
        })
    }

    /// Returns the id of the operation that downloads an image.
    pub(crate) fn operation(&self, digest: &str) -> Option<String> {
        self.0.borrow().get(digest)?.operation.clone()
    }
}

impl Turn<'_> {
    /// Whether another turn has run at any time during this one.
    pub(super) fn has_overlapped(&self) -> bool {
        self.turns
            .0
            .borrow()
            .get(self.digest)
            .is_some_and(|own| own.has_overlapped)
    }

    /// Fails if another turn has overlapped, because that may have changed the images that this one has read.
    pub(super) fn try_make_exclusive(&self) -> bool {
        self.turns
            .0
            .send_if_modified(|all| match all.get_mut(self.digest) {
                Some(own) if !own.has_overlapped => {
                    own.access = Access::Exclusive;
                    true
                }
                _ => false,
            })
    }

    pub(super) fn set_operation(&self, id: &str) {
        self.turns.0.send_modify(|all| {
            if let Some(own) = all.get_mut(self.digest) {
                own.operation = Some(id.to_owned());
            }
        });
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.turns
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
        let turns = Turns::default();
        let large = turns.try_begin("large", Access::Shared);
        let mut same = Box::pin(turns.begin("large", Access::Shared));
        assert!((&mut same).now_or_never().is_none());
        assert!(turns.try_begin("small", Access::Shared).is_some());
        drop(large);
        assert!(same.now_or_never().is_some());
    }

    #[test]
    fn an_exclusive_turn_holds_up_others_only_once_it_has_begun() {
        let turns = Turns::default();
        let large = turns.try_begin("large", Access::Shared);
        let mut retry = Box::pin(turns.begin("retry", Access::Exclusive));
        assert!((&mut retry).now_or_never().is_none() && turns.try_block().is_none());
        assert!(turns.try_begin("small", Access::Shared).is_some());
        drop(large);
        let _retry = retry.now_or_never().expect("no other turn runs");
        assert!(turns.try_begin("small", Access::Shared).is_none());
    }

    #[test]
    fn a_turn_becomes_exclusive_only_if_it_has_always_been_alone() {
        let turns = Turns::default();
        let begin = |digest| turns.try_begin(digest, Access::Shared);
        let red = begin("red").expect("a turn");
        assert!(!begin("blue").expect("a turn").try_make_exclusive());
        assert!(red.has_overlapped() && !red.try_make_exclusive());
        drop(red);
        let again = begin("red").expect("a turn");
        assert!(again.try_make_exclusive() && begin("blue").is_none());
    }
}
