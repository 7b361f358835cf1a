//! The counter `run.<id>`, by which an apply shows the agents that it is still running.
//!
//! A process writes it every ten seconds, however many apps it handles. Agents treat a missing counter like a stalled
//! one, so a shorter apply writes none. Neither does an apply in a fleet without agents.

use std::sync::{Mutex, MutexGuard, PoisonError};

use domain::store::entry::Kind;
use domain::store::run::{self, HEARTBEAT_INTERVAL, Run};
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::Cluster;
use crate::context::clock;
use crate::store::hold;
use crate::store::{self, note};

/// The run of this process.
pub(crate) struct RunState {
    pub(crate) id: String,
    state: Mutex<State>,
}

struct State {
    run: Run,
    /// How many apps the process is working on.
    apps: usize,
    counted_at: Instant,
    is_stored: bool,
}

impl Default for RunState {
    fn default() -> Self {
        Self {
            id: clock::writer(),
            state: Mutex::new(State {
                run: Run::new(&hold::person(), clock::now()),
                apps: 0,
                counted_at: Instant::now(),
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

    /// The next counter, unless another app has just written one.
    fn next(&self) -> Option<Run> {
        let mut state = self.state();
        (state.counted_at.elapsed() >= HEARTBEAT_INTERVAL).then(|| {
            (state.run, state.counted_at) = (state.run.clone().beat(), Instant::now());
            state.run.clone()
        })
    }

    /// Counts an app as finished. Returns whether the caller must delete the profile.
    fn leave(&self) -> bool {
        let mut state = self.state();
        state.apps -= 1;
        state.apps == 0 && core::mem::take(&mut state.is_stored)
    }
}

/// Writes the heartbeat counter until `work` ends. Write errors are ignored: at worst the agent takes over the rollout.
pub(crate) async fn with_heartbeat<T>(cluster: &Cluster, work: impl Future<Output = T>) -> T {
    let (running, name) = (&cluster.run, run::profile_name(&cluster.run.id));
    let count = async {
        loop {
            sleep(HEARTBEAT_INTERVAL).await;
            if let Some(run) = running.next()
                && let Ok(names) = store::names(cluster).await
                && names.iter().any(|name| name.kind == Kind::Lead)
            {
                running.state().is_stored = true;
                let _ = note::write(cluster, &name, run::KEY, &run).await;
            }
        }
    };
    running.state().apps += 1;
    let ended = tokio::select! {
        biased;
        ended = work => ended,
        never = count => never,
    };
    if running.leave() {
        let _ = timeout(HEARTBEAT_INTERVAL, note::delete(cluster, &name)).await;
    }
    ended
}
