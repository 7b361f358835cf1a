//! The `homelab_trust` resource: the client certificates that the cluster trusts.

mod model;
mod plan;
mod schema;

use std::sync::Arc;

use async_trait::async_trait;
use domain_fleet::store::record::Record as _;
use domain_fleet::store::trust::TrustRecord;
use domain_spec::app::declared::SpecError;
use reconcile::error::Error;
use reconcile::trust::{self, Wanted};
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest, Imported,
    Plan, ReadRequest, ReadState, Resource, Schema, UpdateRequest, Value,
};

use crate::session::{NoCluster, Session};
use crate::{diagnose, owner};
use model::{Private, owner_of};

pub(crate) struct Trust {
    session: Arc<Session>,
}

impl Trust {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self { session }
    }

    /// Applies `config`, and returns the state that follows from `planned`.
    async fn apply(
        &self,
        (config, mut planned, private): (&Value, Value, &[u8]),
        owner: String,
        call: &Call,
    ) -> Result<Applied, Diagnostics> {
        let cluster = self
            .session
            .expected_cluster(Private::read(private).cluster());
        let cluster = cluster.map_err(NoCluster::diagnostic)?;
        let certificates = match model::declared(config).certificates() {
            Ok(certificates) => certificates,
            Err(SpecError::Refused(issues)) => return Err(diagnose::issues(&issues)),
            Err(SpecError::Unknown) => {
                return Err(Diagnostic::error("A certificate is not known at apply").into());
            }
        };
        planned.set_attr("owner", owner.as_str());
        let wanted = Wanted {
            certificates,
            owner,
            break_glass: model::break_glass(config)?,
        };
        self.session.about_to_write().await;
        let warnings = tokio::select! {
            result = Box::pin(trust::apply(&cluster, &wanted)) => result.map_err(|error| failed("Changing", &error))?,
            () = call.until_stopped() => return Err(stopped().into()),
        };
        if planned.attr("steps").is_unknown() {
            planned.set_attr("steps", Value::List(Vec::new()));
        }
        // OpenTofu would report it as drift if the next refresh added what it reads.
        let private = match Box::pin(trust::read(&cluster)).await {
            Ok((Some(record), seen)) => Private::on(&cluster).with_seen(record, seen),
            _ => Private::on(&cluster),
        };
        let mut applied = Applied::new(planned).private(private.write());
        applied.diagnostics.extend(diagnose::warnings(&warnings));
        applied.diagnostics.extend(self.session.notices(&cluster));
        Ok(applied)
    }

    async fn refresh(&self, read: &mut ReadState) -> Result<(), Diagnostics> {
        let kept = Private::read(&read.private).cluster();
        let Some(cluster) = self.session.cluster_to_read(kept, read) else {
            return Ok(());
        };
        let found = Box::pin(trust::read(&cluster)).await;
        let (record, seen) = found.map_err(|error| failed("Reading", &error))?;
        read.diagnostics.extend(self.session.notices(&cluster));
        let Some(record) = record.filter(|record| record.owner == owner_of(&read.state)) else {
            read.state = Value::Null;
            return Ok(());
        };
        read.private = Private::on(&cluster).with_seen(record, seen).write();
        Ok(())
    }

    async fn import_record(&self, id: &str) -> Result<Value, Diagnostics> {
        let cluster = self.session.cluster().map_err(NoCluster::diagnostic)?;
        let found = Box::pin(trust::read(&cluster)).await;
        let (record, _) = found.map_err(|error| failed("Importing", &error))?;
        let record = record.filter(|_| id == TrustRecord::PROFILE).ok_or_else(|| {
            Diagnostic::error("The trusted certificates cannot be imported").detail(
                "The import ID is `trust`, and works only if the fleet has had a `homelab_trust`. A new resource needs no \
                 import: it adopts the declared certificates that the cluster trusts already.",
            )
        })?;
        Ok(model::imported(&record))
    }
}

#[async_trait]
impl Resource for Trust {
    fn schema(&self) -> Schema {
        schema::schema()
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        match model::declared(config).certificates() {
            Err(SpecError::Refused(issues)) => diagnostics.extend(diagnose::issues(&issues)),
            _ => diagnostics.extend(model::break_glass(config).err()),
        }
    }

    async fn before_plan(&self, _config: &Value, _prior: &Value, private: &mut Vec<u8>) {
        let mut kept = Private::read(private);
        if let Some((_, seen)) = &mut kept.seen {
            seen.at = reconcile::clock::now();
            *private = kept.write();
        }
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        plan::plan(plan);
    }

    async fn create(&self, request: CreateRequest, call: &Call) -> Applied {
        let create = async {
            let values = (&request.config, request.planned, &[][..]);
            self.apply(values, owner::new()?, call).await
        };
        create
            .await
            .unwrap_or_else(|diagnostics| Applied::failed(Value::Null, diagnostics))
    }

    async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
        let mut read = ReadState::from(request);
        if let Err(diagnostics) = self.refresh(&mut read).await {
            read.diagnostics.extend(diagnostics);
        }
        read
    }

    async fn update(&self, request: UpdateRequest, call: &Call) -> Applied {
        let values = (&request.config, request.planned, &request.private[..]);
        let result = self.apply(values, owner_of(&request.prior).to_owned(), call);
        result.await.unwrap_or_else(|diagnostics| {
            Applied::failed(request.prior, diagnostics).private(request.private)
        })
    }

    async fn delete(&self, request: DeleteRequest, _call: &Call) -> Applied {
        let destroy = async {
            let kept = Private::read(&request.private).cluster();
            let cluster = self.session.cluster_to_write(kept).await?;
            let destroyed = Box::pin(trust::destroy(&cluster, owner_of(&request.prior))).await;
            destroyed.map_err(|error| failed("Destroying", &error))
        };
        let (state, diagnostics) = match destroy.await {
            Ok(warnings) => (Value::Null, diagnose::warnings(&warnings)),
            Err(diagnostics) => (request.prior, diagnostics),
        };
        Applied {
            diagnostics,
            ..Applied::new(state).private(request.private)
        }
    }

    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        Imported::new(self.import_record(&request.id).await)
    }
}

fn failed(doing: &str, error: &Error) -> Diagnostics {
    match error {
        Error::Preflight { issues, .. } => diagnose::issues(issues),
        _ => Diagnostic::error(format!("{doing} the trusted certificates failed"))
            .detail(diagnose::detail_with_hint(error))
            .into(),
    }
}

fn stopped() -> Diagnostic {
    Diagnostic::error("Changing the trusted certificates was stopped")
        .detail("The provider's own certificate still works. Apply again to finish.")
}
