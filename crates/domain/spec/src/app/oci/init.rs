//! Makes sure that a program that runs under LXC's init gets its whole grace period to stop.
//!
//! When the container stops, that init sends SIGTERM to all processes, and SIGKILL one second later. A seccomp rule,
//! the *guard*, turns the SIGKILL into a no-op. A workload of release 0.2.0 has no guard, and can get one only with a
//! restart.

use serde::{Deserialize, Serialize};

use super::{Config, raw_lxc};
use crate::app::Signal;

pub const ENTRYPOINT: &str = "oci.entrypoint";

/// The programs that Incus runs directly as PID 1, without LXC's init.
const INIT_SYSTEMS: [&str; 4] = ["/init", "/sbin/init", "/s6-init", "/usr/bin/init"];

const DENIED_SYSCALLS: &str = "security.syscalls.deny";

/// Skips `kill(-1, SIGKILL)`, and reports success. The mask selects the 32 bits of a `pid_t`.
const GUARD: &str = "kill errno 0 [0,4294967295,SCMP_CMP_MASKED_EQ,4294967295] [1,9,SCMP_CMP_EQ]";

/// Skips `ioctl(0, TIOCSCTTY, 0)`, with which the init makes the console the program's controlling terminal. Otherwise,
/// when a wrapper script exits, SIGHUP would kill its children while they are still shutting down.
const NO_HANGUP: &str = "ioctl errno 0 [0,0,SCMP_CMP_EQ] [1,21518,SCMP_CMP_EQ] [2,0,SCMP_CMP_EQ]";

/// The config keys that Incus refuses in combination with [`DENIED_SYSCALLS`].
const OTHER_POLICIES: [&str; 4] = [
    "raw.seccomp",
    "security.syscalls.allow",
    "security.syscalls.whitelist",
    "security.syscalls.blacklist",
];

/// The config key with the start time of a workload that was running when it got the guard. The guard takes effect only
/// at the next start.
const UNGUARDED_START: &str = "user.homelab-ops.unguarded-start";

/// The command that sends SIGTERM to all processes except the init, which then waits for them without a timeout.
pub const TERMINATE: [&str; 3] = ["/bin/sh", "-c", "kill -TERM -1"];

/// What runs as PID 1 of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Init {
    /// The image's own program.
    Program,
    /// LXC's init, which waits for the program to exit when the container stops.
    Lxc,
    /// LXC's init without the guard, which kills the program one second after a stop begins.
    UnguardedLxc,
}

impl Init {
    /// Returns `None` if the instance is not an OCI container.
    pub fn of(config: &Config, started_at: &str) -> Option<Self> {
        let text = |key: &str| config.get(key).map_or("", String::as_str);
        let raw = |key| raw_lxc::get(text(raw_lxc::KEY), key);
        let program = shlex::Shlex::new(config.get(ENTRYPOINT)?).next()?;
        if is_init_system(&program) || raw(raw_lxc::EXECUTE_COMMAND) == Some("") {
            return Some(Self::Program);
        }
        // The init kills the program only after SIGTERM or SIGPWR. It just forwards any other stop signal.
        let signal = raw(raw_lxc::STOP_SIGNAL).and_then(|name| name.parse().ok());
        let kills = matches!(signal, None | Some(Signal::TERM | Signal::PWR));
        let is_guarded = text(DENIED_SYSCALLS).contains(GUARD)
            && config
                .get(UNGUARDED_START)
                .is_none_or(|start| start != started_at);
        Some(if kills && !is_guarded {
            Self::UnguardedLxc
        } else {
            Self::Lxc
        })
    }
}

pub fn is_init_system(program: &str) -> bool {
    INIT_SYSTEMS.contains(&program)
}

/// Returns the config key and value that add the guard to an instance's expanded config. Returns `None` if that config
/// has a seccomp policy of its own.
pub fn guard(config: &Config) -> Option<(String, String)> {
    if OTHER_POLICIES.iter().any(|key| config.contains_key(*key)) {
        return None;
    }
    let rules = config
        .get(DENIED_SYSCALLS)
        .into_iter()
        .flat_map(|text| text.lines());
    let ours = [GUARD, NO_HANGUP];
    let rules = Vec::from_iter(rules.filter(|rule| !ours.contains(rule)).chain(ours));
    Some((DENIED_SYSCALLS.to_owned(), rules.join("\n")))
}

/// Returns the keys that give a running workload the guard from its next start on.
pub fn guard_next_start(config: &Config, started_at: &str) -> Option<Config> {
    let mark = (UNGUARDED_START.to_owned(), started_at.to_owned());
    Some([guard(config)?, mark].into())
}
