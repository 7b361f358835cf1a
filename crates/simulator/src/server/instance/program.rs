//! Simulates a program that ends by itself. The variable `SIMULATOR_EXIT` gives its seconds and its exit code, such as `30 1`.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::super::Incus;
use super::super::state::Key;
use super::power::crash;

const VARIABLE: &str = "environment.SIMULATOR_EXIT";

/// One start of such a program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProgramStart {
    pub instance: String,
    pub member: String,
    pub at: Instant,
}

/// Records the start of an instance, and schedules its exit.
pub(super) fn start(incus: &Arc<Incus>, of: &Key) -> Option<()> {
    let mut state = incus.state();
    let instance = state.instance(of).ok()?;
    let (seconds, code) = instance.config.get(VARIABLE)?.split_once(' ')?;
    let (time, code) = (Duration::from_secs(seconds.parse().ok()?), code.to_owned());
    let (pid, member) = (instance.pid, instance.location.clone());
    state.program_starts.push(ProgramStart {
        instance: of.1.clone(),
        member,
        at: Instant::now(),
    });
    let (incus, of) = (Arc::clone(incus), of.clone());
    tokio::spawn(async move {
        tokio::time::sleep(time).await;
        match incus.state().instance(&of) {
            Ok(instance) if instance.pid == pid => instance.lxc_log = log(&code),
            _ => return,
        }
        crash(&incus, &of, "the last line");
    });
    Some(())
}

/// Returns the lines in which LXC logs an exit.
fn log(code: &str) -> String {
    let start = "lxc a 1 NOTICE start - Started \"program\" with pid \"2\"\n";
    let hook = "lxc a 2 INFO utils - Executing script \"incusd callhook stopns\"\n";
    match code {
        "0" => format!("{start}{hook}"),
        code => format!("{start}lxc a 2 INFO error - Child <2> ended on error ({code})\n{hook}"),
    }
}
