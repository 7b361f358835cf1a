//! The jobs in the status, and the last runs of jobs and backups.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub name: String,
    pub stack: Option<String>,
    pub state: JobState,
    pub image: Option<String>,
    /// The app in which the command runs.
    pub app: Option<String>,
    pub schedule: Option<String>,
    pub timezone: Option<String>,
    /// Of the running run, or else of the last one.
    pub member: Option<String>,
    pub started_at: Option<Timestamp>,
    pub ended_at: Option<Timestamp>,
    pub exit_code: Option<u8>,
    pub next_run: Option<Timestamp>,
    pub is_held: bool,
    /// Whether the last run that has ended is a problem. It stays one while the next run is running.
    pub has_failed: bool,
    /// Newest first.
    pub runs: Vec<Run>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JobState {
    New,
    Running,
    Succeeded,
    Failed,
    /// The record of the runs is unreadable.
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// The number of a job's run, or the id of a backup that has succeeded.
    pub id: Option<String>,
    pub result: RunResult,
    /// For a backup that has failed, the time of the first failure in a row.
    pub started_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    pub member: Option<String>,
    pub exit_code: Option<u8>,
    /// Why the run has failed.
    pub reason: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RunResult {
    Running,
    Succeeded,
    Failed,
}
