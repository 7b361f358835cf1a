//! The fence blocks the write requests of a process that another process has replaced. The steps of apps, members and
//! stacks send their writes through it. Image pulls, preflight probes and status notes do not.
//!
//! A process can be suspended and resume minutes later. So before each request, the fence lists the profile names in
//! the fleet project. It sends nothing if they show a newer revision or rollout record of the app, or if the caller is
//! an agent that is no longer the acting agent.

use core::time::Duration;

use domain_fleet::store::entry::RevisionName;
use domain_spec::value::moment::Moment;
use futures_util::future::BoxFuture;
use incus::operation::Operation;
use incus::{Client, Request};
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::{Error, StoreError};
use crate::{clock, store};

/// The maximum time from the start of the fence's check until the write request is sent.
const MAX_CHECK_AGE: Duration = Duration::from_secs(5);

const COPY_POLL_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
pub(crate) struct Fence<'a> {
    pub(crate) context: &'a Context,
    client: &'a Client,
    lease: Option<AppLease<'a>>,
    /// The latest record of the caller's operation.
    latest_record: Option<&'a RevisionName>,
}

/// One process's right to change an app.
#[derive(Clone, Copy)]
pub(crate) struct AppLease<'a> {
    pub(crate) app: &'a str,
    /// The revision that the process is rolling out.
    pub(crate) revision: u64,
    /// The number of the newest rollout record that the process knows.
    pub(crate) record: u64,
}

impl<'a> Fence<'a> {
    /// Returns a fence whose only check is that a calling agent is still the acting agent.
    pub(crate) fn new(context: &'a Context) -> Self {
        Self {
            context,
            client: &context.cluster.client,
            lease: None,
            latest_record: None,
        }
    }

    /// Makes the fence also check that no other process has taken over the app.
    pub(crate) fn with_lease(self, lease: AppLease<'a>) -> Self {
        Self {
            lease: Some(lease),
            ..self
        }
    }

    /// Makes the fence also check that no other process has written a later record of an operation.
    pub(crate) fn with_series(self, latest_record: &'a RevisionName) -> Self {
        Self {
            latest_record: Some(latest_record),
            ..self
        }
    }

    /// Makes the fence send its write requests through `client`, for example to a machine that has not joined yet.
    pub(crate) fn with_client(self, client: &'a Client) -> Self {
        Self { client, ..self }
    }

    pub(crate) fn cluster(&self) -> &'a Cluster {
        &self.context.cluster
    }

    /// Sends a request that changes something for the app.
    ///
    /// # Errors
    /// `StoreError::Overtaken` or `StoreError::RecordTaken` if another process has continued with the app, and
    /// `StoreError::Unchecked` if the check itself fails. In these cases the request was not sent.
    pub(crate) async fn send<T>(&self, request: Request<T>) -> Result<T, Error> {
        loop {
            let checked = self.check().await?;
            let is_fresh = || checked.is_none_or(|checked| checked.age() < MAX_CHECK_AGE);
            let sent = self.client.send_while(&request, &is_fresh).await;
            match sent {
                Err(incus::Error::Withheld { .. }) => {}
                Err(error) if self.may_wait_for_copy(&error) => sleep(COPY_POLL_INTERVAL).await,
                answer => return Ok(answer?),
            }
        }
    }

    /// Sends a read-modify-write request. `build` reads the current value and builds the request. It runs after the
    /// fence's check, so that the value is as fresh as possible. Returns false if `build` returns no request.
    ///
    /// # Errors
    /// Those of [`Fence::send`] and of `build`.
    pub(crate) async fn send_built<F>(&self, build: impl Fn() -> F) -> Result<bool, Error>
    where
        F: Future<Output = Result<Option<Request<()>>, Error>>,
    {
        loop {
            let checked = self.check().await?;
            let Some(request) = build().await? else {
                return Ok(false);
            };
            let is_fresh = || checked.is_none_or(|checked| checked.age() < MAX_CHECK_AGE);
            match self.client.send_while(&request, &is_fresh).await {
                Err(incus::Error::Withheld { .. }) => {}
                answer => return Ok(answer.map(|()| true)?),
            }
        }
    }

    /// Sends a request that changes something for the app, and follows its operation to the end.
    ///
    /// # Errors
    /// Those of [`Fence::send`], or the error of the failed operation.
    pub(crate) fn finish(
        &self,
        request: Request<Operation>,
    ) -> BoxFuture<'_, Result<Operation, Error>> {
        Box::pin(async move {
            loop {
                let operation = self.send(request.clone()).await?;
                match self.client.follow(request.doing(), &operation).await {
                    Err(error) if self.may_wait_for_copy(&error) => sleep(COPY_POLL_INTERVAL).await,
                    ended => return Ok(ended?),
                }
            }
        })
    }

    /// Whether to wait and retry. While Incus copies a root disk to another member, it refuses to start, stop or change
    /// the instance.
    fn may_wait_for_copy(&self, error: &incus::Error) -> bool {
        error.is_instance_migrating() && !self.context.deadline.is_expired()
    }

    /// Fails if the caller is an agent that has lost the acting role. Does nothing in an apply.
    pub(crate) async fn check_role(&self) -> Result<(), Error> {
        if self.context.agent().is_some() {
            self.check().await?;
        }
        Ok(())
    }

    /// Runs the checks without sending a request.
    pub(crate) async fn check_now(&self) -> Result<(), Error> {
        self.check().await.map(drop)
    }

    /// Checks the lease and the agent's role. Returns when the check began, or `None` if there is nothing to check.
    async fn check(&self) -> Result<Option<CheckTime>, Error> {
        let agent = self.context.agent();
        if self.lease.is_none() && self.latest_record.is_none() && agent.is_none() {
            return Ok(None);
        }
        loop {
            let checked_at = CheckTime::now();
            let names = retry_transient(|| store::names(self.cluster())).await;
            let names = names.map_err(|error| match (error, self.lease) {
                (Error::Incus(cause), Some(lease)) => Error::Store(StoreError::Unchecked {
                    app: lease.app.to_owned(),
                    cause: Box::new(cause),
                }),
                (other, _) => other,
            })?;
            if checked_at.age() < MAX_CHECK_AGE {
                if let Some(acting) = agent {
                    store::lead::still_held(&names, acting.lead)?;
                }
                if let Some(lease) = self.lease {
                    store::still_newest(&names, lease.app, lease.revision, lease.record)?;
                }
                if let Some(latest_record) = self.latest_record {
                    store::check_highest(&names, latest_record)?;
                }
                return Ok(Some(checked_at));
            }
        }
    }
}

/// A time, read from two clocks: only the wall clock counts a suspend, and only the monotonic clock never goes back.
#[derive(Clone, Copy)]
struct CheckTime {
    wall: Moment,
    awake: Instant,
}

impl CheckTime {
    fn now() -> Self {
        Self {
            wall: clock::now(),
            awake: Instant::now(),
        }
    }

    /// Returns the larger elapsed time of the two clocks.
    fn age(self) -> Duration {
        clock::now().since(self.wall).max(self.awake.elapsed())
    }
}
