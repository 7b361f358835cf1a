//! `homelab_device` and `homelab_device_app`. Each is one record on the NATS server, so they share their life cycle.

mod app;
mod app_schema;
mod change;
mod device;
mod messages;
mod refresh;
mod renames;
mod server;

use std::sync::Arc;

use async_trait::async_trait;
use domain_devices::inventory::{Inventory, Records};
use domain_devices::report::Snapshot;
use domain_devices::wait::Subject;
use nats::Kind;
use serde::Serialize;
use tfplugin::{
    Applied, Attribute, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest,
    Imported, Plan, ReadRequest, ReadState, Resource, Schema, Severity, UpdateRequest, Value,
    timeouts_attribute,
};

use super::guard::replacement;
use crate::session::Session;
use crate::strict::{announce, announce_errors, refused};

pub(crate) use app::DeviceApp;
pub(crate) use device::Device;
pub(crate) use server::NatsServer;

/// What differs between the two resources.
pub(crate) trait Declaration: Default + Send + Sync + 'static {
    type Settings: Serialize + Clone + Send + Sync;
    const KIND: Kind;
    /// The attributes that the record holds. A change of any other one stays in the state.
    const STORED: &[&str];
    /// The attributes that come from the devices.
    const OBSERVED: &[&str];

    fn schema() -> Schema;
    fn validate(config: &Value) -> Diagnostics;
    fn settings(
        config: &Value,
        previous: Option<&Self::Settings>,
    ) -> Result<Self::Settings, Diagnostics>;
    fn subject(name: &str) -> Subject<'_>;
    fn records(fleet: &Inventory) -> &Records<Self::Settings>;
    fn records_mut(fleet: &mut Inventory) -> &mut Records<Self::Settings>;
    /// Returns the warnings about data that the plan leaves behind.
    fn check_data(&self, _plan: &Plan<'_>) -> Diagnostics {
        Diagnostics::new()
    }
    /// Returns what strict mode refuses in an update or a replacement, because it leaves data behind.
    fn refuse_data_loss(_config: &Value, _prior: &Value) -> Diagnostics {
        Diagnostics::new()
    }
    /// Returns a warning for the secrets that differ from the stored ones under the same version.
    fn unapplied_secrets(_config: &Value, _fleet: &Inventory) -> Diagnostics {
        Diagnostics::new()
    }
    /// Returns the other warnings that need the stored records.
    fn check_stored(config: &Value, fleet: &Inventory) -> Diagnostics;
    /// Sets the observed attributes, and returns a warning for each problem.
    fn observe(snapshot: &Snapshot, name: &str, state: &mut Value) -> Diagnostics;
}

pub(crate) struct RecordResource<D> {
    session: Arc<Session>,
    server: Arc<NatsServer>,
    declaration: D,
}

impl<D: Declaration> RecordResource<D> {
    pub(crate) fn new(session: &Arc<Session>, server: &Arc<NatsServer>) -> Self {
        Self {
            session: Arc::clone(session),
            server: Arc::clone(server),
            declaration: D::default(),
        }
    }

    /// Returns errors in strict mode, and otherwise warnings.
    async fn secrets(&self, config: &Value, prior: &Value) -> Diagnostics {
        if D::KIND != Kind::App || name_of(prior) != name_of(config) {
            return Diagnostics::new();
        }
        // The change itself reports a server that doesn't answer.
        let Ok(snapshot) = self.server.snapshot().await else {
            return Diagnostics::new();
        };
        self.session
            .strict
            .of_secrets(D::unapplied_secrets(config, &snapshot.fleet))
    }
}

#[async_trait]
impl<D: Declaration> Resource for RecordResource<D> {
    fn schema(&self) -> Schema {
        D::schema().attributes([
            Attribute::bool("wait").optional().describe(
                "Whether the apply waits for the devices that are online. The default is `true`. It never waits for the others.",
            ),
            timeouts_attribute(&["create", "update", "delete"]),
            Attribute::string("owner").computed().keep_prior().describe("A random ID that marks this configuration as the owner."),
            Attribute::number("revision").computed().describe(
                "The revision of the declaration on the NATS server. Null while an apply has something left to do.",
            ),
        ])
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        diagnostics.extend(D::validate(config));
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        let warnings = self.declaration.check_data(plan);
        if !plan.is_update() {
            return plan.diagnostics.extend(warnings);
        }
        let mut refusals = D::refuse_data_loss(plan.config, plan.prior);
        if !self.session.strict.is_on() {
            refusals = Diagnostics::new();
        }
        if refusals.has_errors() {
            plan.private = replacement::wrap(std::mem::take(&mut plan.private), &refusals);
        }
        plan.diagnostics.extend(announce(warnings, refusals));
        let writes = plan.prior.attr("revision").is_null()
            || D::STORED.iter().any(|name| plan.attr_changed(name));
        for name in D::OBSERVED.iter().chain(&["revision"]) {
            plan.set(
                name,
                if writes {
                    Value::Unknown
                } else {
                    plan.prior.attr(name).clone()
                },
            );
        }
    }

