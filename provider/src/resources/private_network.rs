//! The `homelab_private_network` resource: a network across all members, whose apps reach each other by name.

mod schema;
mod state;

use core::time::Duration;
use std::sync::Arc;

use async_trait::async_trait;
use domain_spec::app::declared::SpecError;
use domain_workloads::networking::admit::check_is_new;
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::error::Error;
use reconcile::networking::private_network;
use reconcile::observe::facts;
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest, Imported,
    Plan, ReadRequest, ReadState, Resource, Schema, Timeouts, UpdateRequest, Value,
};
use tokio::time::timeout;

use super::warnings::TIME_LIMIT;
use crate::given::from_declaration;
use crate::session::Session;
use crate::{diagnose, owner};
use state::{Private, name_of};

/// The timeout for a create, update or destroy if `timeouts` doesn't set one.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10 * 60);

pub(crate) struct PrivateNetwork {
    session: Arc<Session>,
}

impl PrivateNetwork {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self { session }
    }

    async fn context(
        &self,
        private: &[u8],
        call: &Call,
        limit: Option<Duration>,
    ) -> Result<Context, Diagnostic> {
        let cluster = self
            .session
            .cluster_to_write(Private::read(private).cluster())
            .await?;
        Ok(Context::new(
            &cluster,
            &Deadline::new(call.stop_token(), limit.unwrap_or(DEFAULT_TIMEOUT)),
        ))
    }

    async fn try_create(
        &self,
        request: CreateRequest,
        call: &Call,
    ) -> Result<Applied, Diagnostics> {
        let spec = state::spec(&request.config).map_err(|error| match error {
            SpecError::Refused(issues) => diagnose::issues(&issues),
            SpecError::Unknown => {
                Diagnostic::error("A value of the private network is still unknown").into()
            }
        })?;
        let (mut state, owner) = (request.planned, owner::new()?);
        let context = self
            .context(&[], call, Timeouts::from(state.attr("timeouts")).create)
            .await?;
        let record = run(
            &context,
            "Creating",
            &spec.name,
            private_network::create(&context, &spec, &owner),
        )
        .await?;
        state::set_outputs(&mut state, &record);
        let mut applied = Applied::new(state).private(Private::write(&context.cluster, Vec::new()));
        applied
            .diagnostics
            .extend(self.session.notices(&context.cluster));
        Ok(applied)
    }
}

#[async_trait]
impl Resource for PrivateNetwork {
    fn schema(&self) -> Schema {
        schema::schema()
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        if let Err(SpecError::Refused(issues)) = state::spec(config) {
            diagnostics.extend(diagnose::issues(&issues));
        }
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        if let Some(name) = plan.config.attr("name").as_str() {
            plan.diagnostics.extend(
                self.session
                    .networks
                    .add_network(name, state::spec(plan.config).ok()),
            );
        }
        let steps = Private::read(&plan.private).steps;
        if plan.is_create() {
            plan.set("steps", Value::List(Vec::new()));
        } else if plan.is_update() && !steps.is_empty() {
            plan.set(
                "steps",
                Value::List(steps.into_iter().map(Value::from).collect()),
            );
        }
    }

    async fn check_plan(&self, config: &Value, prior: &Value, _call: &Call) -> Diagnostics {
        let check = async {
            // OpenTofu plans a replacement a second time, as a create.
            let spec = state::spec(config)
                .ok()
                .filter(|_| prior.is_null() && !self.session.first_plan.has_ended())?;
            let cluster = self.session.cluster().ok()?;
            let snapshot = self.session.look(&cluster).await.ok()?;
            let mut found = diagnose::issues(
                &private_network::admit(&cluster, &spec, &snapshot)
                    .await
                    .ok()?
                    .err()
                    .unwrap_or_default(),
            );
            // This is only a warning, because the same plan may destroy the network under another address.
            if self
                .session
                .first_time(&format!("private network {}", spec.name))
            {
                found.extend(
                    check_is_new(&spec.name, snapshot.fleet.networks.get(&spec.name))
                        .map(diagnose::warning),
                );
            }
            Some(found)
        };
        timeout(TIME_LIMIT, Box::pin(check))
            .await
            .ok()
            .flatten()
            .unwrap_or_default()
    }

