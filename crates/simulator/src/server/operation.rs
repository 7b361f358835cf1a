//! Background operations. As in Incus 6.0.4, a wait reports a failed operation as an API error, and an operation is
//! dropped a few seconds after it ends.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::Incus;
use super::answer::{Answer, ApiError, HandlerResult};
use super::call::Call;
use super::member;

pub(super) use super::clock::now;

/// How long a finished operation can still be read.
const RETENTION: Duration = Duration::from_secs(5);

pub(super) struct Job {
    /// The operation's description, worded as in real Incus.
    pub(super) description: &'static str,
    pub(super) project: String,
    /// The member that runs the operation.
    pub(super) location: String,
    /// The URLs of the affected objects, by kind.
    pub(super) resources: Value,
    /// Whether the operation's URL includes the project. Real Incus includes it for requests forwarded between members.
    pub(super) names_project: bool,
}

/// The running and recently finished operations.
#[derive(Default)]
pub(super) struct Operations {
    counted: u64,
    by_id: BTreeMap<String, Operation>,
}

struct Operation {
    shown: Shown,
    project: String,
    outcome: watch::Sender<Option<Result<(), ApiError>>>,
    ended_at: Option<Instant>,
}

#[derive(Clone, Serialize)]
struct Shown {
    id: String,
    class: &'static str,
    description: &'static str,
    created_at: String,
    updated_at: String,
    status: &'static str,
    status_code: u16,
    resources: Value,
    metadata: Value,
    may_cancel: bool,
    err: String,
    location: String,
}

impl Operations {
    /// Returns a new UUID from a counter, so that runs are reproducible.
    pub(super) fn uuid(&mut self) -> String {
        self.counted += 1;
        format!("00000000-0000-4000-8000-{:012x}", self.counted)
    }

    /// Removes the first join token operation whose id and metadata satisfy `is_it`. Returns `None` if there is none.
    pub(super) fn end_token(&mut self, is_it: impl Fn(&str, &Value) -> bool) -> Option<()> {
        let mut all = self.by_id.values().map(|one| &one.shown);
        let token = all.find(|one| one.class == "token" && is_it(&one.id, &one.metadata))?;
        self.by_id.remove(&token.id.clone()).map(drop)
    }

    fn find(&mut self, id: &str) -> Result<&mut Operation, ApiError> {
        let is_remembered =
            |one: &Operation| one.ended_at.is_none_or(|ended| ended.elapsed() < RETENTION);
        self.by_id.retain(|_, one| is_remembered(one));
        let found = self.by_id.get_mut(id);
        found.ok_or_else(|| ApiError::new(404, "Operation not found"))
    }
}

/// Starts `work` in the background and returns the 202 response. `work` receives the operation's id.
pub(super) fn begin<F>(incus: &Arc<Incus>, job: Job, work: impl FnOnce(String) -> F) -> Answer
where
    F: Future<Output = Result<Value, ApiError>> + Send + 'static,
{
    let (id, shown) = register(incus, &job, None);
    let address = if job.names_project {
        format!("/1.0/operations/{id}?project={}", job.project)
    } else {
        format!("/1.0/operations/{id}")
    };
    let (incus, work) = (Arc::clone(incus), work(id.clone()));
    tokio::spawn(async move {
        let outcome = tokio::select! {
            biased;
            refusal = member::lost(&incus, &job.location) => Err(refusal),
            outcome = work => outcome,
        };
        end(&incus, &id, outcome);
    });
    Answer::accepted(address, &shown)
}

/// Starts the operation that represents a join token. It runs until the token is used or revoked.
pub(super) fn begin_token(incus: &Incus, location: String, token: Value) -> Answer {
    let job = Job {
        description: "Cluster join token",
        project: "default".to_owned(),
        location,
        resources: json!({ "cluster": [] }),
        names_project: false,
    };
    let (id, shown) = register(incus, &job, Some(token));
    Answer::accepted(format!("/1.0/operations/{id}"), &shown)
}

