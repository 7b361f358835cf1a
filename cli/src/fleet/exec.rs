//! `homelabctl exec`: runs a command in the current workload of an app, as the app's user.

use std::collections::BTreeMap;
use std::env;
use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::Args;

use domain_spec::app::oci::launcher;
use incus::exec::{Control, Streams, exec_attached};
use incus::instance::Command;
use reconcile::snapshot;
use tokio::sync::mpsc::{self, Sender};

use super::Result;
use super::connection::Connection;
use super::replica::{self, Selection};
use super::terminal::{self, RawMode};

/// The number of SIGINT on Linux. Shells report a process that SIGINT has killed with the exit code [`INTERRUPTED`].
const SIGINT: u8 = 2;
const INTERRUPTED: u8 = 130;

#[derive(Args)]
pub(crate) struct Exec {
    #[command(flatten)]
    selection: Selection,
    /// Run as this numeric user instead of the app's user, such as 0 for root. GID defaults to UID
    #[arg(short, long, value_name = "UID[:GID]", value_parser = parse_user)]
    user: Option<(u32, u32)>,
    /// Accepted for the habit of `docker exec -i`. The command always gets stdin
    #[arg(short = 'i', hide = true)]
    _interactive: bool,
    /// Accepted for the habit of `docker exec -t`. The command gets a terminal if you have one
    #[arg(short = 't', hide = true)]
    _tty: bool,
    /// The program and its arguments. Options of homelabctl must come before it
    #[arg(trailing_var_arg = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
    #[command(flatten)]
    connection: Connection,
}

/// Parses `UID[:GID]`. The group defaults to the user's number.
pub(super) fn parse_user(text: &str) -> std::result::Result<(u32, u32), &'static str> {
    let (user, group) = text.split_once(':').unwrap_or((text, text));
    let numbers = user.parse().ok().zip(group.parse().ok());
    numbers.ok_or("expected a numeric UID or UID:GID, such as 0 or 1000:100")
}

pub(super) async fn run(exec: Exec) -> Result<ExitCode> {
    let cluster = exec.connection.cluster()?;
    let (client, project) = (&cluster.client, &cluster.project);
    let workload = exec
        .selection
        .running(&cluster, &snapshot::read_basic(&cluster).await?)?;
    let instance = replica::thawed(&cluster, &workload.name).await?;
    let config = instance.expanded_config.unwrap_or_default();
    let id = |key: &str| {
        config.get(key).map_or(Ok(0), |id| {
            id.parse().map_err(|_| {
                format!(
                    "the config key {key} of instance {} is not a number. Choose a user with --user",
                    workload.name
                )
            })
        })
    };
    let prefix = launcher::prefix_for_groups(&config);
    let (prefix, (user, group)) = match exec.user {
        Some(chosen) => (Vec::new(), chosen),
        None if prefix.is_empty() => (prefix, (id("oci.uid")?, id("oci.gid")?)),
        None => (prefix, (0, 0)),
    };
    let window = terminal::size();
    let term = env::var("TERM").ok().filter(|_| window.is_some());
    let command = Command {
        command: [prefix, exec.command].concat(),
        environment: BTreeMap::from_iter(term.map(|term| ("TERM".to_owned(), term))),
        // Incus applies `oci.cwd` only to the container's first process, so pass it explicitly.
        folder: config.get("oci.cwd").cloned().unwrap_or_default(),
        user,
        group,
    };

    let raw_mode = window.map(|_| RawMode::enable()).transpose()?;
    let (control, commands) = mpsc::channel(4);
    let (stdout, stdout_thread) = terminal::write_to(io::stdout(), control.clone());
    let (stderr, stderr_thread) = terminal::write_to(io::stderr(), control.clone());
    let streams = Streams {
        terminal: window,
        stdin: terminal::read_stdin(),
        stdout,
        stderr,
        control: commands,
    };
    if let Some(size) = window {
        tokio::spawn(terminal::watch_size(size, control.clone()));
    }
    let code = tokio::select! {
        code = exec_attached(client, project, &workload.name, &command, streams) => code,
        Ok(()) = second_interrupt(control) => return Ok(INTERRUPTED.into()),
    };
    let written = [stdout_thread, stderr_thread].map(|thread| thread.join().unwrap_or(Ok(true)));
    drop(raw_mode);
    // The error of Incus depends on the moment of the stop, and can have other causes.
    if code.as_ref().is_err_and(|error| !error.is_unreachable())
        && replica::has_stopped(&cluster, &workload.name).await
    {
        let (name, app) = (&workload.name, &exec.selection.app);
        return Err(format!(
            "workload {name} has just stopped. `homelabctl status {app}` says why"
        )
        .into());
    }
    let code = code.map_err(|error| replica::explain(error, &workload.name))?;
    let code = u8::try_from(code).unwrap_or(u8::MAX);
    let mut has_printed = false;
    for result in written {
        has_printed |= match result {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => true,
            // Report write errors, so that a database dump to a full disk does not look complete.
            result => {
                result.map_err(|error| format!("writing the output of the command: {error}"))?
            }
        };
    }
    if matches!(code, 126 | 127) && !has_printed {
        let (name, program) = (&workload.name, &command.command[0]);
        let problem = if code == 127 {
            "has no program"
        } else {
            "can't run"
        };
        let _ = writeln!(io::stderr(), "homelabctl: {name} {problem} {program:?}");
    }
    Ok(code.into())
}

/// Sends SIGINT to the remote command at the first Ctrl-C, and returns at the second. In raw terminal mode, Ctrl-C is
/// ordinary input, so this function never returns.
async fn second_interrupt(control: Sender<Control>) -> io::Result<()> {
    tokio::signal::ctrl_c().await?;
    let _ = control.send(Control::Signal(SIGINT)).await;
    tokio::signal::ctrl_c().await
}