    async fn create(&self, request: CreateRequest, call: &Call) -> Applied {
        self.try_create(request, call)
            .await
            .unwrap_or_else(|diagnostics| Applied::failed(Value::Null, diagnostics))
    }

    async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
        let name = name_of(&request.current).to_owned();
        // The state has this network, so its replacement needs no warning that it exists.
        self.session.first_time(&format!("private network {name}"));
        let mut read = ReadState::from(request);
        let kept = Private::read(&read.private).cluster();
        if let Some(cluster) = self.session.cluster_to_read(kept, &mut read) {
            let refresh = async {
                let snapshot = self.session.look(&cluster).await?;
                let facts = facts::known(&cluster).await?;
                Ok::<_, Arc<Error>>(state::refresh(&cluster, &snapshot, &facts, &mut read)?)
            };
            if let Err(error) = refresh.await {
                read.diagnostics.extend(failed("Reading", &name, &error));
            }
            read.diagnostics.extend(self.session.notices(&cluster));
        }
        read
    }

    async fn update(&self, request: UpdateRequest, call: &Call) -> Applied {
        let name = name_of(&request.prior);
        let repair = async {
            let context = self
                .context(
                    &request.private,
                    call,
                    Timeouts::from(request.planned.attr("timeouts")).update,
                )
                .await?;
            run(
                &context,
                "Repairing",
                name,
                private_network::repair(&context, name),
            )
            .await?;
            Ok::<_, Diagnostics>(Private::write(&context.cluster, Vec::new()))
        };
        match repair.await {
            Ok(private) => Applied::new(request.planned).private(private),
            Err(diagnostics) => {
                Applied::failed(request.prior, diagnostics).private(request.private)
            }
        }
    }

    async fn delete(&self, request: DeleteRequest, call: &Call) -> Applied {
        let (name, owner) = (
            name_of(&request.prior),
            request.prior.attr("owner").as_str().unwrap_or_default(),
        );
        let destroy = async {
            let context = self
                .context(
                    &request.private,
                    call,
                    Timeouts::from(request.prior.attr("timeouts")).delete,
                )
                .await?;
            run(
                &context,
                "Destroying",
                name,
                private_network::destroy(&context, name, owner),
            )
            .await
        };
        match destroy.await {
            Ok(users) => Applied {
                diagnostics: Diagnostics::from_iter(stays(name, &users)),
                ..Applied::new(Value::Null)
            },
            Err(diagnostics) => {
                Applied::failed(request.prior, diagnostics).private(request.private)
            }
        }
    }

    /// The refresh that follows reads the rest.
    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        Imported {
            state: from_declaration(
                &schema::schema(),
                &serde_json::json!({ "name": request.id }),
            ),
            private: Vec::new(),
            diagnostics: Diagnostics::new(),
        }
    }
}

/// Runs a change until the deadline of `context`.
async fn run<T>(
    context: &Context,
    doing: &str,
    name: &str,
    change: impl Future<Output = Result<T, Error>>,
) -> Result<T, Diagnostics> {
    let result = context
        .deadline
        .run_step(Box::pin(change))
        .await
        .ok_or_else(|| {
            Diagnostic::error(format!(
                "{doing} the private network {name} was stopped or took too long"
            ))
            .detail("Apply again to continue. To allow more time, raise the limit in `timeouts`.")
        })?;
    result.map_err(|error| failed(doing, name, &error))
}

fn failed(doing: &str, name: &str, error: &Error) -> Diagnostics {
    match error {
        Error::Preflight { issues, .. } => diagnose::issues(issues),
        _ => Diagnostic::error(format!("{doing} the private network {name} failed"))
            .detail(diagnose::cluster(error).detail)
            .into(),
    }
}

fn stays(name: &str, users: &[String]) -> Option<Diagnostic> {
    (!users.is_empty()).then(|| {
        Diagnostic::warning(format!("The private network {name} goes with its last app"))
            .detail(format!("It still had {}. Unless this apply has changed them, remove it from their `private_networks`.", users.join(", ")))
    })
}
