//! Runs the commands of `homelabctl device exec`, one at a time, as the agent's user.

use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::pin::pin;
use std::process::Stdio;

use domain_devices::config::{AGENT_FOLDER, Config};
use domain_devices::exec::{End, Output, Reply, Request};
use futures_util::{Stream, StreamExt as _};
use nats::Incoming;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::Command;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::link::wall_clock;

const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The exit codes of a shell for a program that it can't find, and for one that it can't start.
const NOT_FOUND: u8 = 127;
const NOT_STARTED: u8 = 126;

pub(crate) async fn serve(config: &Config, requests: impl Stream<Item = Incoming>) {
    let (mut requests, mut running) = (pin!(requests), None::<JoinHandle<()>>);
    while let Some(incoming) = requests.next().await {
        let is_busy = running.as_ref().is_some_and(|task| !task.is_finished());
        let request = incoming
            .parse::<Request>()
            .ok_or("it can't read the request. Upgrade its agent");
        match request.and_then(|request| {
            request
                .refusal(config.allow_exec, is_busy, wall_clock())
                .map_or(Ok(request), Err)
        }) {
            Err(refusal) => incoming.answer(&Reply::Refused(refusal.to_owned())).await,
            Ok(request) => {
                // The arguments may hold secrets.
                tracing::info!("an administrator runs {:?}", request.command[0]);
                let command = command(config, &request);
                running = Some(tokio::spawn(async move {
                    incoming.answer(&run(command, &request).await).await
                }));
            }
        }
    }
}

fn command(config: &Config, request: &Request) -> Command {
    let mut command = Command::new(&request.command[0]);
    command
        .args(&request.command[1..])
        .current_dir(AGENT_FOLDER)
        .env_clear();
    command.envs([("PATH", PATH), ("HOME", AGENT_FOLDER)]);
    // With this variable, `podman` shows the containers of the apps.
    command.env(
        "CONTAINER_HOST",
        format!("unix://{}", config.podman_socket.display()),
    );
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0);
    command
}

async fn run(mut command: Command, request: &Request) -> Reply {
    let (mut stdout, mut stderr) = (Output::default(), Output::default());
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) => {
            stderr.push(format!("{}: {error}\n", request.command[0]).as_bytes());
            let code = if error.kind() == io::ErrorKind::NotFound {
                NOT_FOUND
            } else {
                NOT_STARTED
            };
            return Reply::Ran {
                stdout,
                stderr,
                end: End::Exited(code),
            };
        }
    };
    let group = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
    // The group may be empty already.
    let kill_group = || group.map(|group| kill_process_group(group, Signal::KILL));
    let pipes = (child.stdout.take(), child.stderr.take());
    let mut end = End::TimedOut;
    let wait = async {
        let status = child.wait().await.ok();
        let code =
            status.and_then(|status| status.code().or(status.signal().map(|signal| 128 + signal)));
        end = End::Exited(
            code.and_then(|code| code.try_into().ok())
                .unwrap_or(u8::MAX),
        );
        // A process in the background would keep the pipes open.
        kill_group();
    };
    let all = async {
        tokio::join!(
            wait,
            collect(pipes.0, &mut stdout),
            collect(pipes.1, &mut stderr)
        )
    };
    if timeout(request.timeout, all).await.is_err() && end == End::TimedOut {
        kill_group();
    }
    Reply::Ran {
        stdout,
        stderr,
        end,
    }
}

/// Reads to the end, also beyond the limit, so that the command never blocks on a full pipe.
async fn collect(pipe: Option<impl AsyncRead + Unpin>, output: &mut Output) {
    let (Some(mut pipe), mut buffer) = (pipe, vec![0; 16 << 10]) else {
        return;
    };
    while let Ok(count @ 1..) = pipe.read(&mut buffer).await {
        output.push(&buffer[..count]);
    }
}
