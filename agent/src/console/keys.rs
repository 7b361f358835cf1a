//! Finds the record of a key. Visitors without a key can cause only a few requests to Incus in each second.

use core::time::Duration;
use std::cell::Cell;

use domain_fleet::store::access::{Access, name_in};
use reconcile::clock;
use reconcile::console::keys;
use status::console::Answer;
use tokio::time::{Instant, timeout};

use super::gate::Gate;

/// The time between two reads for unknown keys and codes.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(200);
/// The reads that may come at once after a quiet time.
const LOOKUP_BURST: u32 = 10;

/// The time after which a cluster counts as being without a quorum.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(8);

/// The time at which the reads so far are paid for.
pub(super) struct Budget(Cell<Instant>);

impl Budget {
    pub(super) fn new() -> Self {
        Self(Cell::new(Instant::now()))
    }

    fn spend(&self) -> Result<(), Answer> {
        let (now, paid) = (Instant::now(), self.0.get());
        if paid > now + LOOKUP_INTERVAL * LOOKUP_BURST {
            return Err(Answer::text(
                429,
                "The console gets too many sign-ins. Try again in a moment, or use another member.",
            ));
        }
        self.0.set(paid.max(now) + LOOKUP_INTERVAL);
        Ok(())
    }
}

/// A key that a request has shown.
pub(super) struct Caller {
    pub(super) name: String,
    pub(super) access: Access,
    key: String,
}

fn unknown() -> Answer {
    Answer::text(
        401,
        "This key is unknown, revoked or expired. Run `homelabctl console link NAME` for a new one.",
    )
}

pub(super) fn without_cluster() -> Answer {
    Answer::text(
        503,
        "This member can't read the cluster now, so nothing was changed. Check that most members are on.",
    )
}

impl Gate {
    /// Trusts the last pass, so that pages work without a quorum. A key that the pass lacks may be new.
    pub(super) async fn authenticate(&self, key: &str) -> Result<Caller, Answer> {
        let name = name_in(key).ok_or_else(unknown)?;
        let known = self.feed.borrow().keys.get(name).cloned();
        match known.filter(|access| access.accepts(key, clock::now())) {
            Some(access) => Ok(Caller {
                name: name.to_owned(),
                access,
                key: key.to_owned(),
            }),
            None => {
                self.budget.spend()?;
                self.read_key(name, key).await
            }
        }
    }

    /// Reads the record again, so that a revoked key starts no action.
    pub(super) async fn confirm(&self, caller: &Caller) -> Result<Caller, Answer> {
        self.read_key(&caller.name, &caller.key).await
    }

    /// Whether a stream of `caller` must end.
    pub(super) async fn is_revoked(&self, caller: &Caller) -> bool {
        let known = self.feed.borrow().keys.get(&caller.name).cloned();
        !known.is_some_and(|access| access.accepts(&caller.key, clock::now()))
            && self.confirm(caller).await.is_err()
    }

    async fn read_key(&self, name: &str, key: &str) -> Result<Caller, Answer> {
        let read = timeout(READ_TIMEOUT, keys::get(&self.cluster, name)).await;
        let found = read.ok().and_then(Result::ok).ok_or_else(without_cluster)?;
        let keys = &mut self.feed.borrow_mut().keys;
        keys.remove(name);
        keys.extend(found.clone().map(|access| (name.to_owned(), access)));
        let access = found.filter(|access| access.accepts(key, clock::now()));
        Ok(Caller {
            name: name.to_owned(),
            access: access.ok_or_else(unknown)?,
            key: key.to_owned(),
        })
    }

    pub(super) async fn sign_in(&self, code: &str) -> Result<Answer, Answer> {
        let spent = || {
            Answer::text(
                403,
                "This link is used up, older than ten minutes, or replaced by a newer one. Run `homelabctl console link NAME` for a new one.",
            )
        };
        name_in(code).ok_or_else(spent)?;
        self.budget.spend()?;
        let redeemed = timeout(
            3 * READ_TIMEOUT,
            Box::pin(keys::redeem(&self.cluster, code)),
        )
        .await;
        let key = redeemed
            .ok()
            .and_then(Result::ok)
            .ok_or_else(without_cluster)?
            .ok_or_else(spent)?;
        // A flood of sign-ins must not lock the new key out until the next pass.
        let _ = self.read_key(name_in(&key).unwrap_or_default(), &key).await;
        Ok(Answer::text(200, key))
    }
}
