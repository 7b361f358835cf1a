//! What OpenTofu's values declare, as `reconcile::app` takes it. All of them are read before anything is sent.

use domain::app::spec::AppSpec;
use domain::app::spec::declared::NotASpec;
use reconcile::app::{Destroy, Wanted};
use tfplugin::{CreateRequest, Diagnostic, Diagnostics, UpdateRequest, Value};

use super::super::model::{declared, secrets};
use super::super::private::Private;
use super::super::{import, state};
use crate::diagnose;

/// An app that `owner` creates.
pub(super) fn new(request: &CreateRequest, owner: &str) -> Result<Wanted, Diagnostics> {
    Ok(Wanted {
        spec: spec_of(&request.config)?,
        secrets: secrets(&request.config),
        owner: owner.to_owned(),
        is_new: true,
        imported: Vec::new(),
        declaration: state::declaration(&request.planned),
        waits: request.planned.attr("wait").as_bool().unwrap_or(true),
    })
}

/// An app as its owner changes it.
pub(super) fn changed(request: &UpdateRequest) -> Result<Wanted, Diagnostics> {
    let text = |object: &Value, name| object.attr(name).as_str().map(str::to_owned);
    let mut spec = spec_of(&request.config)?;
    // If the plan has shown a digest, workloads are made from that image.
    spec.image.digest = text(&request.planned, "image_digest");
    Ok(Wanted {
        spec,
        secrets: secrets(&request.config),
        owner: text(&request.prior, "owner").unwrap_or_default(),
        is_new: false,
        imported: import::named(&request.prior),
        declaration: state::declaration(&request.planned),
        waits: request.planned.attr("wait").as_bool().unwrap_or(true),
    })
}

/// An app that is to go. `noted` is what the last Read or plan has noted.
pub(super) fn gone(name: &str, prior: &Value, noted: Option<&Private>) -> Destroy {
    // What was never applied does not count, so the state says whether the data goes, too.
    let on_destroy = prior.attr("on_destroy").attr("delete_volumes");
    let deletes_volumes = on_destroy.as_bool().unwrap_or_default()
        // A replacement keeps the data. Without a note it is not known whether this is one.
        && noted.is_some_and(|noted| !noted.replaced);
    let volumes = || declared(prior).spec().map(|spec| spec.volumes);
    Destroy {
        app: name.to_owned(),
        owner: prior.attr("owner").as_str().map(str::to_owned),
        volumes: deletes_volumes.then(|| volumes().unwrap_or_default()),
        keeps_unfinished: noted.is_some_and(|noted| noted.is_taken_up(prior)),
    }
}

/// What can be applied. Everything is known in an apply, and was checked before; it is checked again rather than believed.
fn spec_of(config: &Value) -> Result<AppSpec, Diagnostics> {
    match declared(config).spec() {
        Ok(spec) => Ok(spec),
        Err(NotASpec::Refused(issues)) => Err(diagnose::issues(&issues)),
        Err(NotASpec::Unknown) => Err(Diagnostic::error(
            "The declaration of an app is not known at apply",
        )
        .detail("OpenTofu sent unknown values where it promises known ones. Please report this.")
        .into()),
    }
}
