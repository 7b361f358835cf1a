//! Converts OpenTofu's requests to the inputs of `reconcile::app`, before any request goes to Incus.

use domain_spec::app::AppSpec;
use domain_spec::app::declared::SpecError;
use reconcile::app::{ApplyRequest, Destroy};
use tfplugin::{CreateRequest, Diagnostic, Diagnostics, UpdateRequest, Value};

use super::super::model::{declared, secrets};
use super::super::private::Private;
use super::super::{import, state};
use crate::diagnose;

/// Returns the input for creating an app that `owner` will own.
pub(super) fn for_create(
    request: &CreateRequest,
    owner: &str,
) -> Result<ApplyRequest, Diagnostics> {
    Ok(ApplyRequest {
        spec: spec_of(&request.config)?,
        secrets: secrets(&request.config),
        backup_secrets: crate::resources::protection::secrets(&request.config),
        owner: owner.to_owned(),
        is_new: true,
        imported: Vec::new(),
        declaration: state::declaration(&request.planned),
        waits: request.planned.attr("wait").as_bool().unwrap_or(true),
        needs: declared(&request.config).needs(),
        agent_settings: super::super::model::agent_settings_with_secrets(&request.config),
    })
}

/// Returns the input for updating an app.
pub(super) fn for_update(request: &UpdateRequest) -> Result<ApplyRequest, Diagnostics> {
    let text = |object: &Value, name| object.attr(name).as_str().map(str::to_owned);
    let mut spec = spec_of(&request.config)?;
    // If the plan showed a digest, the apply must use exactly that image.
    spec.image.digest = text(&request.planned, "image_digest");
    Ok(ApplyRequest {
        spec,
        secrets: secrets(&request.config),
        backup_secrets: crate::resources::protection::secrets(&request.config),
        owner: text(&request.prior, "owner").unwrap_or_default(),
        is_new: false,
        imported: import::imported_instances(&request.prior),
        declaration: state::declaration(&request.planned),
        waits: request.planned.attr("wait").as_bool().unwrap_or(true),
        needs: declared(&request.config).needs(),
        agent_settings: super::super::model::agent_settings_with_secrets(&request.config),
    })
}

/// Returns the input for destroying an app. `noted` is the private state from the last refresh or plan.
pub(super) fn for_destroy(name: &str, prior: &Value, noted: Option<&Private>) -> Destroy {
    // `on_destroy` only takes effect once applied, so read it from the prior state.
    let on_destroy = prior.attr("on_destroy").attr("delete_volumes");
    let deletes_volumes = on_destroy.as_bool().unwrap_or_default()
        // Keep the volumes if the destroy is part of a replacement, or might be (the private state is missing).
        && noted.is_some_and(|noted| !noted.replaced);
    let volumes = || {
        declared(prior)
            .spec()
            .map(|spec| spec.data_volumes().into_owned())
    };
    Destroy {
        app: name.to_owned(),
        owner: prior.attr("owner").as_str().map(str::to_owned),
        volumes: deletes_volumes.then(|| volumes().unwrap_or_default()),
        keeps_unfinished: noted.is_some_and(|noted| noted.is_resumed_by_create(prior)),
    }
}

/// Validates the configuration again, now that all values are known, and returns its spec.
fn spec_of(config: &Value) -> Result<AppSpec, Diagnostics> {
    match declared(config).spec() {
        Ok(spec) => Ok(spec),
        Err(SpecError::Refused(issues)) => Err(diagnose::issues(&issues)),
        Err(SpecError::Unknown) => Err(Diagnostic::error(
            "The declaration of an app is not known at apply",
        )
        .detail("OpenTofu sent unknown values during the apply, which should never happen. Please report this as a bug.")
        .into()),
    }
}
