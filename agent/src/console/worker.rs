//! Runs an action as a command of `homelabctl`, and passes its output on. The audit trail has each change before it begins.

use core::time::Duration;
use std::io;
use std::process::Stdio;

use domain_automation::console::{Action, Effect};
use reconcile::console::announce;
use reconcile::store::audit;
use status::console::Answer;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufReader,
};
use tokio::process::Child;
use tokio::sync::mpsc;
use tokio::task::spawn_local;
use tokio::time::{Instant, interval, sleep_until, timeout};

use super::WORKER;
use super::gate::Gate;
use super::keys::{Caller, READ_TIMEOUT, without_cluster};
use super::reply::{self, MAX_LINE_BYTES, Message, Reply};
use crate::page::process;

/// The limit of a command's stdout, and separately of its stderr, as on a device.
const MAX_COMMAND_BYTES: usize = 64 << 10;
/// The same for other actions, such as a job.
const MAX_OUTPUT_BYTES: usize = 512 << 10;

const REPORT_TIME: Duration = Duration::from_secs(5 * 60);
/// A device ends its command itself, and needs time to say so.
const DEVICE_MARGIN: Duration = Duration::from_secs(30);

/// The time between two checks of the browser and of the key.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The exit code of the program `timeout`.
const TIMED_OUT: i32 = 124;

impl Gate {
    pub(super) async fn run(
        &self,
        caller: &Caller,
        action: &Action,
        typed: Option<&str>,
        reply: &mut Reply,
    ) -> Result<(), Answer> {
        let arguments = action
            .arguments(typed)
            .map_err(|reason| Answer::text(400, reason))?;
        self.check_target(action)?;
        let caller = &self.confirm(caller).await?;
        if let Some(reason) = self.refusal(caller, action.role()) {
            return Err(Answer::text(403, reason));
        }
        let effect = action.effect(typed.is_some());
        if effect != Effect::Change {
            return self
                .perform(caller, action, effect, &arguments, reply)
                .await;
        }
        // A second one would take the first one's place, and the trail would call that one failed.
        if self.changes.borrow().contains(action) {
            let text = "This is already running. The audit trail will have its result.";
            return Err(Answer::text(409, text));
        }
        self.changes.borrow_mut().push(action.clone());
        let result = self
            .perform(caller, action, effect, &arguments, reply)
            .await;
        self.changes.borrow_mut().retain(|other| other != action);
        result
    }

    async fn perform(
        &self,
        caller: &Caller,
        action: &Action,
        effect: Effect,
        arguments: &[String],
        reply: &mut Reply,
    ) -> Result<(), Answer> {
        // The last worker is for a confirmation, which may be urgent while other actions wait for the same dead member.
        let is_free =
            self.workers.available_permits() > usize::from(!matches!(action, Action::Fence(_)));
        let _permit = (self.workers.try_acquire().ok().filter(|_| is_free)).ok_or_else(|| {
            Answer::text(
                429,
                "This console runs too many actions. Wait for one, or use another member.",
            )
        })?;
        let mut recorded = None;
        if effect != Effect::Report {
            let adding = timeout(
                READ_TIMEOUT,
                audit::add(&self.cluster, self.audit_entry(caller, action)),
            );
            recorded = Some(
                adding
                    .await
                    .ok()
                    .and_then(Result::ok)
                    .ok_or_else(without_cluster)?,
            );
        }
        reply.begin(Answer::stream()).await;
        let limit = match (effect, action) {
            (Effect::Change, _) => None,
            (Effect::Report, _) => Some(REPORT_TIME),
            (Effect::Command(limit), Action::DeviceExec(_)) => Some(limit + DEVICE_MARGIN),
            (Effect::Command(limit), _) => Some(limit),
        };
        let code = match self.spawn(caller, arguments).await {
            Ok(child) => self.watch(child, caller, (action, limit), reply).await,
            Err(error) => {
                reply
                    .send([Message::Note(format!("The action can't start: {error}."))])
                    .await;
                1
            }
        };
        if let Some(recorded) = recorded {
            // Without its outcome, the entry says "no result".
            let _ = timeout(READ_TIMEOUT, recorded.end(&self.cluster, code == 0)).await;
        }
        reply.send([Message::Exit(code)]).await;
        let news = match action {
            Action::Fence(member) if effect == Effect::Change && code == 0 => {
                format!("has confirmed that {member} is off")
            }
            Action::Exec(command) => format!("has run a command in app {}", command.target),
            Action::DeviceExec(command) => {
                format!("has run a command on device {}", command.target)
            }
            _ => return Ok(()),
        };
        announce(&self.cluster, &caller.name, news).await;
        Ok(())
    }