    async fn check_plan(&self, config: &Value, prior: &Value, call: &Call) -> Diagnostics {
        self.check_unchanged(config, prior, call).await
    }

    async fn check_unchanged(&self, config: &Value, prior: &Value, _call: &Call) -> Diagnostics {
        let snapshot = self
            .server
            .refreshed()
            .await
            .filter(|_| name_of(prior) == name_of(config));
        let Some(snapshot) = snapshot else {
            return Diagnostics::new();
        };
        let mut found = D::check_stored(config, &snapshot.fleet);
        found.extend(announce_errors(self.secrets(config, prior).await));
        found
    }

    async fn force_update(&self, config: &Value, prior: &Value) -> Option<&'static str> {
        self.secrets(config, prior)
            .await
            .has_errors()
            .then_some("revision")
    }

    async fn create(&self, request: CreateRequest, call: &Call) -> Applied {
        change::apply::<D>(
            &self.server,
            &request.config,
            Applied::new(Value::Null),
            request.planned,
            call,
        )
        .await
    }

    async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
        let (mut state, mut private) = (request.current, request.private);
        let diagnostics = match self.server.snapshot().await {
            Ok(snapshot) => refresh::run::<D>(&snapshot, &mut state, &mut private),
            // The server may be an app that this very apply repairs.
            Err(diagnostic) => warning(diagnostic).into(),
        };
        ReadState {
            state,
            private,
            diagnostics,
        }
    }

    async fn update(&self, request: UpdateRequest, call: &Call) -> Applied {
        let (private, mut refusals) = replacement::unwrap(request.private);
        refusals.extend(self.secrets(&request.config, &request.prior).await);
        if refusals.has_errors() {
            return refused(request.prior, private, refusals);
        }
        let unchanged = |state| Applied {
            private,
            ..Applied::new(state)
        };
        if !request.planned.attr("revision").is_unknown() {
            return unchanged(request.planned);
        }
        change::apply::<D>(
            &self.server,
            &request.config,
            unchanged(request.prior),
            request.planned,
            call,
        )
        .await
    }

    async fn delete(&self, mut request: DeleteRequest, call: &Call) -> Applied {
        let (private, refusals) = replacement::unwrap(request.private);
        if refusals.has_errors() {
            return refused(request.prior, private, refusals);
        }
        request.private = private;
        let diagnostics = change::delete::<D>(&self.server, &request, call)
            .await
            .unwrap_or_else(Into::into);
        Applied {
            diagnostics,
            ..Applied::new(Value::Null)
        }
    }

    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        let (name, mut state) = (&request.id, Value::object([]));
        let found = self.server.snapshot().await.and_then(|snapshot| {
            let record = D::records(&snapshot.fleet).get(name).and_then(|stored| stored.value());
            record.map(|record| refresh::restore::<D>(record, &mut state)).ok_or_else(|| {
                Diagnostic::error(format!("The {} {name:?} cannot be imported", D::KIND.as_str()))
                    .detail("The NATS server has no readable record of this name. Expected the value of `name`.")
            })
        });
        Imported::new(found.map(|()| state))
    }
}

fn name_of(object: &Value) -> &str {
    object.attr("name").as_str().unwrap_or_default()
}

fn warning(diagnostic: Diagnostic) -> Diagnostic {
    Diagnostic {
        severity: Severity::Warning,
        ..diagnostic
    }
}

fn finding(finding: domain_fleet::report::Finding) -> Diagnostic {
    let reason = finding
        .reason
        .map(|reason| format!("{reason}\n\n"))
        .unwrap_or_default();
    Diagnostic::warning(finding.summary).detail(format!("{reason}{}", finding.help))
}
