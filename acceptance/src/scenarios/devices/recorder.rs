//! Stands between an agent and Podman. It records each change, and can hold one back.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::Shutdown;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

use anyhow::Result;

use super::fleet::TIMEOUT;
use crate::process::wait_until;

pub(super) struct Recorder {
    socket: PathBuf,
    shared: Arc<(Mutex<State>, Condvar)>,
}

#[derive(Default)]
struct State {
    calls: Vec<&'static str>,
    /// The kind of call to hold back.
    trap: Option<&'static str>,
    is_holding: bool,
    /// Whether the call that was held back reaches Podman.
    forwards: bool,
    is_closed: bool,
}

/// Names the calls that change a container or an image, and the inspection.
fn kind(line: &str) -> Option<&'static str> {
    let (method, path) = line.split_once(' ')?;
    let path = path.split(['?', ' ']).next()?.split_once("/libpod/")?.1;
    match (method, &Vec::from_iter(path.split('/'))[..]) {
        ("POST", ["images", "pull"]) => Some("pull"),
        ("POST", ["containers", _, "stop"]) => Some("stop"),
        ("DELETE", ["containers", _]) => Some("remove"),
        ("POST", ["containers", "create"]) => Some("create"),
        ("PUT", ["containers", _, "archive"]) => Some("copy"),
        ("POST", ["containers", _, "start"]) => Some("start"),
        ("GET", ["containers", _, "json"]) => Some("inspect"),
        _ => None,
    }
}

fn lock(shared: &(Mutex<State>, Condvar)) -> MutexGuard<'_, State> {
    shared.0.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Recorder {
    pub(super) fn start(socket: &Path, podman: PathBuf) -> Result<Self> {
        let (listener, shared) = (
            UnixListener::bind(socket)?,
            Arc::new((Mutex::default(), Condvar::new())),
        );
        let recorder = Self {
            socket: socket.to_owned(),
            shared: Arc::clone(&shared),
        };
        thread::spawn(move || {
            for client in listener
                .incoming()
                .flatten()
                .take_while(|_| !lock(&shared).is_closed)
            {
                let (shared, podman) = (Arc::clone(&shared), podman.clone());
                thread::spawn(move || forward(&client, &podman, &shared));
            }
        });
        Ok(recorder)
    }

    /// Returns the calls since the last time.
    pub(super) fn take(&self) -> Vec<&'static str> {
        std::mem::take(&mut lock(&self.shared).calls)
    }

    /// Runs `cause`, and waits until the agent has sent a call of this kind. Podman doesn't get it yet.
    pub(super) fn hold(
        &self,
        kind: &'static str,
        cause: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        lock(&self.shared).trap = Some(kind);
        cause()?;
        wait_until(&format!("the agent calls {kind}"), TIMEOUT, || {
            Ok(lock(&self.shared).is_holding)
        })
    }

    pub(super) fn release(&self, forwards: bool) {
        let mut state = lock(&self.shared);
        (state.is_holding, state.forwards) = (false, forwards);
        self.shared.1.notify_all();
    }
}

/// The agent sends one request on each connection.
fn forward(client: &UnixStream, podman: &Path, shared: &(Mutex<State>, Condvar)) -> io::Result<()> {
    let (mut request, mut line) = (BufReader::new(client), String::new());
    request.read_line(&mut line)?;
    if let Some(kind) = kind(&line) {
        let mut state = lock(shared);
        if state.trap.take_if(|trap| *trap == kind).is_some() {
            state.is_holding = true;
            state = shared
                .1
                .wait_while(state, |state| state.is_holding)
                .unwrap_or_else(PoisonError::into_inner);
            if !state.forwards {
                return Ok(());
            }
        }
        state.calls.push(kind);
    }
    let server = UnixStream::connect(podman)?;
    (&server).write_all(line.as_bytes())?;
    thread::scope(|scope| {
        scope.spawn(|| io::copy(&mut request, &mut &server));
        let copied = io::copy(&mut &server, &mut &*client);
        client.shutdown(Shutdown::Both).and(copied.map(drop))
    })
}

impl Drop for Recorder {
    fn drop(&mut self) {
        lock(&self.shared).is_closed = true;
        self.release(false);
        // This wakes the listening thread.
        let _ = UnixStream::connect(&self.socket);
    }
}
