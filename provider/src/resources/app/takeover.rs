//! Lets one app take over from another in one apply: its name, a port, an address, or anything else that only one app
//! can have. OpenTofu starts both changes at once, so a refused app tries again when another change has ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use domain_fleet::store::entry::Refusal;
use reconcile::app::{self, ApplyError, ApplyRequest, Destroy, Destroyed};
use reconcile::context::Context;
use reconcile::error::{Error, StoreError};
use reconcile::rollout::revision::App;
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::activity::Activity;
use crate::session::Session;

/// The changes of apps in this process.
pub(super) struct Changes {
    session: Arc<Session>,
    /// The updates and destroys, which may free something.
    activity: Activity,
    /// One lock for each app name. Without it, a create would overtake the destroy of the app with its name.
    names: Mutex<BTreeMap<String, Arc<Mutex<()>>>>,
    /// The apps that could not be created because an app has their name.
    refused: Mutex<BTreeSet<String>>,
}

impl Changes {
    pub(super) fn new(session: Arc<Session>) -> Self {
        Self {
            session,
            activity: Activity::default(),
            names: Mutex::default(),
            refused: Mutex::default(),
        }
    }

    pub(super) async fn apply(
        &self,
        context: &Context,
        wanted: ApplyRequest,
    ) -> Result<App, ApplyError> {
        let context = &Context {
            guest: crate::resources::warnings::guest::required(&self.session, &wanted),
            ..context.clone()
        };
        loop {
            let seen = self.activity.progress();
            let result = {
                let _name = self.lock(&wanted.spec.name).await;
                let _running = (!wanted.is_new).then(|| self.activity.begin());
                let result = app::apply(context, wanted.clone()).await;
                if !wanted.is_new && result.is_ok() {
                    self.activity.advance();
                }
                result
            };
            let Err(ApplyError {
                error,
                published: None,
            }) = &result
            else {
                return result;
            };
            let is_name_taken = wanted.is_new
                && matches!(
                    error,
                    Error::Store(StoreError::Refused {
                        refusal: Refusal::OtherOwner,
                        ..
                    })
                );
            if !is_name_taken && !matches!(error, Error::Preflight { .. }) {
                return result;
            }
            let stop = &context.deadline.stop;
            if stop.run_until_cancelled(self.activity.wait(seen)).await != Some(true) {
                self.refused
                    .lock()
                    .await
                    .extend(is_name_taken.then_some(wanted.spec.name));
                return result;
            }
        }
    }

    /// Destroys an app. Returns `None` instead if this process has already failed to create its successor.
    /// `has_successor` says that the plan creates an app of the same name.
    pub(super) async fn destroy(
        &self,
        context: &Context,
        destroy: Destroy,
        has_successor: bool,
    ) -> Option<Result<Destroyed, Error>> {
        let _running = self.activity.begin();
        let _name = self.lock(&destroy.app).await;
        if self.refused.lock().await.contains(&destroy.app) {
            return None;
        }
        let result = if has_successor {
            app::destroy_for_successor(context, destroy).await
        } else {
            app::destroy(context, destroy).await
        };
        self.activity.advance();
        Some(result)
    }

    async fn lock(&self, name: &str) -> OwnedMutexGuard<()> {
        let lock = Arc::clone(self.names.lock().await.entry(name.to_owned()).or_default());
        lock.lock_owned().await
    }
}