fn register(incus: &Incus, job: &Job, token: Option<Value>) -> (String, Value) {
    let mut state = incus.state();
    let id = state.operations.uuid();
    let shown = Shown {
        id: id.clone(),
        class: if token.is_some() { "token" } else { "task" },
        description: job.description,
        created_at: now(),
        updated_at: now(),
        status: "Running",
        status_code: 103,
        resources: job.resources.clone(),
        may_cancel: token.is_some(),
        metadata: token.unwrap_or_default(),
        err: String::new(),
        location: job.location.clone(),
    };
    let told = json!(shown);
    let operation = Operation {
        shown,
        project: job.project.clone(),
        outcome: watch::Sender::new(None),
        ended_at: None,
    };
    state.operations.by_id.insert(id.clone(), operation);
    drop(state);
    incus.events.operation(&job.project, &job.location, &told);
    (id, told)
}

/// Records the outcome of an operation, wakes its waiters and sends the event.
fn end(incus: &Incus, id: &str, outcome: Result<Value, ApiError>) {
    let mut state = incus.state();
    let Ok(operation) = state.operations.find(id) else {
        return;
    };
    let shown = &mut operation.shown;
    shown.updated_at = now();
    let outcome = match outcome {
        Ok(metadata) => {
            (shown.status, shown.status_code, shown.metadata) = ("Success", 200, metadata);
            Ok(())
        }
        Err(refusal) => {
            (shown.status, shown.status_code) = ("Failure", 400);
            shown.err.clone_from(&refusal.text);
            Err(refusal)
        }
    };
    operation.ended_at = Some(Instant::now());
    let (told, project) = (json!(shown), operation.project.clone());
    let location = shown.location.clone();
    operation.outcome.send_replace(Some(outcome));
    drop(state);
    incus.events.operation(&project, &location, &told);
}

/// Sets an operation's metadata before it fails. Real Incus does so, for example, when an exec finds no such command.
pub(super) fn set_metadata(incus: &Incus, id: &str, metadata: Value) {
    if let Ok(operation) = incus.state().operations.find(id) {
        operation.shown.metadata = metadata;
    }
}

pub(super) fn get(incus: &Incus, id: &str) -> HandlerResult {
    let mut state = incus.state();
    state
        .operations
        .find(id)
        .map(|one| Answer::sync(&one.shown))
}

/// Waits until the operation ends or the request's `timeout` passes.
pub(super) async fn wait(incus: &Incus, id: &str, call: &Call) -> HandlerResult {
    let mut outcome = {
        let mut state = incus.state();
        state.operations.find(id)?.outcome.subscribe()
    };
    let seconds = call.query.get("timeout").and_then(|text| text.parse().ok());
    let ended = outcome.wait_for(Option::is_some);
    let ended = match seconds {
        Some(seconds) => timeout(Duration::from_secs(seconds), ended).await.ok(),
        None => Some(ended.await),
    };
    match ended.map(|ended| ended.map(|outcome| outcome.clone())) {
        Some(Ok(Some(Ok(())))) => get(incus, id),
        Some(Ok(Some(Err(refusal)))) => Ok(refusal.answer_with(200)),
        Some(Ok(None) | Err(_)) => Err(ApiError::new(404, "Operation not found")),
        None => Ok(ApiError::new(500, "context deadline exceeded").answer_with(200)),
    }
}

/// Lists a project's operations, grouped by status.
pub(super) fn list(incus: &Incus, call: &Call) -> HandlerResult {
    let mut state = incus.state();
    // `find` drops expired operations as a side effect.
    let _ = state.operations.find("");
    let mut by_status: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    let ours = |one: &&Operation| {
        call.all_projects() || one.project.is_empty() || one.project == call.project()
    };
    for operation in state.operations.by_id.values().filter(ours) {
        let shown = if call.is_recursive() {
            json!(operation.shown)
        } else {
            json!(format!("/1.0/operations/{}", operation.shown.id))
        };
        let status = operation.shown.status.to_lowercase();
        by_status.entry(status).or_default().push(shown);
    }
    Ok(Answer::sync(&by_status))
}
