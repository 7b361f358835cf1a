//! Creates, updates and destroys a `homelab_job` through `reconcile::job`. A failed create still returns a state if it has
//! published the first revision. A failed update keeps the old state, so the next apply runs the job again.

use core::time::Duration;

use domain_fleet::job::JobRecord;
use domain_fleet::store::entry::Entry;
use domain_spec::app::declared::SpecError;
use domain_spec::job::declared::DEFAULT_TIMEOUT;
use domain_spec::job::{Action, JobSpec};
use reconcile::cluster::Cluster;
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::job::{self, ApplyRequest, Destroyed, JobError};
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, Timeouts, UpdateRequest,
    Value,
};

use super::model::{self, Private, STORED, name_of};
use crate::given::attributes_json;
use crate::resources::app;
use crate::{diagnose, owner};

/// The time that a change gets besides the job's `timeout`, if `timeouts` doesn't set a limit.
const PREPARATION: Duration = Duration::from_secs(30 * 60);

pub(super) async fn create(cluster: &Cluster, request: CreateRequest, call: &Call) -> Applied {
    let config = model::with_defaults(&request.config, &Value::Null);
    let owner = owner::new().map_err(Diagnostics::from);
    let wanted = match owner.and_then(|owner| wanted(&config, owner, true)) {
        Ok(wanted) => wanted,
        Err(diagnostics) => return failed(Value::Null, Vec::new(), diagnostics),
    };
    let limit = Timeouts::from(config.attr("timeouts")).create;
    let error = match job::apply(
        &context(cluster, call, limit, wanted.spec.timeout()),
        &wanted,
    )
    .await
    {
        Ok(entry) => return applied(cluster, request.planned, &entry),
        Err(error) => *error,
    };
    let diagnostics = explain(cluster, "Creating", &wanted.spec, &error.error).await;
    // Return no state if a concurrent apply has created the job first, because that apply then owns it.
    let is_lost = matches!(&error.error, JobError::Cluster(error) if error.is_overtaken());
    match error.published.filter(|_| !is_lost) {
        Some(entry) => Applied {
            diagnostics,
            ..applied(cluster, request.planned, &entry)
        },
        None => failed(Value::Null, Vec::new(), diagnostics),
    }
}

pub(super) async fn update(cluster: &Cluster, request: UpdateRequest, call: &Call) -> Applied {
    let config = model::with_defaults(&request.config, &request.prior);
    let owner = request.prior.attr("owner").as_str().unwrap_or_default();
    let mut wanted = match wanted(&config, owner.to_owned(), false) {
        Ok(wanted) => wanted,
        Err(diagnostics) => return failed(request.prior, request.private, diagnostics),
    };
    // If the plan has shown a digest, the apply must use exactly that image.
    if let Action::Container(container) = &mut wanted.spec.action {
        container.image.digest = request
            .planned
            .attr("image_digest")
            .as_str()
            .map(str::to_owned);
    }
    let limit = Timeouts::from(config.attr("timeouts")).update;
    match job::apply(
        &context(cluster, call, limit, wanted.spec.timeout()),
        &wanted,
    )
    .await
    {
        Ok(entry) => applied(cluster, request.planned, &entry),
        Err(error) => {
            let diagnostics = explain(cluster, "Updating", &wanted.spec, &error.error).await;
            failed(request.prior, request.private, diagnostics)
        }
    }
}

pub(super) async fn delete(cluster: &Cluster, request: DeleteRequest, call: &Call) -> Applied {
    let prior = &request.prior;
    let (name, owner) = (
        name_of(prior),
        prior.attr("owner").as_str().unwrap_or_default(),
    );
    let timeout = model::declared(prior)
        .spec()
        .map_or(DEFAULT_TIMEOUT, |spec| spec.timeout());
    let context = context(
        cluster,
        call,
        Timeouts::from(prior.attr("timeouts")).delete,
        timeout,
    );
    let diagnostics = match Box::pin(job::destroy(&context, name, owner)).await {
        Ok(Destroyed::Absent) if cluster.client.is_ambiguous() => {
            diagnose::job::not_found(name).into()
        }
        Ok(Destroyed::Gone | Destroyed::Absent) => Diagnostics::new(),
        Ok(Destroyed::Foreign) => diagnose::job::foreign_not_destroyed(name).into(),
        Err(error) => diagnose::job::error("Destroying", name, &error, None),
    };
    if diagnostics.has_errors() {
        return failed(request.prior, request.private, diagnostics);
    }
    Applied {
        diagnostics,
        ..Applied::new(Value::Null)
    }
}

fn wanted(config: &Value, owner: String, is_new: bool) -> Result<ApplyRequest, Diagnostics> {
    let spec = model::declared(config)
        .spec()
        .map_err(|wrong| match wrong {
            SpecError::Refused(issues) => diagnose::issues(&issues),
            SpecError::Unknown => Diagnostic::error(
                "The declaration of a job is not known at apply",
            )
            .detail("OpenTofu sent unknown values during the apply. Please report this as a bug.")
            .into(),
        })?;
    Ok(ApplyRequest {
        spec,
        secrets: app::model::secrets(config),
        owner,
        is_new,
        declaration: attributes_json(
            &super::schema::schema(),
            config,
            &[&STORED[..], &["timeouts"]].concat(),
        ),
    })
}

/// Adds the way back to the data from before a run that has failed.
async fn explain(cluster: &Cluster, doing: &str, spec: &JobSpec, error: &JobError) -> Diagnostics {
    let mut advice = None;
    if matches!(error, JobError::Failed { .. })
        && let Ok(fleet) = reconcile::store::read_fleet(cluster).await
    {
        advice = domain_automation::job::report::way_back(spec, &fleet);
    }
    diagnose::job::error(doing, &spec.name, error, advice)
}

fn context(cluster: &Cluster, call: &Call, limit: Option<Duration>, timeout: Duration) -> Context {
    Context::new(
        cluster,
        &Deadline::new(call.stop_token(), limit.unwrap_or(PREPARATION + timeout)),
    )
}

fn applied(cluster: &Cluster, mut state: Value, entry: &Entry<JobSpec>) -> Applied {
    model::set_outputs(&mut state, entry);
    if state.attr("steps").is_unknown() {
        state.set_attr("steps", Value::List(Vec::new()));
    }
    let spec = entry
        .spec
        .as_ref()
        .filter(|spec| spec.schedule.is_none() && entry.is_idle());
    let private = Private {
        succeeded: spec.map(JobSpec::hash),
        ..Private::of(cluster.client.known_cluster(), &JobRecord::default())
    };
    Applied::new(state).private(private.write())
}

fn failed(state: Value, private: Vec<u8>, diagnostics: Diagnostics) -> Applied {
    Applied {
        state,
        private,
        diagnostics,
    }
}
