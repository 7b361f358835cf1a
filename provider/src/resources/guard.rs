//! Refuses to create or update a resource that has a setting which the apply would ignore: an unknown one, or a
//! changed secret without a new version.

pub(super) mod replacement;

use std::sync::Arc;

use async_trait::async_trait;
use serde_json::Value as Json;
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, IdentitySchema,
    ImportRequest, Imported, MoveRequest, Moved, Plan, ReadRequest, ReadState, Resource, Schema,
    UpdateRequest, Value,
};

use super::warnings::secret_check;
use crate::session::Session;
use crate::strict::{announce, announce_errors, refused};

/// The guarded resources, each with a computed attribute that others rarely use.
///
/// OpenTofu drops an unknown setting and stores no secret, so neither is a change, and no apply would see it. The plan
/// therefore makes that attribute unknown.
const MARKERS: [(&str, &str); 8] = [
    ("homelab_app", "last_error"),
    ("homelab_cluster_member", "join_state"),
    ("homelab_instance", "clusterable"),
    ("homelab_job", "revision"),
    ("homelab_private_network", "steps"),
    ("homelab_seed", "written"),
    ("homelab_stack", "revision"),
    ("homelab_trust", "steps"),
];

/// Adds the check to a resource that needs it.
pub(crate) fn guard(
    session: &Arc<Session>,
    type_name: &str,
    inner: Arc<dyn Resource>,
) -> Arc<dyn Resource> {
    match MARKERS.into_iter().find(|(name, _)| *name == type_name) {
        Some((type_name, marker)) => Arc::new(Guarded {
            session: Arc::clone(session),
            type_name,
            marker,
            inner,
        }),
        None => inner,
    }
}

struct Guarded {
    session: Arc<Session>,
    type_name: &'static str,
    marker: &'static str,
    inner: Arc<dyn Resource>,
}

impl Guarded {
    fn refusals(&self, config: &Value) -> Diagnostics {
        self.session.strict.check_settings(self.type_name, config)
    }

    /// Returns errors in strict mode, and otherwise warnings.
    async fn secrets(&self, config: &Value, prior: &Value) -> Diagnostics {
        let warnings = secret_check::of(&self.session, self.type_name, config, prior).await;
        self.session.strict.of_secrets(warnings)
    }

    /// Returns the warnings of a plan about the secrets.
    async fn announced_secrets(&self, config: &Value, prior: &Value) -> Diagnostics {
        if self.session.first_plan.has_ended() {
            return Diagnostics::new();
        }
        announce_errors(self.secrets(config, prior).await)
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl Resource for Guarded {
    async fn before_plan(&self, config: &Value, prior: &Value, private: &mut Vec<u8>) {
        self.inner.before_plan(config, prior, private).await;
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        self.inner.plan(plan);
        let refusals = self.refusals(plan.config);
        if plan.is_update() && !refusals.is_empty() {
            plan.set_unknown(self.marker);
            // A replacement would delete the resource before its create is refused.
            plan.requires_replace.clear();
        }
        if plan.is_create() && !refusals.is_empty() {
            plan.private = replacement::wrap(std::mem::take(&mut plan.private), &refusals);
        }
        // OpenTofu would hide these behind the warnings of `validate`, which have the same summaries.
        let renamed = refusals.into_iter().map(|one| Diagnostic {
            summary: format!("{} stops the apply", one.summary),
            ..one
        });
        plan.diagnostics
            .extend(announce(Diagnostics::new(), renamed.collect()));
    }

    async fn create(&self, mut request: CreateRequest, call: &Call) -> Applied {
        let refusals = self.refusals(&request.config);
        if refusals.has_errors() {
            return refused(Value::Null, Vec::new(), refusals);
        }
        // The user may have corrected the file after saving the plan.
        (request.private, _) = replacement::unwrap(request.private);
        self.inner.create(request, call).await
    }

    async fn update(&self, request: UpdateRequest, call: &Call) -> Applied {
        let refusals = self.refusals(&request.config);
        if refusals.has_errors() {
            return refused(request.prior, request.private, refusals);
        }
        let refusals = self.secrets(&request.config, &request.prior).await;
        if refusals.has_errors() {
            return refused(request.prior, request.private, refusals);
        }
        self.inner.update(request, call).await
    }

    fn schema(&self) -> Schema {
        self.inner.schema()
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        self.inner.validate(config, diagnostics);
    }

    async fn check_plan(&self, config: &Value, prior: &Value, call: &Call) -> Diagnostics {
        let mut found = self.inner.check_plan(config, prior, call).await;
        found.extend(self.announced_secrets(config, prior).await);
        found
    }

    async fn check_unchanged(&self, config: &Value, prior: &Value, call: &Call) -> Diagnostics {
        let mut found = self.inner.check_unchanged(config, prior, call).await;
        found.extend(self.announced_secrets(config, prior).await);
        found
    }

    async fn force_update(&self, config: &Value, prior: &Value) -> Option<&'static str> {
        let found = self.secrets(config, prior).await;
        found.has_errors().then_some(self.marker)
    }

    async fn check_destroy(&self, prior: &Value, call: &Call) -> Diagnostics {
        self.inner.check_destroy(prior, call).await
    }

    async fn read(&self, request: ReadRequest, call: &Call) -> ReadState {
        self.inner.read(request, call).await
    }

    async fn delete(&self, request: DeleteRequest, call: &Call) -> Applied {
        let (prior, (private, refusals)) = (request.prior, replacement::unwrap(request.private));
        if refusals.has_errors() {
            return refused(prior, private, refusals);
        }
        let request = DeleteRequest { prior, private };
        self.inner.delete(request, call).await
    }

    async fn import(&self, request: ImportRequest, call: &Call) -> Imported {
        self.inner.import(request, call).await
    }

    fn upgrade(&self, version: i64, raw: Json) -> Result<Json, Diagnostic> {
        self.inner.upgrade(version, raw)
    }

    fn identity(&self) -> Option<IdentitySchema> {
        self.inner.identity()
    }

    fn identity_of(&self, state: &Value) -> Value {
        self.inner.identity_of(state)
    }

    fn upgrade_identity(&self, version: i64, raw: Json) -> Result<Json, Diagnostic> {
        self.inner.upgrade_identity(version, raw)
    }

    fn move_state(&self, request: MoveRequest) -> Option<Result<Moved, Diagnostic>> {
        self.inner.move_state(request)
    }
}

#[cfg(test)]
mod tests {
    use tfplugin::Provider as _;

    use super::*;
    use crate::provider::Homelab;

    #[test]
    fn each_marker_is_a_computed_attribute() {
        let resources = Homelab::default().resources();
        for (type_name, marker) in MARKERS {
            let (_, resource) = resources
                .iter()
                .find(|(name, _)| *name == type_name)
                .expect("a resource");
            let attributes = resource.schema().attributes;
            assert!(
                attributes
                    .iter()
                    .any(|one| one.name == marker && one.computed && !one.optional),
                "{type_name}"
            );
        }
    }
}
