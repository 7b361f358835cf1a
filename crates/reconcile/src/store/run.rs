//! The counter `run.<id>`, by which an apply shows the agents that it is still running.
//!
//! A process writes it every ten seconds, for any number of apps. A shorter apply writes none, and neither does one in a fleet
//! without agents: the agents wait as long for a missing counter as for one that stands still.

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

    /// An app has ended. Returns whether the profile is to be deleted.
    fn leave(&self) -> bool {
        let mut state = self.state();
        state.apps -= 1;
        state.apps == 0 && core::mem::take(&mut state.is_stored)
    }
}

/// Counts until `work` ends. A counter that cannot be written is no error: at worst the agent finishes the rollout.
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
