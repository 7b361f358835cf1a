//! Carries out a change: it checks and stores the record, publishes the documents of the devices, and waits for them.

use core::time::Duration;

use domain::device::fleet::{self, Record, Refusal};
use domain::device::report::Snapshot;
use domain::device::wait::{Subject, Verdict};
use nats::{Kind, Operator, Outcome};
use serde_json::Value as Json;
use tfplugin::{Applied, Call, Diagnostic, Diagnostics, Timeouts, Value};

use super::server::{NatsServer, failed};
use super::{Declaration, name_of, warning};
use crate::given::attributes_json;

/// A small device needs minutes to pull an image.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// How many devices a message names.
const NAMED_DEVICES: usize = 10;

/// Creates or updates. `prior` is null for a create. Once the record is stored, the state is the planned one.
pub(super) async fn apply<D: Declaration>(
    server: &NatsServer,
    config: &Value,
    prior: Value,
    mut state: Value,
    call: &Call,
) -> Applied {
    let name = name_of(config);
    let (operator, owner, revision) =
        match store::<D>(server, config, prior.attr("owner").as_str(), &state).await {
            Ok(stored) => stored,
            Err(diagnostics) => {
                return Applied {
                    diagnostics,
                    ..Applied::new(prior)
                };
            }
        };
    state.set_attr("owner", owner);
    for name in D::OBSERVED.iter().chain(&["revision"]) {
        state.set_attr(name, Value::Null);
    }
    let timeouts = Timeouts::from(state.attr("timeouts"));
    let limit = if prior.is_null() {
        timeouts.create
    } else {
        timeouts.update
    };
    let diagnostics = match finish(operator, D::subject(name), &state, limit, call).await {
        Ok((snapshot, mut diagnostics)) => {
            state.set_attr("revision", revision);
            let warnings = D::observe(&snapshot, name, &mut state);
            if diagnostics.is_empty() {
                diagnostics.extend(warnings);
            }
            diagnostics
        }
        Err(diagnostic) => diagnostic.into(),
    };
    Applied {
        diagnostics,
        ..Applied::new(state)
    }
}

/// Returns the owner and the revision of the new record. Changes nothing if it finds a problem.
async fn store<'a, D: Declaration>(
    server: &'a NatsServer,
    config: &Value,
    owner: Option<&str>,
    planned: &Value,
) -> Result<(&'a Operator, String, u64), Diagnostics> {
    let (name, operator) = (name_of(config), server.to_write().await?);
    if let Some(password) = config.attr("password_wo").as_str() {
        server.check_login(name, password).await?;
    }
    let _alone = server.admission.lock().await;
    let subject = D::subject(name);
    let mut fleet = operator.fleet(subject.device()).await.map_err(failed)?;
    // The planned state lacks the write-only values.
    let (stored, declaration) = (
        D::records(&fleet).get(name),
        attributes_json(planned, D::STORED),
    );
    let kept = stored
        .map(|stored| stored.admit(owner, &declaration))
        .transpose()
        .map_err(|refusal| refused(D::KIND, name, refusal))?;
    let owner = kept
        .flatten()
        .or(owner)
        .map_or_else(crate::owner::new, |owner| Ok(owner.to_owned()))?;
    let settings = D::settings(
        config,
        stored
            .and_then(|stored| stored.value())
            .map(|record| &record.settings),
    )?;
    let (record, expected) = (
        Record {
            owner,
            declaration,
            settings,
        },
        stored.map_or(0, |stored| stored.revision.sequence),
    );
    fleet::propose(D::records_mut(&mut fleet), name, record.clone());
    let conflicts = fleet.problems(subject.app());
    if !conflicts.is_empty() {
        let error = Diagnostic::error("A device can't run its apps together");
        return Err(error
            .detail(format!(
                "{}\n\nChange one of the apps, or where it runs.",
                conflicts.join("\n")
            ))
            .into());
    }
    let revision = operator
        .write(D::KIND, name, Some(&record), expected)
        .await
        .map_err(failed)?;
    Ok((operator, record.owner, revision))
}

