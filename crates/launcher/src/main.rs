//! Replaces itself with the program of an OCI container, after it has undone what LXC and Incus do unlike Docker.
//!
//! ```text
//! homelab-launcher [--tty] [--unset=NAME]… [--default=NAME]… [--ids=IDS] -- PROGRAM [ARGUMENT]…
//! ```
//!
//! `--tty` keeps the console as the input. `--default` sets a missing variable to the empty text.
//! With `--ids=UID,GID[,GROUP]…`, or that value in `HOMELAB_IDS`, the launcher must start as root, and takes these ids.

use std::env;
use std::error::Error;
use std::io::{self, ErrorKind};
use std::os::unix::fs::fchown;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode, Stdio};

use rustix::thread::{Gid, Uid, set_thread_gid, set_thread_groups, set_thread_uid};

const IDS: &str = "HOMELAB_IDS";

/// The exit codes of Docker and of shells for a program that can't start.
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;

fn main() -> ExitCode {
    let mut words = env::args_os().skip(1);
    let options = Vec::from_iter(words.by_ref().take_while(|word| word != "--"));
    let program = words.next().unwrap_or_default();
    let mut command = Command::new(&program);
    command.args(words).stdin(Stdio::null()).env_remove(IDS);
    for option in options.iter().filter_map(|option| option.to_str()) {
        match option.split_once('=').unwrap_or((option, "")) {
            ("--tty", _) => command.stdin(Stdio::inherit()),
            ("--unset", name) => command.env_remove(name),
            ("--default", name) if env::var_os(name).is_none() => command.env(name, ""),
            _ => continue,
        };
    }

    let given = options
        .iter()
        .find_map(|option| option.to_str()?.strip_prefix("--ids="));
    if let Some(ids) = given.map(str::to_owned).or(env::var(IDS).ok())
        && let Err(error) = change_user(&ids)
    {
        eprintln!("The process can't get the user and the groups {ids}: {error}.");
        return ExitCode::from(NOT_EXECUTABLE);
    }

    // `exec` also restores the default action of SIGPIPE, which Incus leaves ignored.
    let error = command.exec();
    let (code, hint) = match error.kind() {
        ErrorKind::NotFound if program.as_encoded_bytes().contains(&b' ') => {
            (NOT_FOUND, "write each word as its own string")
        }
        ErrorKind::NotFound => (NOT_FOUND, "a script also needs the program of its #! line"),
        _ => (
            NOT_EXECUTABLE,
            "a script in `files` needs `mode = \"0755\"`",
        ),
    };
    eprintln!(
        "The program {program:?} can't be executed: {error}. Check `entrypoint` and `command`; {hint}."
    );
    ExitCode::from(code)
}

/// LXC ignores `lxc.init.groups` in an unprivileged container. The launcher has one thread, so that is the process.
fn change_user(ids: &str) -> Result<(), Box<dyn Error>> {
    let ids = ids
        .split(',')
        .map(str::parse)
        .collect::<Result<Vec<u32>, _>>()?;
    let [uid, gid, ref groups @ ..] = ids[..] else {
        return Err("expected a uid and a gid".into());
    };
    // Programs such as nginx open `/dev/stdout` again. The output of a check may be a file of the member instead.
    let _ = fchown(io::stdout(), Some(uid), None);
    set_thread_groups(&Vec::from_iter(groups.iter().copied().map(Gid::from_raw)))?;
    set_thread_gid(Gid::from_raw(gid))?;
    Ok(set_thread_uid(Uid::from_raw(uid))?)
}
