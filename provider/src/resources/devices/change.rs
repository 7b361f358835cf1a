//! Carries out a change: it checks and stores the record, publishes the documents of the devices, and waits for them.

use core::time::Duration;

use domain_devices::inventory::{self, Inventory, Record};
use domain_devices::ownership::{Prior, RecordState};
use domain_devices::report::Snapshot;
use domain_devices::status::Status;
use domain_devices::wait::Subject;
use nats::Operator;
use tfplugin::{Applied, Call, DeleteRequest, Diagnostic, Diagnostics, Timeouts, Value};
use tokio::time::{Instant, timeout};

use super::server::{NatsServer, failed};
use super::{Declaration, messages, name_of, refresh};
use crate::given::attributes_json;

/// A small device needs minutes to pull an image.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// How long a refused change waits for another one of the same apply, which may free its name or its port.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(3);

/// A stored record that the devices don't have yet.
struct Change<'a> {
    operator: &'a Operator,
    subject: Subject<'a>,
    /// The status of a changed device before the change.
    before: Option<Status>,
}

/// Creates or updates. The state of `applied` is the prior one, and becomes the planned one once the record is stored.
pub(super) async fn apply<D: Declaration>(
    server: &NatsServer,
    config: &Value,
    mut applied: Applied,
    mut state: Value,
    call: &Call,
) -> Applied {
    let (name, prior) = (
        name_of(config),
        refresh::prior(&applied.state, &applied.private),
    );
    let (change, owner) = match store::<D>(server, config, prior.as_ref(), &state).await {
        Ok(stored) => stored,
        Err(diagnostics) => {
            return Applied {
                diagnostics,
                ..applied
            };
        }
    };
    state.set_attr("owner", owner);
    for name in D::OBSERVED.iter().chain(&["revision"]) {
        state.set_attr(name, Value::Null);
    }
    let timeouts = Timeouts::from(state.attr("timeouts"));
    let limit = if prior.is_none() {
        timeouts.create
    } else {
        timeouts.update
    };
    let diagnostics = match change.finish(&state, limit, call).await {
        Ok((mut snapshot, mut diagnostics)) => {
            let revision = snapshot.fleet.revision(D::subject(name));
            applied.private = refresh::to_private(revision);
            state.set_attr(
                "revision",
                revision
                    .filter(|_| !diagnostics.has_errors())
                    .map(|revision| revision.sequence),
            );
            snapshot.forget_refusals();
            let warnings = D::observe(&snapshot, name, &mut state);
            if diagnostics.is_empty() {
                diagnostics.extend(warnings);
            }
            diagnostics
        }
        Err(diagnostic) => diagnostic.into(),
    };
    Applied {
        state,
        diagnostics,
        ..applied
    }
}

/// Returns the owner of the new record. Doesn't store it if there is a problem.
async fn store<'a, D: Declaration>(
    server: &'a NatsServer,
    config: &'a Value,
    prior: Option<&Prior>,
    planned: &Value,
) -> Result<(Change<'a>, String), Diagnostics> {
    let (name, operator) = (name_of(config), server.to_write().await?);
    if let Some(password) = config.attr("password_wo").as_str() {
        server.check_login(name, password).await?;
    }
    let subject = D::subject(name);
    loop {
        let alone = server.admission.lock().await;
        let fleet = operator
            .repaired_fleet(subject.device())
            .await
            .map_err(failed)?;
        let (expected, before) = (
            sequence(&fleet, subject),
            subject
                .device()
                .and_then(|device| fleet.status(device))
                .cloned(),
        );
        match admit::<D>(fleet, config, prior, planned) {
            Ok(record) => {
                operator
                    .write(D::KIND, name, Some(&record), expected)
                    .await
                    .map_err(failed)?;
                server.written.notify_waiters();
                return Ok((
                    Change {
                        operator,
                        subject,
                        before,
                    },
                    record.owner,
                ));
            }
            Err(refusal) => {
                let written = server.written.notified();
                drop(alone);
                timeout(ADMISSION_TIMEOUT, written)
                    .await
                    .map_err(|_| refusal)?;
            }
        }
    }
}

