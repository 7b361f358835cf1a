//! The PlanResourceChange RPC: computes the plan, then runs the resource's check of that plan.

use super::{Server, failed};
use crate::wire::tfplugin6 as message;
use crate::{Value, planning, redact};

impl Server {
    pub(super) async fn plan(
        &self,
        request: message::plan_resource_change::Request,
    ) -> message::plan_resource_change::Response {
        let shared = self.shared.clone();
        let planned = self.shared.calls.run(move |call| async move {
            let kind = shared.resources.find(&request.type_name)?;
            let before = request.prior_identity.clone();
            let mut request = kind.plan_request(request)?;
            // Ignore the prior identity in a create: if the create is part of a replacement, it is the old object's.
            let before = before.filter(|_| !request.prior.is_null());
            let (config, prior) = (request.config.clone(), request.prior.clone());
            tokio::select! {
                biased;
                () = kind.handler.before_plan(&config, &prior, &mut request.private) => {}
                () = call.until_stopped() => {}
            }
            let mut planned = planning::plan(&*kind.handler, kind.schema(), request);
            if !planned.diagnostics.has_errors() {
                let found = if planned.state.is_null() {
                    kind.handler.check_destroy(&prior, &call).await
                } else if planned.state == prior {
                    if let Some(name) = kind.handler.force_update(&config, &prior).await {
                        planned.state.set_attr(name, Value::Unknown);
                    }
                    kind.handler.check_unchanged(&config, &prior, &call).await
                } else {
                    kind.handler.check_plan(&config, &prior, &call).await
                };
                planned
                    .diagnostics
                    .extend(redact::redact_credentials(&config, found));
            }
            Ok(kind.plan_response(planned, before.as_ref()))
        });
        planned
            .await
            .unwrap_or_else(|failure| message::plan_resource_change::Response {
                diagnostics: failed(failure),
                ..Default::default()
            })
    }
}
