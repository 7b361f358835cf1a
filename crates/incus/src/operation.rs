//! Background operations: `/1.0/operations`. Incus has three pitfalls here. `/wait` sends its HTTP status before it
//! knows the outcome. Older servers return an error both for a failed operation and for an expired wait. A finished
//! operation is deleted after five seconds.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;

use crate::envelope::{self, Reply, ResponseError};
use crate::lenient::{null_as_empty, text_lists};
use crate::request::{Read, Request, path, unescape};

/// The status code of an operation that has succeeded.
const SUCCESS: u16 = 200;

/// The status code of an operation that was cancelled.
const CANCELLED: u16 = 401;

/// A background job of a server. `Debug` omits the metadata, which can contain a join token.
#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Operation {
    pub id: String,
    /// `task`, `websocket` or `token`.
    pub class: String,
    /// The server's description, such as "Creating instance".
    pub description: String,
    pub created_at: String,
    pub updated_at: String,
    pub status: String,
    /// The numeric status. Codes from 200 on are final.
    pub status_code: u16,
    /// The URLs of the affected objects, by object type.
    #[serde(deserialize_with = "text_lists")]
    pub resources: BTreeMap<String, Vec<String>>,
    /// Details that depend on the operation, such as the exit code of a command.
    #[serde(deserialize_with = "null_as_empty")]
    pub metadata: BTreeMap<String, Value>,
    pub may_cancel: bool,
    /// The error message of a failed operation.
    pub err: String,
    /// The member that runs the operation.
    pub location: String,
    /// The `project` parameter of the operation's URL.
    #[serde(skip)]
    pub(crate) project: Option<String>,
}

/// The status of an operation, simplified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    Running,
    Succeeded,
    /// `Operation::err` has the error message.
    Failed,
    Cancelled,
}

impl Operation {
    /// Returns an operation that has already succeeded, for a request that Incus has completed synchronously.
    pub(crate) fn already_done() -> Self {
        Self {
            status: "Success".to_owned(),
            status_code: SUCCESS,
            ..Self::default()
        }
    }

    /// Sets the id and the project from a URL such as `/1.0/operations/ID?project=P`. Incus appends `?project=P` if the
    /// operation runs on a different member than the one that answered.
    pub(crate) fn at_address(mut self, address: &str) -> Option<Self> {
        let (path, query) = address.split_once('?').unwrap_or((address, ""));
        let id = path.strip_prefix("/1.0/operations/")?;
        if id.is_empty() || id.contains('/') {
            return None;
        }
        self.id = unescape(id);
        self.project = query
            .split('&')
            .find_map(|pair| pair.strip_prefix("project="))
            .map(unescape);
        Some(self)
    }

    pub fn progress(&self) -> Progress {
        match self.status_code {
            0..SUCCESS => Progress::Running,
            SUCCESS => Progress::Succeeded,
            CANCELLED => Progress::Cancelled,
            _ => Progress::Failed,
        }
    }

    /// Whether the operation evacuates or restores a member, or heals the cluster. Incus reveals this only in the
    /// description.
    pub fn moves_instances(&self) -> bool {
        self.evacuates() || self.description == "Restoring cluster member" || self.heals_cluster()
    }

    /// Whether the operation evacuates the member that runs it.
    pub fn evacuates(&self) -> bool {
        self.description == "Evacuating cluster member"
    }

    /// Whether the operation stops, restarts or freezes instances.
    pub fn interrupts_instances(&self) -> bool {
        [
            "Stopping instance",
            "Restarting instance",
            "Freezing instance",
        ]
        .contains(&self.description.as_str())
    }

    /// Whether the operation runs a command or shows the console. It can last for ever, and doesn't lock its instance.
    pub fn is_session(&self) -> bool {
        ["Executing command", "Showing console"].contains(&self.description.as_str())
    }

    /// Returns what the operation does to its instance, if that is a step of a rollout.
    pub fn instance_verb(&self) -> Option<&'static str> {
        match self.description.as_str() {
            "Creating instance" => Some("create"),
            "Starting instance" => Some("start"),
            "Stopping instance" => Some("stop"),
            "Restarting instance" => Some("restart"),
            "Deleting instance" => Some("delete"),
            "Migrating instance" | "Live-migrating instance" => Some("move"),
            _ => None,
        }
    }

    /// Returns how far the operation has come, such as "rootfs: 45% (3.20MB/s)".
    pub fn progress_text(&self) -> Option<&str> {
        // Incus replaces the progress of a download with the fingerprint before it copies the image.
        if self.description == "Downloading image" && self.metadata.contains_key("fingerprint") {
            return Some("Copying the image to other members");
        }
        let stages = self
            .metadata
            .iter()
            .filter(|(key, _)| key.ends_with("_progress"));
        stages
            .filter_map(|(_, text)| text.as_str())
            .find(|text| !text.is_empty())
    }

    /// Returns the names of the affected instances.
    pub fn instances(&self) -> impl Iterator<Item = &str> {
        let addresses = self.resources.get("instances").into_iter().flatten();
        addresses.filter_map(|address| address.split('?').next()?.rsplit('/').next())
    }

    /// Whether the operation moves instances off an offline member. Its `location` is the member that does the work.
    pub fn heals_cluster(&self) -> bool {
        self.description == "Healing cluster"
    }

    fn request<T>(&self, request: Request<T>) -> Request<T> {
        match &self.project {
            Some(project) => request.project(project),
            None => request,
        }
    }
}

/// Reads an operation.
pub fn get(operation: &Operation) -> Request<Operation> {
    get_as(operation, envelope::metadata)
}

