//! Starts a workload. If a share that can't be mounted makes the start fail, the error names that share.

use domain_spec::app::AppSpec;
use domain_spec::app::secret::{Secrets, redact};
use domain_spec::app::share::failure;

use crate::context::fence::Fence;
use crate::error::{Error, RolloutError};
use crate::logs::lxc;
use crate::workload;

/// Starts an instance that was rendered from `spec`.
pub(crate) async fn start_with_shares(
    fence: &Fence<'_>,
    spec: &AppSpec,
    secrets: &Secrets,
    name: &str,
) -> Result<(), Error> {
    let _bridge_lock = crate::networking::isolation::lock_for_start(fence.cluster(), spec).await;
    let error = match workload::start(fence, name).await {
        Err(error) if spec.has_shares() && failure::is_of_lxc(&error.describe()) => error,
        result => return result,
    };
    let log = lxc::of_start(fence.cluster(), name, spec.workload.kind)
        .await
        .unwrap_or_default();
    let cause = failure::explain(spec, &log);
    Err(cause.map_or(error, |cause| {
        RolloutError::Share(redact(&cause, secrets)).into()
    }))
}