pub(super) async fn delete<D: Declaration>(
    server: &NatsServer,
    prior: &Value,
    call: &Call,
) -> Result<Diagnostics, Diagnostic> {
    let (name, operator) = (name_of(prior), server.to_write().await?);
    let subject = D::subject(name);
    let fleet = operator.fleet(subject.device()).await.map_err(failed)?;
    if let Some(stored) = D::records(&fleet).get(name) {
        match stored.admit(
            Some(prior.attr("owner").as_str().unwrap_or_default()),
            &Json::Null,
        ) {
            Ok(None) => {}
            Ok(Some(_)) => drop(
                operator
                    .write::<()>(D::KIND, name, None, stored.revision.sequence)
                    .await
                    .map_err(failed)?,
            ),
            Err(Refusal::OtherOwner) => return Ok(warning(other_owner(D::KIND, name)).into()),
            Err(Refusal::Unreadable) => return Err(unreadable(D::KIND, name)),
        }
    }
    let limit = Timeouts::from(prior.attr("timeouts")).delete;
    Ok(finish(operator, subject, prior, limit, call).await?.1)
}

/// Publishes, and waits unless `wait` is false.
async fn finish(
    operator: &Operator,
    subject: Subject<'_>,
    state: &Value,
    limit: Option<Duration>,
    call: &Call,
) -> Result<(Snapshot, Diagnostics), Diagnostic> {
    let fleet = operator.publish(subject.device()).await.map_err(failed)?;
    if state.attr("wait").as_bool() == Some(false) {
        return Ok((
            operator
                .observe(fleet, subject.device())
                .await
                .map_err(failed)?,
            Diagnostics::new(),
        ));
    }
    let stop = call.stop_token();
    let give_up = async {
        drop(tokio::time::timeout(limit.unwrap_or(DEFAULT_TIMEOUT), stop.cancelled()).await)
    };
    let outcome = operator
        .wait(fleet, subject, give_up)
        .await
        .map_err(failed)?;
    let diagnostics = describe(subject, &outcome);
    Ok((outcome.snapshot, diagnostics))
}

fn describe(subject: Subject<'_>, outcome: &Outcome) -> Diagnostics {
    let (mut failures, mut waiting) = (Vec::new(), Vec::new());
    for (device, verdict) in &outcome.verdicts {
        match verdict {
            Verdict::Reached => {}
            Verdict::Failed(error) => failures.push(format!("{device}: {error}")),
            Verdict::Waiting(error) => waiting.push(format!(
                "{device}: {}",
                error.as_deref().unwrap_or("it has not finished")
            )),
        }
    }
    let (what, after_failure) = match subject {
        Subject::App(app) => (
            format!("app {app}"),
            "The devices keep trying. Correct the cause, or change the app and apply again.",
        ),
        Subject::Device(device) => (
            format!("device {device}"),
            "The device keeps its agent. Correct the cause, and apply again.",
        ),
    };
    let all = [
        (
            Diagnostic::error(format!("The change of {what} has failed")),
            failures,
            after_failure,
        ),
        (
            Diagnostic::error(format!("The apply has stopped waiting for {what}")),
            waiting,
            "The change is published, and the devices continue. Run `homelabctl status`, or raise `timeouts`.",
        ),
        (
            Diagnostic::warning(format!(
                "The change of {what} waits for devices that are offline"
            )),
            outcome.offline.iter().cloned().collect(),
            "Each gets the newest version when it connects. Run `sudo homelabctl device install` on a new device.",
        ),
    ];
    let needed = all.into_iter().filter(|(_, lines, _)| !lines.is_empty());
    needed
        .map(|(diagnostic, lines, advice)| {
            diagnostic.detail(format!("{}\n\n{advice}", shorten(lines)))
        })
        .collect()
}

fn shorten(mut lines: Vec<String>) -> String {
    if lines.len() > NAMED_DEVICES {
        let more = lines.drain(NAMED_DEVICES..).count();
        lines.push(format!("and {more} more"));
    }
    lines.join("\n")
}

fn refused(kind: Kind, name: &str, refusal: Refusal) -> Diagnostic {
    match refusal {
        Refusal::Unreadable => unreadable(kind, name),
        Refusal::OtherOwner => other_owner(kind, name),
    }
}

pub(super) fn unreadable(kind: Kind, name: &str) -> Diagnostic {
    Diagnostic::error(format!("This provider can't read the record of {} {name}", kind.as_str()))
        .detail("A later version has written it, or it is damaged. The provider leaves it alone. Upgrade the provider.")
}

pub(super) fn other_owner(kind: Kind, name: &str) -> Diagnostic {
    Diagnostic::error(format!("Another configuration owns {} {name}", kind.as_str())).detail(format!(
        "The provider leaves it alone. Choose another name, or take it over: `tofu import ADDRESS {name}`. If this state has it, \
         run `tofu state rm ADDRESS` first."
    ))
}
