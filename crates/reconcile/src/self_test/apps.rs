//! Applies the self-test's temporary apps through the normal apply code, and runs commands in them.

use domain_automation::self_test::specs::Specs;
use domain_automation::self_test::{Check, Outcome, Results, Subject};
use domain_fleet::observation::Status;
use domain_spec::app::AppSpec;
use domain_spec::app::declared::SpecError;
use domain_spec::value::issue::Issue;
use incus::exec::exec_recorded;
use incus::instance::Command;

use crate::app::{self, ApplyRequest};
use crate::context::Context;
use crate::error::Error;
use crate::rollout::revision::App;
use crate::snapshot::read_basic;

/// Every run uses the same owner id, so that it can destroy what an earlier run left behind.
pub(super) const OWNER: &str = "homelabctl-doctor";

/// The outcome of a check that has not passed.
#[derive(Clone)]
pub(super) struct NotPassed(pub(super) Outcome);

pub(super) type Result<T = (), E = NotPassed> = core::result::Result<T, E>;

impl From<Error> for NotPassed {
    fn from(error: Error) -> Self {
        Self(Outcome::failed(error.describe_in_full()))
    }
}

impl From<incus::Error> for NotPassed {
    fn from(error: incus::Error) -> Self {
        Error::from(error).into()
    }
}

impl From<SpecError> for NotPassed {
    fn from(error: SpecError) -> Self {
        Self(Outcome::failed(describe_invalid(error)))
    }
}

impl From<Vec<Issue>> for NotPassed {
    fn from(issues: Vec<Issue>) -> Self {
        SpecError::Refused(issues).into()
    }
}

pub(super) fn describe_invalid(error: SpecError) -> String {
    match error {
        SpecError::Refused(issues) => crate::error::describe_issues(&issues),
        SpecError::Unknown => "the declaration is incomplete".to_owned(),
    }
}

pub(super) fn ensure(holds: bool, cause: impl Into<String>) -> Result {
    holds
        .then_some(())
        .ok_or_else(|| NotPassed(Outcome::failed(cause)))
}

#[derive(Clone, Copy)]
pub(super) struct Apps<'a> {
    pub(super) context: &'a Context,
    pub(super) specs: &'a Specs,
    pub(super) results: &'a Results,
}

impl Apps<'_> {
    /// Applies the test server app of the first member in `pair`, with the feature that `check` tests.
    pub(super) async fn apply_server(self, check: Check, pair: [&Subject; 2]) -> Result<App> {
        let spec = self.specs.server(check, pair, self.results)?;
        self.apply(spec, check == Check::Start).await
    }

    pub(super) async fn apply(self, spec: AppSpec, is_new: bool) -> Result<App> {
        let request = ApplyRequest {
            spec,
            secrets: Default::default(),
            backup_secrets: Default::default(),
            owner: OWNER.to_owned(),
            is_new,
            imported: Vec::new(),
            declaration: Default::default(),
            waits: true,
            agent_settings: Default::default(),
            needs: None,
        };
        let applied = app::apply(self.context, request).await;
        Ok(applied.map_err(|failed| failed.error)?)
    }

    /// Returns whether a script succeeds in the running workload of `app`.
    pub(super) async fn exec(self, app: &str, script: &str) -> Result<bool> {
        let cluster = &self.context.cluster;
        let observation = read_basic(cluster).await?.app(app);
        let running = observation
            .workloads
            .iter()
            .find(|one| one.status == Status::Running);
        let workload = running.ok_or_else(|| Error::refused(format!("app {app} doesn't run")))?;
        let command = Command {
            command: ["sh", "-c", script].map(str::to_owned).into(),
            ..Command::default()
        };
        let ended = exec_recorded(&cluster.client, &cluster.project, &workload.name, &command);
        let ended = self
            .context
            .deadline
            .wait_for(app, "running a command", ended);
        Ok(ended.await??.return_code == 0)
    }
}
