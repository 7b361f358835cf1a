//! The counter `run.<id>`, by which an apply shows the agents that it is still running.
//!
//! A process writes the counter every ten seconds, however many apps it handles. Agents treat a missing counter like
//! one that has stopped: they wait before they take over. So an apply that takes less than ten seconds needs no write.
//! In a fleet without agents, the counter is never written.

use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_fleet::store::entry::Kind;
use domain_fleet::store::run::{HEARTBEAT_INTERVAL, Run};
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::Cluster;
use crate::store::note;
use crate::{clock, context, store};

/// The heartbeat state of this process.
pub(crate) struct RunState {
    state: Mutex<State>,
}

struct State {
    run: Run,
    /// How many apps the process is working on.
    apps: usize,
    written_at: Instant,
    is_stored: bool,
}

impl Default for RunState {
    fn default() -> Self {
        Self {
            state: Mutex::new(State {
                run: Run::new(&context::person(), clock::now()),
                apps: 0,
                written_at: Instant::now(),
                is_stored: false,
            }),
        }
    }
}

impl RunState {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the process is rolling out an app.
    pub(crate) fn is_busy(&self) -> bool {
        self.state().apps > 0
    }

    /// Returns the next heartbeat to write, or `None` if this process wrote one less than `HEARTBEAT_INTERVAL` ago.
    fn next(&self) -> Option<Run> {
        let mut state = self.state();
        (state.written_at.elapsed() >= HEARTBEAT_INTERVAL).then(|| {
            (state.run, state.written_at) = (state.run.clone().beat(), Instant::now());
            state.run.clone()
        })
    }

    /// Counts an app as finished. Returns `true` if no app remains and the caller must delete the heartbeat's profile.
    fn leave(&self) -> bool {
        let mut state = self.state();
        state.apps -= 1;
        state.apps == 0 && core::mem::take(&mut state.is_stored)
    }
}

/// Writes the heartbeat counter until `work` ends. Write errors are ignored: at worst the agent takes over the rollout.
pub(crate) async fn with_heartbeat<T>(cluster: &Cluster, work: impl Future<Output = T>) -> T {
    let (running, id) = (cluster.process_wide::<RunState>(), cluster.run_id.as_str());
    let count = async {
        loop {
            sleep(HEARTBEAT_INTERVAL).await;
            if let Some(run) = running.next()
                && let Ok(names) = store::names(cluster).await
                && names.iter().any(|name| name.kind == Kind::Lead)
            {
                running.state().is_stored = true;
                let _ = note::write(cluster, id, &run).await;
            }
        }
    };
    running.state().apps += 1;
    let result = tokio::select! {
        biased;
        result = work => result,
        never = count => never,
    };
    if running.leave() {
        let _ = timeout(HEARTBEAT_INTERVAL, note::delete::<Run>(cluster, id)).await;
    }
    result
}