/// Reads an operation with a custom parser.
pub(crate) fn get_as<T>(operation: &Operation, read: Read<T>) -> Request<T> {
    let doing = format!("reading operation {}", operation.id);
    let path = path(&["operations", &operation.id]);
    operation.request(Request::get(path, doing, read))
}

/// Waits up to `limit`, in whole seconds, for an operation to finish. The returned operation may still be running.
pub fn wait(operation: &Operation, limit: Duration) -> Request<Operation> {
    let doing = format!("waiting for operation {}", operation.id);
    let path = path(&["operations", &operation.id, "wait"]);
    let request = Request::get(path, doing, envelope::metadata);
    let patience = request.response_timeout + limit;
    operation
        .request(request)
        .query("timeout", limit.as_secs().max(1).to_string())
        .with_timeout(patience)
}

/// Lists a project's operations on all members.
pub fn list(project: &str) -> Request<Vec<Operation>> {
    list_as(project, "listing the operations", lists)
}

/// Lists a project's operations with a custom parser.
pub(crate) fn list_as<T>(project: &str, doing: &str, read: Read<T>) -> Request<T> {
    Request::get(path(&["operations"]), doing, read)
        .project(project)
        .recursive()
}

/// Parses the operations, which Incus groups by status, into one list.
pub(crate) fn lists(reply: &Reply) -> Result<Vec<Operation>, ResponseError> {
    let by_status: Option<BTreeMap<String, Option<Vec<Operation>>>> = envelope::metadata(reply)?;
    let lists = by_status.unwrap_or_default().into_values().flatten();
    Ok(lists.flatten().collect())
}

/// Cancels an operation. This works only if `Operation::may_cancel` is set.
pub fn cancel(operation: &Operation) -> Request<()> {
    let doing = format!("cancelling operation {}", operation.id);
    let path = path(&["operations", &operation.id]);
    operation.request(Request::delete(path, doing, envelope::nothing))
}

impl fmt::Debug for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operation")
            .field("id", &self.id)
            .field("description", &self.description)
            .field("status", &self.status)
            .field("err", &self.err)
            .field("location", &self.location)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;

    fn started(address: &str) -> Operation {
        let body = format!(
            r#"{{"type":"async","operation":"{address}","metadata":{{"id":"u","status_code":103,"resources":null,"metadata":null}}}}"#
        );
        envelope::operation(&reply(202, &body)).expect("an operation")
    }

    #[test]
    fn classifies_operations_that_move_instances() {
        for (description, moves, heals) in [
            ("Evacuating cluster member", true, false),
            ("Restoring cluster member", true, false),
            ("Healing cluster", true, true),
            ("Creating instance", false, false),
        ] {
            let operation = Operation {
                description: description.to_owned(),
                ..started("/1.0/operations/u")
            };
            assert_eq!(operation.moves_instances(), moves, "{description}");
            assert_eq!(operation.heals_cluster(), heals, "{description}");
        }
    }

    #[test]
    fn requests_for_an_operation_keep_its_project() {
        for (address, printed) in [
            ("/1.0/operations/u", "GET /1.0/operations/u/wait?timeout=30"),
            (
                "/1.0/operations/u?project=a%20b",
                "GET /1.0/operations/u/wait?project=a%20b&timeout=30",
            ),
            (
                "/1.0/operations/u?x=1&project=p",
                "GET /1.0/operations/u/wait?project=p&timeout=30",
            ),
        ] {
            let request = wait(&started(address), Duration::from_secs(30));
            assert_eq!(request.to_string(), printed);
        }
        let operation = started("/1.0/operations/u?project=p");
        assert_eq!(
            cancel(&operation).to_string(),
            "DELETE /1.0/operations/u?project=p"
        );
    }

    #[test]
    fn an_address_that_names_no_operation_is_refused() {
        for address in ["", "/1.0/operations/", "/1.0/operations/u/wait", "/2.0/u"] {
            assert_eq!(Operation::default().at_address(address), None, "{address}");
        }
    }

    #[test]
    fn operations_are_listed_by_their_status() {
        let request = list("default");
        let printed = "GET /1.0/operations?project=default&recursion=1";
        assert_eq!(request.to_string(), printed);
        let body = r#"{"type":"sync","metadata":{"running":[{"id":"a","status_code":103}],
            "success":[{"id":"b","status_code":200}],"failure":null}}"#;
        let operations = (request.read)(&reply(200, body)).expect("operations");
        let ids: Vec<&str> = operations.iter().map(|one| one.id.as_str()).collect();
        assert_eq!(ids, ["a", "b"]);
    }

    #[test]
    fn progress_is_read_from_the_code() {
        for (code, progress) in [
            (0, Progress::Running),
            (103, Progress::Running),
            (105, Progress::Running),
            (200, Progress::Succeeded),
            (400, Progress::Failed),
            (401, Progress::Cancelled),
            (999, Progress::Failed),
        ] {
            let operation = Operation {
                status_code: code,
                ..Operation::default()
            };
            assert_eq!(operation.progress(), progress, "{code}");
        }
    }

    #[test]
    fn a_synchronous_response_is_a_successful_operation() {
        let operation = envelope::operation(&reply(200, r#"{"type":"sync"}"#)).expect("done");
        assert_eq!(operation.progress(), Progress::Succeeded);
    }

    #[test]
    fn metadata_is_not_printed() {
        let mut operation = Operation::default();
        let secret = Value::String("hunter2".to_owned());
        operation.metadata.insert("secret".to_owned(), secret);
        assert!(!format!("{operation:?}").contains("hunter2"));
    }
}