    /// The agent's container has the Incus socket, so a command there would be root on every member.
    fn check_target(&self, action: &Action) -> Result<(), Answer> {
        let feed = self.feed.borrow();
        let mut apps = feed.status.fleet.iter().flat_map(|fleet| &fleet.apps);
        match action {
            Action::Exec(command)
                if !apps.any(|app| app.name == command.target && app.r#type != "agent") =>
            {
                Err(Answer::text(
                    400,
                    "A command needs the name of an app, and that can't be the agent.",
                ))
            }
            _ => Ok(()),
        }
    }

    async fn spawn(&self, caller: &Caller, arguments: &[String]) -> io::Result<Child> {
        let sockets = self
            .config
            .sockets
            .iter()
            .map(|path| format!("unix://{}", path.display()));
        let mut child = process::command(WORKER)
            .args(&self.feed.borrow().status.member)
            .env("HOMELAB_ENDPOINTS", Vec::from_iter(sockets).join(","))
            // The history names this user.
            .env("USER", &caller.name)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let mut input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        input
            .write_all((serde_json::to_string(arguments)? + "\n").as_bytes())
            .await?;
        Ok(child)
    }

    /// Returns the exit code. A worker with a time limit also ends when its browser leaves or its key is revoked; Incus
    /// then kills its command.
    async fn watch(
        &self,
        mut child: Child,
        caller: &Caller,
        (action, limit): (&Action, Option<Duration>),
        reply: &mut Reply,
    ) -> i32 {
        let max_bytes = action
            .command()
            .map_or(MAX_OUTPUT_BYTES, |_| MAX_COMMAND_BYTES);
        let (sender, mut messages) = mpsc::channel(64);
        spawn_local(read_lines(
            child.stdout.take(),
            Message::Stdout,
            max_bytes,
            sender.clone(),
        ));
        spawn_local(read_lines(
            child.stderr.take(),
            Message::Stderr,
            max_bytes,
            sender,
        ));
        let (deadline, mut checks) = (
            Instant::now() + limit.unwrap_or_default(),
            interval(CHECK_INTERVAL),
        );
        let (code, reason) = loop {
            let mut batch = Vec::new();
            tokio::select! {
                count = messages.recv_many(&mut batch, 64) => if count == 0 {
                    return child.wait().await.ok().and_then(|status| status.code()).unwrap_or(1);
                },
                () = sleep_until(deadline), if limit.is_some() => break (TIMED_OUT, "The time limit has ended it."),
                _ = checks.tick() => if limit.is_some() && (!reply.is_open() || self.is_revoked(caller).await) {
                    break (1, "The key is no longer valid.");
                },
            }
            reply.send(batch).await;
        };
        let _ = child.kill().await;
        reply.send([Message::Note(reason.to_owned())]).await;
        code
    }
}

/// Sends the first `max_bytes` of a pipe as lines, and drops the rest.
async fn read_lines(
    pipe: Option<impl AsyncRead + Unpin>,
    message: fn(String) -> Message,
    max_bytes: usize,
    sender: mpsc::Sender<Message>,
) -> Option<()> {
    let (mut reader, mut left) = (BufReader::new(pipe?), max_bytes);
    while left > 0 {
        let (mut line, mut part) = (
            Vec::new(),
            (&mut reader).take(left.min(MAX_LINE_BYTES) as u64),
        );
        left -= part
            .read_until(b'\n', &mut line)
            .await
            .ok()
            .filter(|count| *count > 0)?;
        sender
            .send(message(reply::text(&String::from_utf8_lossy(&line))))
            .await
            .ok()?;
    }
    if !reader.fill_buf().await.ok()?.is_empty() {
        let note = format!("The output was cut after {} KiB.", max_bytes >> 10);
        sender.send(Message::Note(note)).await.ok()?;
    }
    tokio::io::copy(&mut reader, &mut tokio::io::sink())
        .await
        .ok()
        .map(drop)
}