fn admit<D: Declaration>(
    mut fleet: Inventory,
    config: &Value,
    prior: Option<&Prior>,
    planned: &Value,
) -> Result<Record<D::Settings>, Diagnostics> {
    let (name, declaration) = (
        name_of(config),
        attributes_json(&D::schema(), planned, D::STORED),
    );
    let subject = D::subject(name);
    let owner = fleet
        .admit(subject, prior, &declaration)
        .map_err(|refusal| messages::refused(D::KIND, name, refusal))?;
    let owner = owner.map_or_else(crate::owner::new, Ok)?;
    let previous = D::records(&fleet)
        .get(name)
        .and_then(|stored| stored.value())
        .filter(|record| record.owner == owner);
    let settings = D::settings(config, previous.map(|record| &record.settings))?;
    let record = Record {
        owner,
        declaration,
        settings,
    };
    inventory::propose(D::records_mut(&mut fleet), name, record.clone());
    match fleet.problems(subject.app()).as_slice() {
        [] => Ok(record),
        problems => Err(messages::conflicts(problems).into()),
    }
}

pub(super) async fn delete<D: Declaration>(
    server: &NatsServer,
    request: &DeleteRequest,
    call: &Call,
) -> Result<Diagnostics, Diagnostic> {
    let state = &request.prior;
    let (name, operator) = (name_of(state), server.to_write().await?);
    let (subject, alone) = (D::subject(name), server.admission.lock().await);
    let fleet = operator
        .repaired_fleet(subject.device())
        .await
        .map_err(failed)?;
    match fleet.record_state(subject, refresh::prior(state, &request.private).as_ref()) {
        RecordState::Current | RecordState::Stale => {
            operator
                .write::<()>(D::KIND, name, None, sequence(&fleet, subject))
                .await
                .map_err(failed)?;
            server.written.notify_waiters();
        }
        RecordState::Deleted => {}
        RecordState::Foreign => return Ok(messages::taken_over(D::KIND, name).into()),
        RecordState::Unreadable => return Err(messages::unreadable(D::KIND, name)),
    }
    drop(alone);
    let (change, limit) = (
        Change {
            operator,
            subject,
            before: None,
        },
        Timeouts::from(state.attr("timeouts")).delete,
    );
    Ok(change.finish(state, limit, call).await?.1)
}

fn sequence(fleet: &Inventory, subject: Subject<'_>) -> u64 {
    fleet
        .revision(subject)
        .map_or(0, |revision| revision.sequence)
}

impl Change<'_> {
    /// Publishes, and waits unless `wait` is false.
    async fn finish(
        self,
        state: &Value,
        limit: Option<Duration>,
        call: &Call,
    ) -> Result<(Snapshot, Diagnostics), Diagnostic> {
        let Self {
            operator,
            subject,
            before,
        } = self;
        let fleet = operator.publish(subject.device()).await.map_err(failed)?;
        if state.attr("wait").as_bool() == Some(false) {
            return Ok((
                operator.observe(fleet).await.map_err(failed)?,
                Diagnostics::new(),
            ));
        }
        let stop = call.stop_token();
        let (started, limit) = (Instant::now(), limit.unwrap_or(DEFAULT_TIMEOUT));
        let give_up = || async {
            drop(timeout(limit.saturating_sub(started.elapsed()), stop.cancelled()).await)
        };
        let mut outcome = operator
            .wait(fleet, subject, before.clone(), give_up())
            .await
            .map_err(failed)?;
        if outcome.snapshot.fleet.has_refusals() {
            let fleet = operator.publish(subject.device()).await.map_err(failed)?;
            outcome = operator
                .wait(fleet, subject, before, give_up())
                .await
                .map_err(failed)?;
        }
        let diagnostics = messages::describe(subject, &outcome);
        Ok((outcome.snapshot, diagnostics))
    }
}
