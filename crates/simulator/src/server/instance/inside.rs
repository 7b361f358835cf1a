//! Endpoints for exec, command output, the console, logs and files. Commands are faked: `false` fails, `echo` prints
//! its arguments, `hang` never ends, names that start with `missing` are not found, `restic` is simulated, and all others
//! succeed. The only files are those written through the API, plus a heartbeat file while the instance runs.

use std::sync::Arc;

use bytes::Bytes;
use http::HeaderName;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Value, json};

use super::super::answer::{Answer, ApiError, HandlerResult};
use super::super::call::{Call, object_url};
use super::super::clock::timestamp;
use super::super::operation::{self, Job, set_metadata};
use super::super::state::Key;
use super::super::{Incus, restic};
use super::{Instance, Power, not_found};

/// The heartbeat file of the lab's test images.
const HEARTBEAT: &str = "/run/heartbeat";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in super::super) struct File {
    pub(in super::super) content: Bytes,
    mode: String,
    pub(super) written_at: Timestamp,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Exec {
    command: Vec<String>,
}

/// How a command has ended.
#[derive(Default)]
pub(in super::super) struct Exit {
    code: u8,
    stdout: String,
    stderr: String,
}

impl Exit {
    fn success(stdout: String) -> Self {
        Self {
            stdout,
            ..Self::default()
        }
    }

    pub(in super::super) fn failure(code: u8, stderr: &str) -> Self {
        Self {
            code,
            stderr: stderr.to_owned(),
            ..Self::default()
        }
    }
}

/// Runs a faked command.
async fn run(incus: &Incus, of: &Key, command: &[String]) -> Exit {
    // Skip a `timeout SECONDS` prefix.
    let command = match command {
        [first, _, rest @ ..] if first == "timeout" => rest,
        other => other,
    };
    match command.first().map(String::as_str) {
        Some("echo") => Exit::success(format!("{}\n", command[1..].join(" "))),
        Some("false") => Exit::failure(1, ""),
        Some("hang") => std::future::pending().await,
        Some("restic") => restic::run(incus, of, &command[1..])
            .await
            .map_or_else(|failure| failure, Exit::success),
        Some(name) if name.starts_with("missing") => Exit::failure(127, ""),
        _ => Exit::default(),
    }
}

pub(in super::super) fn exec(incus: &Arc<Incus>, of: &Key, call: &Call) -> HandlerResult {
    let exec: Exec = call.json()?;
    let (location, is_elsewhere) = {
        let mut state = incus.state();
        let instance = state.instance(of)?;
        match instance.power {
            Power::Running => {}
            Power::Frozen => return Err(ApiError::new(400, "Instance is frozen")),
            Power::Stopped => return Err(ApiError::new(400, "Instance is not running")),
        }
        let location = instance.location.clone();
        let is_elsewhere = state.is_elsewhere(&location);
        (location, is_elsewhere)
    };
    let instances = [object_url("instances", &of.1, &of.0)];
    let job = Job {
        description: "Executing command",
        project: of.0.clone(),
        location,
        resources: json!({ "containers": instances, "instances": instances }),
        names_project: is_elsewhere,
    };
    let (at, of) = (Arc::clone(incus), of.clone());
    let work = |id: String| async move {
        at.work().await;
        let exit = run(&at, &of, &exec.command).await;
        let code = exit.code;
        let metadata = record(&at, &of, &id, exit)?;
        if code == 127 {
            set_metadata(&at, &id, metadata);
            return Err(ApiError::new(400, "Command not found"));
        }
        Ok(metadata)
    };
    Ok(operation::begin(incus, job, work))
}

/// Stores a command's output and returns the operation metadata with its URLs.
fn record(incus: &Incus, of: &Key, id: &str, exit: Exit) -> Result<Value, ApiError> {
    let names = [format!("exec_{id}.stdout"), format!("exec_{id}.stderr")];
    let [out, err] = names.clone().map(|name| {
        let path = format!("{}/logs/exec-output/{name}", of.1);
        format!("/1.0/instances/{path}")
    });
    let mut state = incus.state();
    let outputs = &mut state.instance(of)?.outputs;
    for (name, content) in names.into_iter().zip([exit.stdout, exit.stderr]) {
        outputs.insert(name, content.into());
    }
    Ok(json!({ "output": { "1": out, "2": err }, "return": exit.code }))
}

pub(in super::super) fn output(incus: &Incus, of: &Key, name: &str) -> HandlerResult {
    let mut state = incus.state();
    let found = state.instance(of)?.outputs.get(name).cloned();
    found
        .map(Answer::raw)
        .ok_or_else(|| no_output("open", name))
}

pub(in super::super) fn delete_output(incus: &Incus, of: &Key, name: &str) -> HandlerResult {
    let mut state = incus.state();
    let found = state.instance(of)?.outputs.remove(name);
    found
        .map(|_| Answer::done())
        .ok_or_else(|| no_output("remove", name))
}

fn no_output(deed: &str, name: &str) -> ApiError {
    let text = format!("{deed} exec-output/{name}: no such file or directory");
    ApiError::new(404, text)
}

pub(in super::super) fn console(incus: &Incus, of: &Key) -> HandlerResult {
    let mut state = incus.state();
    let console = state.instance(of)?.console.clone();
    Ok(Answer::raw(console.into()))
}

/// Returns one of the log files that Incus keeps. Most are always empty here.
pub(in super::super) fn log(incus: &Incus, of: &Key, file: &str) -> HandlerResult {
    let mut state = incus.state();
    let found = state.instance(of);
    let instance = found.map_err(|refusal| {
        let (project, name) = of;
        let text = format!("Failed to fetch instance \"{name}\" in project \"{project}\"");
        ApiError::new(refusal.code, format!("{text}: {}", refusal.text))
    })?;
    match file {
        "lxc.log" => Ok(Answer::raw(instance.lxc_log.clone().into())),
        "lxc.conf" | "qemu.log" | "qemu.conf" => Ok(Answer::raw(Bytes::new())),
        // No hooks run here, so no workload has a kept log.
        file if file.starts_with("snapshot_") => Err(ApiError::new(404, "Not Found")),
        file => {
            let text = format!("Log file name \"{file}\" not valid");
            Err(ApiError::new(400, text))
        }
    }
}

pub(in super::super) fn file(incus: &Incus, of: &Key, call: &Call) -> HandlerResult {
    let mut state = incus.state();
    let instance = state.instance(of)?;
    let path = path(call)?;
    let file = instance.file(path);
    let file = file.ok_or_else(|| ApiError::new(404, "Not Found"))?;
    let mut answer = Answer::raw(file.content);
    let written_at = file.written_at.strftime("%Y-%m-%d %H:%M:%S +0000 UTC");
    for (name, value) in [
        ("x-incus-uid", "0".to_owned()),
        ("x-incus-gid", "0".to_owned()),
        ("x-incus-mode", file.mode),
        ("x-incus-modified", written_at.to_string()),
        ("x-incus-type", "file".to_owned()),
    ] {
        answer.headers.push((HeaderName::from_static(name), value));
    }
    Ok(answer)
}

pub(in super::super) fn write_file(incus: &Incus, of: &Key, call: &Call) -> HandlerResult {
    let path = path(call)?.to_owned();
    let mode = match call.header("x-incus-mode") {
        "" => "0644",
        mode => mode,
    };
    let mut state = incus.state();
    let files = &mut state.instance(of)?.files;
    let before = files.get(&path);
    let kept = before.filter(|_| call.header("x-incus-write") == "append");
    let kept = kept.map_or(&[][..], |file| &file.content);
    let file = File {
        content: [kept, &call.body].concat().into(),
        // An existing file keeps its mode.
        mode: before.map_or(mode, |file| &file.mode).to_owned(),
        written_at: timestamp(),
    };
    files.insert(path, file);
    Ok(Answer::done())
}

pub(in super::super) fn delete_file(incus: &Incus, of: &Key, call: &Call) -> HandlerResult {
    let mut state = incus.state();
    let found = state.instance(of)?.files.remove(path(call)?);
    found
        .map(|_| Answer::done())
        .ok_or_else(|| ApiError::new(404, "Not Found"))
}

fn path(call: &Call) -> Result<&str, ApiError> {
    let path = call.query.get("path").map(String::as_str);
    path.ok_or_else(not_found)
}

impl Instance {
    fn file(&self, path: &str) -> Option<File> {
        let heartbeat = || File {
            content: Bytes::from_static(b"\n"),
            mode: "0644".to_owned(),
            written_at: timestamp(),
        };
        let beats = path == HEARTBEAT && self.power == Power::Running;
        self.files
            .get(path)
            .cloned()
            .or_else(|| beats.then(heartbeat))
    }
}
