//! Fills in the attributes that a configuration may leave out. The state has their values, so a user can delete such a
//! line and keep an empty plan.

use domain_spec::app::AppType;
use tfplugin::{Diagnostic, Value};

pub(super) const ATTRIBUTES: [&str; 3] = ["type", "replicas", VERSION];

const VERSION: &str = "secrets_wo_version";

/// Returns `config` with the defaults. `prior` is null for a new app.
pub(in crate::resources) fn fill(config: &Value, prior: &Value) -> Value {
    let mut filled = config.clone();
    if config.is_null() {
        return filled;
    }
    let is_set = |name| !config.attr(name).is_null();
    if !is_set("type") {
        filled.set_attr("type", AppType::GenericExclusive.name());
    }
    if !is_set("replicas") && is_set("stack") {
        filled.set_attr("replicas", "1");
    }
    fill_secrets_version(&mut filled, prior);
    filled
}

/// Only a version that the user has written replaces the stored secrets.
pub(in crate::resources) fn fill_secrets_version(config: &mut Value, prior: &Value) {
    if config.attr(VERSION).is_null() && !config.attr("secrets_wo").is_null() {
        match prior.attr(VERSION) {
            Value::Null => config.set_attr(VERSION, 0_u64),
            version => config.set_attr(VERSION, version.clone()),
        }
    }
}

/// Refuses a result of [`fill`] that has no `replicas`.
pub(super) fn check(filled: &Value) -> Option<Diagnostic> {
    filled.attr("replicas").is_null().then(|| {
        Diagnostic::error("The argument \"replicas\" is required")
            .detail("Add `replicas = 1`, a higher number, or `replicas = \"per-node\"`. Only an app in a stack may leave it out.")
    })
}
